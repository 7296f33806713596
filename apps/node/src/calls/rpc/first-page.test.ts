/** A scan's page in a pipeline is authorized and admitted as its stream would be. */
import { ScanRequest } from "@titan/proto";
import { expect, test, vi } from "vitest";
import { CLIENT, unrestrictedCalls } from "../../../test/support/calls.js";
import { KvError } from "../../model/kv/kv-error.js";
import { Admission } from "./admission.js";
import type { Caller } from "./calls.js";
import { SCAN } from "./kv-service.js";

const REQUEST = ScanRequest.create();
const PAGE = { entries: [], cursor: new Uint8Array(0) };
const DENIED = { type: "failure", failure: { reason: "PERMISSION_DENIED" } };

function rig() {
  const admission = new Admission({ concurrentRequests: 8, concurrentScans: 1, requestBytes: 8 });
  const calls = unrestrictedCalls(admission);
  const rules = { allowScans: true };
  const caller: Caller = {
    address: CLIENT.peer,
    metadata: CLIENT.metadata,
    user: undefined,
    authorize(method) {
      if (method !== "scan" || rules.allowScans) return undefined;
      return Promise.reject(new KvError({ code: "PERMISSION_DENIED", message: "denied" }));
    },
    supervise: () => () => undefined,
    audit: () => undefined,
  };
  const run = (read: () => Promise<typeof PAGE>) =>
    calls.run("scan", caller, calls.page(SCAN, caller, read), REQUEST, { timeoutMs: 1_000 });
  return { admission, rules, run };
}

test("a scan page is not read without permission, and not sent if permission is revoked during the read", async () => {
  const { admission, rules, run } = rig();
  const read = vi.fn<() => Promise<typeof PAGE>>(async () => {
    rules.allowScans = false;
    return PAGE;
  });
  expect(await run(read)).toMatchObject(DENIED);
  expect(await run(read)).toMatchObject(DENIED);
  expect(read).toHaveBeenCalledTimes(1);
  expect(admission.requests).toBe(0);
});

test("a page counts toward the scans in flight until it is read", async () => {
  const { run } = rig();
  const read = () => Promise.resolve(PAGE);
  const [first, second] = await Promise.all([run(read), run(read)]);
  expect(first).toEqual({ type: "answer", answer: PAGE });
  expect(second).toMatchObject({ failure: { reason: "OVERLOADED" } });
  expect(await run(read)).toEqual(first);
});

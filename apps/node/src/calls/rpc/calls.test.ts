import { expect, test } from "vitest";
import { CLIENT, unrestrictedCalls } from "../../../test/support/calls.js";
import { KvError } from "../../model/kv/kv-error.js";
import { Admission } from "./admission.js";
import { PUBLIC_CALL } from "./call-definition.js";
import { SMALL } from "./response-sizes.js";

const RULES = { ...PUBLIC_CALL, responseBytes: SMALL };

function newStream() {
  const incidents: string[] = [];
  const admission = new Admission({
    concurrentRequests: 4,
    concurrentScans: 4,
    requestBytes: 1_000,
  });
  const nextIncident = () => {
    incidents.push("incident");
    return "incident";
  };
  const client = new AbortController();
  const context = { ...CLIENT, method: "scan", signal: client.signal } as const;
  const freed: string[] = [];
  async function* serve(): AsyncGenerator<number, void, undefined> {
    try {
      for (let page = 1; page <= 3; page += 1) yield page;
    } finally {
      freed.push("pages");
    }
  }
  const scan = { ...RULES, pacing: "scan" } as const;
  const pages = unrestrictedCalls(admission, nextIncident).pages(scan, serve)({}, context);
  return { pages, client, admission, incidents, freed };
}

test("a stream of pages ends successfully after the last page", async () => {
  const { pages, admission, freed } = newStream();
  const seen: number[] = [];
  for await (const page of pages) seen.push(page);
  expect(seen).toEqual([1, 2, 3]);
  expect([admission.requests, freed]).toEqual([0, ["pages"]]);
});

test("a stream whose client disconnects fails and is released, without an internal error", async () => {
  const { pages, client, admission, incidents, freed } = newStream();
  await pages.next();
  client.abort();
  await expect(pages.next()).rejects.toMatchObject({ name: "AbortError" });
  expect(await pages.next()).toEqual({ done: true, value: undefined });
  expect([admission.requests, freed, incidents]).toEqual([0, ["pages"], []]);
});

test("memory pressure refuses writes of keys, but no administrative write", async () => {
  const admission = new Admission({ concurrentRequests: 4, concurrentScans: 4, requestBytes: 100 });
  admission.memory = {
    isPacing: true,
    pace() {
      throw new KvError({ code: "OVERLOADED", message: "near the limit" });
    },
  };
  const calls = unrestrictedCalls(admission);
  const context = { ...CLIENT, method: "put" } as const;
  const serve = async () => "done";
  const put = calls.unary({ ...RULES, kind: "write", requestBytes: () => 1, serve }, 1_000);
  await expect(put({}, context)).rejects.toThrow("near the limit");
  expect(await calls.write(RULES, serve)({}, context)).toBe("done");
});

import { GetManyRequest } from "@titan/proto";
import { expect, test, vi } from "vitest";
import { CLIENT, unrestrictedCalls } from "../../../test/support/calls.js";
import { KvError } from "../../model/kv/kv-error.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { FetchResult } from "../../routing/replication.js";
import { Admission } from "./admission.js";
import { PUBLIC_CALL } from "./call-definition.js";
import { serveFetch } from "./get-many.js";
import { SMALL } from "./response-sizes.js";

const { scan, ...rest } = GetManyRequest.create({
  scan: { range: { prefix: Buffer.from("i") }, selection: {} },
});
const REQUEST = { ...rest, scan: scan! };

function fail(error: Error): never {
  throw error;
}

test.for<[string, () => FetchResult]>([
  ["answered", () => ({ reads: [], rows: [], hasMore: false })],
  ["declined", () => "declined"],
  ["overloaded", () => fail(new KvError({ code: "OVERLOADED", message: "no memory" }))],
  ["failed", () => fail(new TypeError("a defect"))],
])("the work of a selection counts toward the rate limits if it is %s", async ([, end]) => {
  const admission = new Admission({ concurrentRequests: 4, concurrentScans: 4, requestBytes: 100 });
  const charge = vi.spyOn(admission, "charge");
  const serve = (request: typeof REQUEST, scope: RequestScope) =>
    serveFetch(
      request,
      async ({ selection }) => {
        selection!.work += 1_000_000;
        return end();
      },
      () => [],
      scope,
    );
  const call = { ...PUBLIC_CALL, responseBytes: SMALL, requestBytes: () => 0, serve };
  const handler = unrestrictedCalls(admission).unary(
    { ...call, kind: "read", isMetered: () => true },
    1_000,
  );
  const context = { ...CLIENT, method: "getMany" } as const;
  await Promise.allSettled([handler(REQUEST, context)]);
  expect(charge.mock.calls).toEqual([[CLIENT.peer, REQUEST, expect.closeTo(15, 0)]]);
});

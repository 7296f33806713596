import { expect, test } from "vitest";
import type { UnaryCall } from "../../calls/rpc/call-definition.js";
import type { UnaryContext } from "../../calls/rpc/calls.js";
import type { CallPath } from "../../frontends/node-extension.js";
import { Gateway } from "./gateway.js";

test("a write's vector clock counts toward the limit on bytes in flight", async () => {
  const weights: number[] = [];
  const call = { requestBytes: () => 7 };
  const path = {
    calls: {
      unary: (work: UnaryCall<unknown, unknown>) => async (request: unknown) =>
        weights.push(work.requestBytes(request)),
    },
    kvCalls: { put: call, delete: call, get: call },
    settings: {},
    ports: { clock: { monotonicMs: () => 0 } },
  };
  const gateway = new Gateway(path as unknown as CallPath, "kvstore", {});
  const context = {} as UnaryContext;
  const clock = [["n".repeat(5000), 1] as const, ...Array(1000).fill(["", 1])];
  await gateway.put({ key: "k", value: new Uint8Array() }, context);
  await gateway.put({ key: "k", value: new Uint8Array(), clock }, context);
  await gateway.delete({ key: "k", clock }, context);
  expect(weights).toEqual([7, 133_135, 133_135]);
});

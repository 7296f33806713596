/** KvExtensionService: Expire, Take and DeleteRange. */
import type {
  DeleteRangeRequest,
  KvExtensionServiceImplementation,
  TakeRequest,
} from "@titan/proto";
import type { CallContext } from "nice-grpc";
import type { Router } from "../routing/router.js";
import { timeLeft } from "./call-deadline.js";
import type { Calls } from "./calls.js";
import { type KvCalls, writeCall } from "./kv-calls.js";
import { fromEntry, toBounds } from "./kv-codec.js";
import type { KvServiceOptions } from "./kv-service.js";
import { bytesOfRange } from "./request-weights.js";

export function createKvExtensionService(
  { router, kvCalls }: { readonly router: Router; readonly kvCalls: KvCalls },
  calls: Calls,
  { requestTimeoutMs, clusterNowMs }: KvServiceOptions,
): KvExtensionServiceImplementation {
  const limitsOf = (context: CallContext) => ({ timeoutMs: timeLeft(context, requestTimeoutMs) });
  return {
    expire: calls.unary(kvCalls.expire, limitsOf),
    take: calls.write(bytesOfRange, async (request: TakeRequest, context) => {
      const { range, reverse, limit, holdMs } = request;
      const call = writeCall(router, request, limitsOf(context));
      const taken = await router.ranges.take({ ...toBounds(range), reverse, limit, holdMs }, call);
      const nowMs = clusterNowMs();
      return { entries: taken.map((one) => fromEntry(one.key, one, Math.max(one.nowMs, nowMs))) };
    }),
    deleteRange: calls.write(bytesOfRange, async (request: DeleteRangeRequest, context) => {
      const { range, cursor, keyspace } = request;
      const call = writeCall(router, { keyspace, writeId: undefined }, limitsOf(context));
      return router.ranges.deleteRange({ ...toBounds(range), cursor }, call);
    }),
  };
}

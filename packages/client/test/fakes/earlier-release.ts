import type { WriteId } from "@titan/proto";
import { NAMED_ID_BYTES } from "../../src/call/named-sessions.js";
import { RpcFailure } from "../../src/model/ports.js";
import { STATUS } from "../../src/transport/failure-mapping.js";

/** Fails a write in a named session as a node of release 0.8.0 does. */
export function refuseNamedSession(request: object): void {
  const { writeId } = request as { readonly writeId?: WriteId };
  if (writeId?.sessionId.length !== NAMED_ID_BYTES) return;
  throw new RpcFailure({
    status: STATUS.FAILED_PRECONDITION,
    message: "the session was closed, or not used for too long",
    info: { reason: "SESSION_EXPIRED", metadata: { outcome: "not-applied" } },
    retryAfterMs: undefined,
  });
}

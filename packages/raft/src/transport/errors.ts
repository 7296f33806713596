/** The one error class of the transports. Callers test `code`, which is API; messages are prose. */
import { isError } from "@titan/platform";
import type { NodeId } from "../core/ids.js";

/** Why a call of a transport failed. */
export type RaftTransportErrorCode =
  /** `start` was called before. */
  | "RAFT_TRANSPORT_STARTED"
  /** The transport was closed before or during the call. */
  | "RAFT_TRANSPORT_CLOSED"
  /** The address to listen at cannot be used; `cause` says why. */
  | "RAFT_TRANSPORT_LISTEN_FAILED"
  /** No address is known for that node. */
  | "RAFT_TRANSPORT_NO_PEER"
  /** The peer does not answer, or refuses this node. */
  | "RAFT_TRANSPORT_UNREACHABLE"
  /** The maximum number of streams is open. Retry when one has ended. */
  | "RAFT_TRANSPORT_STREAM_LIMIT"
  /** The stream was lost, or one end gave up; how much arrived is unknown. */
  | "RAFT_TRANSPORT_STREAM_CUT"
  /** The receiver's handler failed; the message is that of its error. */
  | "RAFT_TRANSPORT_STREAM_REFUSED";

export interface RaftTransportErrorInit {
  readonly code: RaftTransportErrorCode;
  readonly message: string;
}

export class RaftTransportError extends Error {
  override readonly name: string = "RaftTransportError";
  readonly code: RaftTransportErrorCode;

  constructor(init: RaftTransportErrorInit, options?: ErrorOptions) {
    super(init.message, options);
    this.code = init.code;
  }
}

/** Recognises a {@link RaftTransportError} by shape: two copies of the package may be installed. */
export function isRaftTransportError(value: unknown): value is RaftTransportError {
  return isError(value) && value.name === "RaftTransportError" && "code" in value;
}

export function transportError(
  code: RaftTransportErrorCode,
  message: string,
  options?: ErrorOptions,
): RaftTransportError {
  return new RaftTransportError({ code, message }, options);
}

export function closedError(): RaftTransportError {
  return transportError("RAFT_TRANSPORT_CLOSED", "transport is closed");
}

export function noPeerError(peer: NodeId): RaftTransportError {
  return transportError("RAFT_TRANSPORT_NO_PEER", `no address for node ${peer}`);
}

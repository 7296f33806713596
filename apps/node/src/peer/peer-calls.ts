/** The interface for making and serving calls between nodes, and the limits on those calls. */

import type { Random } from "@titan/platform";
import type { Transport } from "@titan/raft/transport";
import type { Logger } from "../model/logger.js";
import type { MemoryBudget, Reservation } from "../model/memory-budget.js";
import type { RequestScope } from "../model/request-scope.js";
import type { Timers } from "../model/waiting.js";
import type { PeerCall } from "./peer-call.js";

/**
 * The scope that a handler runs in. If a handler fails because `memory` refused a value, it is run
 * again when there is room.
 */
export interface PeerScope extends RequestScope {
  /** The reservation behind `memory`, for a handler that must reserve in advance. */
  readonly reservation?: Reservation | undefined;
}

/**
 * Answers a call. A `KvError` reaches the caller as it is; any other error is logged here and
 * becomes `INTERNAL` with the outcome "unknown".
 * @param from the caller's node number
 */
export type CallHandler<Request, Answer> = (
  request: Request,
  scope: PeerScope,
  from: number,
) => Answer | Promise<Answer>;

/** A handler together with the codecs of its call. */
export type PeerHandler = (from: number, body: Uint8Array, scope: PeerScope) => Promise<Uint8Array>;

/**
 * Makes and serves peer calls. The calls to one peer in one event loop iteration are sent together.
 */
export interface PeerCalls {
  /** The number of this node. */
  readonly self: number;
  /** Registers a handler. It must be called once per method, before the transport starts. */
  serve<Request, Answer>(
    call: PeerCall<Request, Answer>,
    handler: NoInfer<CallHandler<Request, Answer>>,
  ): void;
  /**
   * A call to this node runs the handler directly. Nothing is encoded or copied, its errors are
   * not converted, and only the handler enforces `scope`.
   * @throws KvError `PEER_UNREACHABLE` ("not-applied" if the call was never sent), `TIMED_OUT`, or
   *   `OVERLOADED` when too much waits for this peer
   */
  call<Request, Answer>(
    to: number,
    call: PeerCall<Request, Answer>,
    request: NoInfer<Request>,
    scope: RequestScope,
  ): Promise<Answer>;
  /** Whether the peer is connected and answers probes. `call` needs only the connection. */
  isReachable(to: number): boolean;
}

const MIB = 1024 * 1024;

/** Each limit applies to one peer. */
export const DEFAULT_PEER_LIMITS = {
  /** Calls to the peer that have no answer yet. */
  calls: 65_536,
  /** Bytes of calls and answers that wait to be sent. */
  queuedBytes: 64 * MIB,
  /** The peer's calls that are in progress or whose answers are unsent, and their bytes. */
  incomingCalls: 16_384,
  incomingBytes: 64 * MIB,
  /** Bytes of one call or answer. */
  recordBytes: 64 * MIB,
  /** The first and the longest pause after a stream could not be opened. */
  backoffMs: 20,
  maxBackoffMs: 1_000,
};

export type PeerLimits = Readonly<typeof DEFAULT_PEER_LIMITS>;

/** Counts since the start, over all peers, for metrics. */
export class PeerStats {
  callsSent = 0;
  callsServed = 0;
  /** Incoming calls that were refused because the peer had too many calls or bytes in progress. */
  callsRefused = 0;
  /** Bytes that were queued for sending, or received. */
  movedBytes = 0;
  streamsOpened = 0;
  /** Streams that were ended because they contained malformed data. */
  malformedStreams = 0;
  /** Answers that arrived when no call was waiting for them. */
  strayAnswers = 0;
}

/** The dependencies that the link to one peer shares with its components. */
export interface LinkDeps {
  readonly peer: number;
  /** Distinguishes this run of the process from earlier ones. */
  readonly epoch: number;
  readonly transport: Pick<Transport, "openStream">;
  readonly clock: Timers;
  readonly random: Random;
  readonly limits: PeerLimits;
  readonly stats: PeerStats;
  readonly logger: Pick<Logger, "error" | "warn">;
  /**
   * The memory budget for answers. Handlers hold none of it while they wait for another node's
   * memory.
   */
  readonly memory?: MemoryBudget | undefined;
  readonly handlers: ReadonlyMap<number, PeerHandler>;
}

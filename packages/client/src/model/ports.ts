/** Time, randomness and the network enter through these interfaces, so tests can replace them. */

import { randomInt } from "node:crypto";
import { monotonicMs, schedule } from "@titan/platform";
import type { CALLS, ScanRequest, ScanResponse, WatchRequest, WatchResponse } from "@titan/proto";
import type { UnaryCalls } from "../gen/unary-calls.js";

/** Time source. Tests pass a virtual one. */
export interface Clock {
  /** Milliseconds from an arbitrary origin; never goes back. */
  monotonicMs(): number;
  /** Milliseconds since the Unix epoch, which may jump. Leases notice a machine's sleep by it. */
  wallMs?(): number;
  /**
   * Calls `callback` once, `delayMs` or more from now.
   * @returns a function that cancels the call; idempotent
   */
  schedule(delayMs: number, callback: () => void): () => void;
  /** As `schedule`, but lets the process exit. Without it, the client does not poll for changes. */
  scheduleIdle?(delayMs: number, callback: () => void): () => void;
}

/** Gives uniform integers in `[0, bound)`, for `1 <= bound <= 2^32`. Tests pass a seeded one. */
export interface Random {
  nextInt(bound: number): number;
}

/** Where a node listens. `port` in `[1, 65535]`; `host` without brackets. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
  /** `host:port` as messages show it, IPv6 in brackets. Unique within a client. */
  readonly address: string;
  /** The IP addresses of `host`, if {@link Transport.resolveHost} has found them. */
  readonly ips?: readonly string[];
}

/** The calls that read or write the keys of a keyspace, and have one answer. */
export type CallOnKeys = {
  [M in keyof UnaryCalls]: (typeof CALLS)[M]["isOnKeys"] extends true ? M : never;
}[keyof UnaryCalls];

/**
 * An established connection. It does not reconnect once it is down. Its calls fail with
 * {@link RpcFailure}, or with anything once `signal` has fired.
 */
export interface Connection {
  /** How often it has changed from a cluster to that cluster's promoted standby. */
  readonly failovers?: number;
  /** @param timeLeftMs is sent to the server, so that it can say in time why it has no answer */
  call<M extends keyof UnaryCalls>(
    method: M,
    request: UnaryCalls[M][0],
    signal: AbortSignal,
    timeLeftMs: number,
  ): Promise<UnaryCalls[M][1]>;
  /** Flow-controlled: reads at most a few pages ahead. Ending the iteration cancels the call. */
  scan(request: ScanRequest, signal: AbortSignal): AsyncIterable<ScanResponse>;
  /**
   * Like {@link Connection.scan}, but the stream does not end by itself.
   * @param restart gives the request that continues after the frames taken so far. A connection
   *   that calls it must drop the other frames, and continue with the answers to that request.
   */
  watch(
    request: WatchRequest,
    signal: AbortSignal,
    restart?: () => WatchRequest,
  ): AsyncIterable<WatchResponse>;
  /** Whether calls can be sent at this moment. */
  isUp(): boolean;
  /** Whether an answer is arriving. A large one takes long without the server being silent. */
  isAnswering?(): boolean;
  /** Whether the connection is close to taking no more calls, and should be replaced. */
  isWorn?(): boolean;
  /** Stops taking calls. Calls in flight may still finish. Idempotent. */
  close(): void;
}

/** Takes the number of a shard and of the node that leads it, as the cluster's map has them. */
export type OnLeader = (shard: number, node: number) => void;

export interface Transport {
  /**
   * Resolves once a connection is up, with all handshakes done. Rejects with the reason if that
   * fails or `signal` fires, and leaves nothing open then.
   * @param onLeader is called when the server says which node leads a shard
   */
  connect(endpoint: Endpoint, signal: AbortSignal, onLeader: OnLeader): Promise<Connection>;
  /**
   * Finds the IP addresses of a host before `connect`, outside of `connectTimeoutMs`.
   * @returns undefined if the host needs no lookup
   */
  resolveHost?(host: string): Promise<readonly string[]> | undefined;
  /** A transport that sends no token, for addresses that may belong to anybody. */
  withoutToken?(): Transport;
}

/**
 * Reaches a cluster through one address, at which any node may answer any call. Its connection is
 * always up, since a failed call says nothing about the next one.
 */
export interface BalancedTransport extends Transport {
  readonly balanced: Connection;
}

/** A call that a server, or the connection to it, failed. */
export class RpcFailure extends Error {
  override readonly name: string = "RpcFailure";
  /** gRPC status code, 1 to 16. */
  readonly status: number;
  /** google.rpc.ErrorInfo of the failure, when it had one of the domain `titan.v1`. */
  readonly info: { readonly reason: string; readonly metadata: Record<string, string> } | undefined;
  /** google.rpc.RetryInfo of the failure, in milliseconds. */
  readonly retryAfterMs: number | undefined;
  /** Whether it is certain that no server has begun with the call. */
  readonly neverSent: boolean;
  /**
   * Whether this may be the response to a duplicate of the request, which the runtime has resent by
   * itself.
   */
  declare readonly mayBeOfCopy?: true;

  constructor(
    init: Pick<RpcFailure, "status" | "message" | "info" | "retryAfterMs"> &
      Partial<Pick<RpcFailure, "neverSent" | "mayBeOfCopy">>,
    options?: ErrorOptions,
  ) {
    super(init.message, options);
    this.status = init.status;
    this.info = init.info;
    this.retryAfterMs = init.retryAfterMs;
    this.neverSent = init.neverSent ?? false;
    if (init.mayBeOfCopy) this.mayBeOfCopy = true;
  }
}

export interface ClientPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly transport: Transport;
}

/** An event in a client. Event and field names are API, while messages may change. */
export interface LogEntry {
  /** A warning means that something failed, although no call may have been affected. */
  readonly level: "debug" | "warn";
  readonly event: "connected" | "connect-failed" | "connection-lost" | "retry" | "map-learned";
  readonly message: string;
  /** `host:port` of the node that the event is about. */
  readonly endpoint?: string | undefined;
  /** In a retry event, the `ClientError` code of the try that failed. */
  readonly code?: string | undefined;
  /** In a retry event, how often the call has been tried. */
  readonly attempts?: number | undefined;
  /** In a retry event, the milliseconds until the next try. */
  readonly delayMs?: number | undefined;
}

/** Receives entries as they happen. What it throws is ignored. */
export type Logger = (entry: LogEntry) => void;

/** Node's monotonic clock and timers. */
export const systemClock: Clock = {
  monotonicMs,
  wallMs: () => Date.now(),
  // These timers keep the process alive, since somebody awaits the calls that they end.
  schedule: (delayMs, callback) => schedule(delayMs, callback, true),
  scheduleIdle: (delayMs, callback) => schedule(delayMs, callback, false),
};
// Job queues treat all clocks with this mark as belonging to the same process.
Object.defineProperty(systemClock, Symbol.for("titan.systemClock"), { value: true });

/** Lock owners must be unique, which rules out `Math.random`: programs seed and replace it. */
export const systemRandom: Random = {
  nextInt: (bound) => randomInt(bound),
};

/** A connection failed in its TLS handshake. The message says what to do. */
export class HandshakeFailure extends Error {
  override readonly name: string = "HandshakeFailure";
}

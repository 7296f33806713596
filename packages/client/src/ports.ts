/**
 * What the client asks of the outside world. Everything that is not a pure function of its input enters
 * through these interfaces, so that a test can play the clock, the dice and the network.
 */

import { randomInt } from "node:crypto";
import { monotonicMs, schedule } from "@titan/platform";
import type { CALLS, ScanRequest, ScanResponse, WatchRequest, WatchResponse } from "@titan/proto";
import type { UnaryCalls } from "./gen/unary-calls.js";

/** Time source. Tests pass a virtual one. */
export interface Clock {
  /** Milliseconds from an arbitrary origin; never goes back. */
  monotonicMs(): number;
  /**
   * Milliseconds since the Unix epoch; may jump. Without it nobody notices that the machine slept, where its monotonic
   * clock stands still meanwhile.
   */
  wallMs?(): number;
  /**
   * Calls `callback` once, `delayMs` or more from now.
   * @returns a function that cancels the call; idempotent
   */
  schedule(delayMs: number, callback: () => void): () => void;
}

/** Uniform integers in `[0, bound)`, `1 <= bound <= 2^32`; seeded in tests so a failing run replays. */
export interface Random {
  nextInt(bound: number): number;
}

/** Where a node listens. `port` in `[1, 65535]`; `host` without brackets. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
  /** `host:port` as messages show it, IPv6 in brackets. Unique within a client. */
  readonly address: string;
}

/** The calls that read or write the keys of a keyspace, and have one answer. */
export type CallOnKeys = {
  [M in keyof UnaryCalls]: (typeof CALLS)[M]["isOnKeys"] extends true ? M : never;
}[keyof UnaryCalls];

/**
 * A connection that is up. Calls on it fail with {@link RpcFailure}, or with anything when `signal` has
 * fired. When it breaks, calls on it fail and `isUp()` is false; it never comes back.
 */
export interface Connection {
  /** @param timeLeftMs told to the server, which then can say in time why it has no answer */
  call<M extends keyof UnaryCalls>(
    method: M,
    request: UnaryCalls[M][0],
    signal: AbortSignal,
    timeLeftMs: number,
  ): Promise<UnaryCalls[M][1]>;
  /** Flow-controlled: reads at most a few pages ahead. Ending the iteration cancels the call. */
  scan(request: ScanRequest, signal: AbortSignal): AsyncIterable<ScanResponse>;
  /** As {@link Connection.scan}, without an end of its own. */
  watch(request: WatchRequest, signal: AbortSignal): AsyncIterable<WatchResponse>;
  /** Whether calls can be sent at this moment. */
  isUp(): boolean;
  /** Whether an answer is on its way: a large one may take long. */
  isAnswering?(): boolean;
  /** Whether another one should take its place before it takes no more calls. */
  isWorn?(): boolean;
  /** Stops taking calls. Calls under way may still finish. Idempotent. */
  close(): void;
}

/** Takes the number of a shard and of the node that leads it, as the cluster's map has them. */
export type OnLeader = (shard: number, node: number) => void;

/** Makes connections. */
export interface Transport {
  /**
   * Resolves once a connection is up, with TCP, and whatever handshakes there are, behind it.
   * Rejects when it cannot be had, saying why, or when `signal` fires; leaves nothing behind then.
   * @param onLeader to be told when the server says which node leads a shard
   */
  connect(endpoint: Endpoint, signal: AbortSignal, onLeader: OnLeader): Promise<Connection>;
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

  constructor(
    init: Pick<RpcFailure, "status" | "message" | "info" | "retryAfterMs"> &
      Partial<Pick<RpcFailure, "neverSent">>,
    options?: ErrorOptions,
  ) {
    super(init.message, options);
    this.status = init.status;
    this.info = init.info;
    this.retryAfterMs = init.retryAfterMs;
    this.neverSent = init.neverSent ?? false;
  }
}

/** All ports of a client. */
export interface ClientPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly transport: Transport;
}

/** Something that happened in a client. Events and names of fields are API; messages are prose and may change. */
export interface LogEntry {
  /** `"warn"`: something failed, though no call may have suffered from it. */
  readonly level: "debug" | "warn";
  readonly event: "connected" | "connect-failed" | "connection-lost" | "retry" | "map-learned";
  readonly message: string;
  /** `host:port` of the node that it is about. */
  readonly endpoint?: string | undefined;
  /** Of a retry: what the try before it failed with, a code of `ClientError`. */
  readonly code?: string | undefined;
  /** Of a retry: how often the call was tried before. */
  readonly attempts?: number | undefined;
  /** Of a retry: milliseconds until it. */
  readonly delayMs?: number | undefined;
}

/** Takes entries, as they happen. What it throws is ignored. */
export type Logger = (entry: LogEntry) => void;

/** Node's monotonic clock and timers. */
export const systemClock: Clock = {
  monotonicMs,
  wallMs: () => Date.now(),
  // Somebody awaits what they end.
  schedule: (delayMs, callback) => schedule(delayMs, callback, true),
};

/** Names of holders are drawn from it, which must not repeat: not `Math.random`, which programs seed and replace. */
export const systemRandom: Random = {
  nextInt: (bound) => randomInt(bound),
};

/** All that this package needs from a client of the cluster. `@titan/client/backup` supplies it. */

import { type CallOptions, CLIENT_ERROR_MARK } from "@titan/kv-common";
import type { Random, Timers } from "@titan/platform";
import type { Methods } from "@titan/proto";

export type Method = keyof Methods;
export type RequestOf<M extends Method> = ReturnType<Methods[M]["requestType"]["decode"]>;
export type ResponseOf<M extends Method> = ReturnType<Methods[M]["responseType"]["decode"]>;
export type QuorumLevel = "one" | "quorum" | "all";

/** Its calls retry until their deadline, and then fail with a {@link ClientError}. */
export interface ClusterConnection {
  readonly clock: Timers & { wallMs?(): number };
  readonly random: Pick<Random, "nextInt">;
  /** The addresses that the user gave. */
  readonly endpoints: readonly string[];
  /** The largest response that the client accepts. Without it, pages are read one at a time. */
  readonly maxMessageBytes?: number;
  /** @param kind a write must be one that may safely happen twice */
  call<M extends Method>(
    method: M,
    request: RequestOf<M>,
    options: CallOptions,
    kind: "read" | "write",
  ): Promise<ResponseOf<M>>;
  keys(keyspace: string, range: Range): AsyncIterable<Uint8Array>;
  entries(keyspace: string, range: Range): AsyncIterable<Value & { readonly key: Uint8Array }>;
  quorumEntries(keyspace: string, range: Range): AsyncIterable<QuorumEntry>;
  getJson(keyspace: string, key: string, options: CallOptions): Promise<unknown>;
  dropKeyspace(name: string, options: CallOptions): Promise<unknown>;
  /** @returns undefined if other addresses cannot be called without the user's token */
  openProbe(timeoutMs: number): Probe | undefined;
  /** Makes a `CLIENT_FAILED_PRECONDITION` with the outcome `"not-applied"`. */
  failedPrecondition(message: string, metadata: ClientError["metadata"]): ClientError;
  /** Gives an error the outcome `"unknown"`. @param effect what may have been done */
  asUncertain(cause: unknown, effect: string): unknown;
}

/** Asks the node at any address whether it belongs to a cluster. */
export type Probe = (
  address: string,
  request: RequestOf<"probeCluster">,
  signal: AbortSignal,
) => Promise<boolean>;

interface Range extends CallOptions {
  readonly prefix: Uint8Array;
  readonly lte?: Uint8Array;
  readonly reverse?: boolean;
  readonly limit?: number;
  readonly consistency?: QuorumLevel | undefined;
}

interface Value {
  readonly value: Uint8Array;
  readonly ttlMs?: number | undefined;
}

interface QuorumEntry {
  readonly key: Uint8Array;
  readonly siblings: readonly (Value & { readonly writtenAtMs: number })[];
}

/** A failed call. docs/reference/errors.md lists the codes. */
export interface ClientError extends Error {
  readonly code: `CLIENT_${string}`;
  readonly reason: string | undefined;
  readonly metadata: Readonly<Record<string, string>>;
}

export function isClientError(error: unknown): error is ClientError {
  return typeof error === "object" && error !== null && CLIENT_ERROR_MARK in error;
}

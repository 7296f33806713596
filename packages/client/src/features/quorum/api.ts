/** The public interface to the siblings and contexts of a quorum keyspace. */

import type { Change } from "@titan/kv-common";
import type { CallOptions, Key, QuorumOptions, WriteOptions } from "../../model/requests.js";
import type { RangeOptions } from "../operations/range-calls.js";

export interface QuorumWriteOptions extends QuorumOptions {
  /**
   * Resends a write whose outcome is unknown, and sends one with a context to a second replica if
   * the first is slow. A late copy can reappear as a sibling after the value has been replaced or
   * deleted. A merge absorbs it in the first case, but not in the second. @default false
   */
  readonly retryUnknown?: boolean | undefined;
}

/** The merge function of a {@link QuorumKeyspace}, and the defaults of its calls. */
export interface QuorumKeyspaceOptions<V, W = V> extends QuorumWriteOptions {
  /**
   * Combines two siblings. It must be commutative, associative and idempotent, as those of
   * `@titan/versions` are. `update` requires it.
   */
  readonly merge?: ((a: V, b: V) => W) | undefined;
}

export interface QuorumGetOptions extends CallOptions, Omit<QuorumOptions, "w"> {}

export interface QuorumRangeOptions
  extends Omit<RangeOptions, "consistency" | "maxStalenessMs">,
    Omit<QuorumOptions, "w"> {}

export interface QuorumDeleteOptions extends CallOptions, QuorumWriteOptions {
  /**
   * From an earlier result for this key. The write replaces only the siblings of that result, and
   * `""` replaces none. @default it replaces what R replicas hold now
   */
  readonly context?: string | undefined;
}

export interface QuorumPutOptions extends QuorumDeleteOptions, WriteOptions {}

export interface QuorumUpdateOptions extends CallOptions, QuorumWriteOptions {
  /** Milliseconds that the new value lives; at least 1. @default as its longest-lived sibling */
  readonly ttlMs?: number | undefined;
}

/** One of the concurrently written values of a key. */
export interface Sibling<V> {
  readonly value: V;
  /** Milliseconds since the Unix epoch, by the clock of the node that took the write. */
  readonly writtenAtMs: number;
  /** Milliseconds left to live; absent when the value does not expire. */
  readonly ttlMs?: number;
}

export interface Versions<V> {
  /** The merged siblings, or the newest without a merge function; `undefined` if there are none. */
  readonly value: V | undefined;
  /** The values of the siblings. */
  readonly values: readonly V[];
  /** Newest first. */
  readonly siblings: readonly Sibling<V>[];
  /** Pass it to a write of this key to replace these siblings. It is opaque and URL-safe. */
  readonly context: string;
}

export interface QuorumWriteResult {
  /** How many values the key has now, on the replica that took the write. */
  readonly siblings: number;
  /**
   * The context for the next write. It never covers a value that the caller has not seen. So if
   * concurrent values remain, it does not cover this write either: read the key to resolve them.
   */
  readonly context: string;
}

/**
 * A quorum keyspace with its causal versions. On a Raft keyspace, calls reject with
 * `CLIENT_FAILED_PRECONDITION` (reason `NOT_QUORUM_KEYSPACE`).
 */
export interface QuorumKeyspace<V = string, K extends Key = string, W = V> {
  /** Reads all siblings. A missing key has none, but has a context. */
  get(key: Key, options?: QuorumGetOptions): Promise<Versions<V>>;

  /** Stores `value` beside the siblings that the context does not cover. */
  put(key: Key, value: W, options?: QuorumPutOptions): Promise<QuorumWriteResult>;

  /** Removes the siblings that the context covers. With a context it is retried like a read. */
  delete(
    key: Key,
    options?: QuorumDeleteOptions,
  ): Promise<QuorumWriteResult & { readonly existed: boolean }>;

  /**
   * Merges the siblings and replaces them by what `change` returns. `undefined` writes nothing, and
   * `REMOVE` deletes them. It is not atomic: another client's concurrent update becomes a sibling.
   * `change` may run more than once, so it should have no side effects.
   * @returns the value afterwards
   * @throws what `change` or `merge` throws, with nothing written
   */
  update(key: Key, change: Change<V, W>, options?: QuorumUpdateOptions): Promise<V | undefined>;

  /** Reads a range in byte order, with the siblings of each key. */
  entries(options?: QuorumRangeOptions): AsyncIterableIterator<Versions<V> & { readonly key: K }>;
}

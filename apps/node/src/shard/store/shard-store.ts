/** The storage engine as a shard sees it. `store-errors.ts` classifies what these methods throw. */

import type { IndexStats } from "@titan/bitcask";
import type { Probe, Probed } from "@titan/kv-common";

export interface KeyRange {
  readonly gt?: Uint8Array | undefined;
  readonly gte?: Uint8Array | undefined;
  readonly lt?: Uint8Array | undefined;
  readonly prefix?: Uint8Array;
  readonly reverse?: boolean;
}

export type StoreChange =
  | { readonly type: "put"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: "delete"; readonly key: Uint8Array; readonly value?: undefined };

/**
 * Reads are synchronous, because commands are applied synchronously. A scan sees the state as of
 * the start of its iteration.
 */
export interface StoreReader {
  getSync(key: Uint8Array): Uint8Array | undefined;
  has(key: Uint8Array): boolean;
  keysSync(range: KeyRange): Iterable<Uint8Array>;
  entriesSync(range: KeyRange): Iterable<{ readonly key: Uint8Array; readonly value: Uint8Array }>;
  /**
   * Answers a probe from the index, without copying the keys that it passes. Views that must examine
   * each key do not have this method; see `store-probes.ts`.
   * @returns undefined if that would block for long
   */
  probe?(probe: StoreProbe, reverse: boolean): Probed | undefined;
}

/** A probe of a selection, whose head begins with the keyspace's number. */
export type StoreProbe = Omit<Probe, "shard">;

export interface PartialCount {
  readonly count: number;
  /** The last key that the count includes, or undefined if it covers the whole range. */
  readonly last: Uint8Array | undefined;
}

/** A point-in-time view, which its owner must release. */
export interface StoreView extends StoreReader, Disposable {
  readonly isOpen: boolean;
  /**
   * Counts about `limit` keys in ascending order, without copying them or blocking the event loop.
   * Views that must examine each key do not have this method.
   */
  countPart?(range: KeyRange & { readonly limit: number }): Promise<PartialCount>;
  release(): void;
}

export interface ShardStore extends StoreReader {
  /**
   * Loads the index blocks of `keys` without blocking. No result depends on it, and it never rejects.
   * Absent with a memory index.
   * @returns undefined if there is nothing to wait for
   */
  prefetch?(keys: readonly Uint8Array[]): Promise<void> | undefined;
  /** Applies the changes atomically. By default they are durable only after `sync`. */
  batch(changes: readonly StoreChange[], options?: { readonly sync: "always" }): Promise<void>;
  sync(): Promise<void>;
  snapshot(): StoreView;
  /**
   * Copies the store to `path`. Nothing may be written until it resolves.
   * @returns a step that completes the copy, and may run concurrently with writes
   */
  checkpoint(path: string): Promise<() => Promise<void>>;
  /** Copies the store and its index to `path`, durably, so that the copy opens quickly. */
  clone(path: string): Promise<void>;
  /** Frees the disk space of removed keys. */
  reclaim(): Promise<void>;
  /** Rewrites files under the current encryption key. @returns false if a damaged file remains */
  reencrypt(): Promise<boolean>;
  stats(): StoreStats;
  close(): Promise<void>;
}

type Counters<Name extends string> = Readonly<Record<Name, number>>;

export interface StoreStats extends Counters<"keys" | "indexBytes" | "liveBytes" | "deadBytes"> {
  /** Present with a disk index, whose `indexBytes` are 0. */
  readonly index?: IndexStats;
  /** The memory that an in-memory index retains for open views, in addition to `indexBytes`. */
  readonly retainedBytes?: number;
  readonly open?: { readonly staleLockTakenOver: boolean };
  readonly files: { readonly length: number };
  readonly writes: Counters<"bytes">;
  readonly cache: Counters<"bytes" | "hits" | "misses">;
  readonly merge: Counters<"completedSteps" | "failedSteps" | "bytesReclaimed"> & {
    readonly isRunning: boolean;
  };
}

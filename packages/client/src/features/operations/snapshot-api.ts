/** The public types of `client.snapshot()`. */

import type { KeyOr, UncheckedValues, ValueOf, ValuesOption } from "@titan/kv-common";
import type { DecodeOptions } from "../../model/errors.js";
import type { Key, KeysOption } from "../../model/keys.js";
import type { CallOptions, Entry } from "../../model/requests.js";
import type { RangeOptions } from "./range-calls.js";

/** As for the client's ranges, without the options that choose how fresh a read is. */
export type SnapshotRangeOptions = Omit<
  RangeOptions,
  "consistent" | "consistency" | "maxStalenessMs"
>;

/** What a view reads differently from its snapshot. */
export interface SnapshotViewOptions<Keys extends KeysOption = KeysOption> {
  /** Another Raft keyspace, read at the same instant. @default the snapshot's */
  readonly keyspace?: string | undefined;
  /** How keys come back. @default as from the snapshot */
  readonly keys?: Keys | undefined;
}

/**
 * The cluster's Raft keyspaces at one instant, expiry included. It keeps old versions on the servers
 * and renews itself, so release it.
 *
 * Once it has ended, reads fail with `CLIENT_FAILED_PRECONDITION` and `metadata.snapshot` is
 * `"lost"`. They never return newer data.
 */
export interface Snapshot<V = string, K extends Key = string> extends AsyncDisposable, Disposable {
  /** When it was taken, by the cluster's clock. Its times to live are as of that moment. */
  readonly takenAt: Date;
  /** False once it is released, or known to be lost. */
  readonly isOpen: boolean;

  get(key: Key, options?: CallOptions): Promise<V | undefined>;
  /** Does not transfer the value. */
  has(key: Key, options?: CallOptions): Promise<boolean>;
  getEntry(key: Key, options?: CallOptions): Promise<Entry<V, K> | undefined>;
  /** Reads any number of keys within one deadline. Missing keys give `undefined`. */
  getMany(keys: readonly Key[], options?: CallOptions & DecodeOptions): Promise<(V | undefined)[]>;

  /** Reads a range in byte order. The deadline holds for each page. */
  entries(options?: SnapshotRangeOptions): AsyncIterableIterator<Entry<V, K>>;
  keys(options?: SnapshotRangeOptions): AsyncIterableIterator<K>;
  values(options?: SnapshotRangeOptions): AsyncIterableIterator<V>;

  /** The same snapshot with other values or another keyspace. Releasing either releases both. */
  view<const O extends ValuesOption, Keys extends KeysOption = never>(
    options: SnapshotViewOptions<Keys> & { readonly values: O },
  ): Snapshot<ValueOf<O>, KeyOr<Keys, K>>;
  /** JSON with a type that is not checked: `snapshot.view<User>({ values: "json" })`. */
  view<T>(
    options: SnapshotViewOptions<never> & { readonly values: UncheckedValues<T> },
  ): Snapshot<T, K>;
  view<Keys extends KeysOption = never>(
    options?: SnapshotViewOptions<Keys> & { readonly values?: undefined },
  ): Snapshot<V, KeyOr<Keys, K>>;

  /** Idempotent, and never rejects. It need not be awaited. */
  release(): Promise<void>;
}

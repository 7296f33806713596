/** Keys and entries, as calls and errors return them. */

/** A key as calls take it: bytes, or text that stands for its UTF-8 form. */
export type Key = string | Uint8Array;

/** A key with what is stored under it. */
export interface StoredEntry<V, K extends Key = string> {
  readonly key: K;
  readonly value: V;
  /** Milliseconds left to live; absent when the key does not expire. */
  readonly ttlMs?: number;
}

/** A value with its expiry. */
export interface Entry {
  /** The caller may keep and change these bytes. */
  readonly value: Uint8Array;
  /** When the key counts as absent, in ms since the Unix epoch; `undefined`: never. */
  readonly expiresAtMs: number | undefined;
}

/** {@link Entry} with its key, as scans yield it. */
export interface KeyedEntry extends Entry {
  readonly key: Uint8Array;
}

/** The result of one operation of a transaction. */
export type TxnAnswer<V, K extends Key = string> =
  | { readonly type: "put" }
  | { readonly type: "delete"; readonly existed: boolean }
  | { readonly type: "get"; readonly entry: StoredEntry<V, K> | undefined };

export interface TxnResult<V, K extends Key = string> {
  /** Whether all conditions held. */
  readonly succeeded: boolean;
  /** One for each operation of the list that was done. */
  readonly answers: readonly TxnAnswer<V, K>[];
}

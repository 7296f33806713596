/** Keys and entries, as calls and errors return them. */

export type { Key, StoredEntry, TxnAnswer, TxnResult } from "@titan/kv-common";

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

/** The types of stored entries, key-value requests and their results. */

import type { Condition, KeyBounds } from "@titan/kv-common";

declare const brand: unique symbol;

/** When a key was last changed. Positive safe integer; 0 stands for "never". */
export type Revision = number & { readonly [brand]: "Revision" };

export function toRevision(value: number): Revision {
  if (!Number.isSafeInteger(value) || value < 0) throw new RangeError(`not a revision: ${value}`);
  return value as Revision;
}

export interface Entry {
  readonly value: Uint8Array;
  readonly revision: Revision;
  /** In ms since the Unix epoch, by the shard's clock; undefined if it does not expire. */
  readonly expiresAtMs: number | undefined;
}

/** With a `ttlMs` of 0 the value does not expire. */
export interface PutOperation {
  readonly type: "put";
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly ttlMs: number;
  /**
   * If true, an existing key keeps its expiry, and `ttlMs` applies only to a new key. It is allowed
   * only in a commit.
   */
  readonly keepTtl?: boolean | undefined;
  /** Keeps the router from applying the keyspace's default TTL. It is not part of a shard's command. */
  readonly skipDefaultTtl?: true;
}

interface DeleteOperation {
  readonly type: "delete";
  readonly key: Uint8Array;
}

/** Reads a key inside a transaction; sees the writes before it. */
interface GetOperation {
  readonly type: "get";
  readonly key: Uint8Array;
}

export type WriteOperation = PutOperation | DeleteOperation;

export type TxnOperation = WriteOperation | GetOperation;

/** The state that a conditional write expects. */
export type Expectation =
  | { readonly type: "value"; readonly value: Uint8Array }
  | { readonly type: "revision"; readonly revision: number }
  | { readonly type: "absent"; readonly absent: boolean };

/** A conditional write of one key. Without a `newValue` it removes the key. */
export interface CompareAndSet {
  readonly keyspace: number;
  readonly key: Uint8Array;
  readonly expected: Expectation;
  readonly newValue: Uint8Array | undefined;
  readonly ttlMs: number;
  /** A key that exists keeps its expiry, or its lack of one; `ttlMs` is for a new key. */
  readonly keepTtl?: boolean | undefined;
}

/** Adds to a counter. `ttlMs` 0 leaves its expiry as it is. */
export interface Increment {
  readonly keyspace: number;
  readonly key: Uint8Array;
  readonly delta: number;
  readonly ttlMs: number;
  /** A key that exists keeps its expiry, or its lack of one; `ttlMs` is for a new key. */
  readonly keepTtl?: boolean | undefined;
}

export type Compare = Condition & {
  readonly key: Uint8Array;
  /** If set, a JSON comparison compares numbers without rounding. */
  readonly exact?: true;
  /** With `exact`: how many bytes of stored values the whole command may parse. */
  readonly parseBytes?: number;
  /**
   * If set with `exact`, `roundsFractions` and `known` take effect, and exceeding `parseBytes` does
   * not use up the write ID.
   */
  readonly deferrable?: true;
};

export interface Txn {
  readonly keyspace: number;
  readonly compares: readonly Compare[];
  readonly then: readonly TxnOperation[];
  readonly otherwise: readonly TxnOperation[];
}

/** The range and options of a scan. Empty byte strings and zeros mean "not set". */
export interface ScanRequest extends KeyBounds {
  readonly keyspace: number;
  readonly reverse: boolean;
  /** The maximum number of keys. */
  readonly limit: number;
  readonly keysOnly: boolean;
  /** With `keysOnly`, allows pages that have a `count` instead of entries. */
  readonly countOnly?: boolean | undefined;
  /** Where to resume. It must come from an earlier page of the same range and direction. */
  readonly cursor: Uint8Array;
  /** Keys per page at most. */
  readonly pageSize: number;
}

/** One key of a page. The value is empty when only keys were asked for. */
export interface ScanEntry extends Entry {
  readonly key: Uint8Array;
}

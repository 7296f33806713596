/** The error class of collections, its codes, and the formatting of values in messages. */

import type { Scalar } from "./field-types.js";

export type CollectionErrorCode =
  /** Another record has this primary key, or this value in the unique `index`. In a queue, the key is in use, or the dead letter is outdated. */
  | "COLLECTION_DUPLICATE"
  /** A primary key or an indexed field has an unsupported type or is too long; an index build found a record whose schema default is not stored; a tool without the schema cannot check a unique value; or a query bound has a type that the field cannot hold. */
  | "COLLECTION_NOT_INDEXABLE"
  /** The function of `update` returned a record with another primary key, or the schema converts the key passed to `update`, `delete` or `watch`, for example to lower case. */
  | "COLLECTION_KEY_CHANGED"
  /** The cursor is damaged, or belongs to another query. */
  | "COLLECTION_WRONG_CURSOR"
  /** The stored primary key or index has other fields than the program's, the program lacks a migration or lists them differently, or the collection is gone. */
  | "COLLECTION_DEFINITION_CHANGED"
  /** The index is still being built or migrated, has been dropped, or lacks records that this reader cannot migrate. */
  | "COLLECTION_INDEX_NOT_READY"
  /** A stored record is not JSON, does not fit the schema, or fails a migration. */
  | "COLLECTION_DECODE_FAILED"
  /** A write or restore that bypassed the collection has damaged an index or the definition. */
  | "COLLECTION_INCONSISTENT"
  /** The store has no transactions, no key order or a default TTL, or a newer release wrote the collection. */
  | "COLLECTION_UNSUPPORTED"
  /** A call of several steps failed with `cause`, after it had stored or deleted `written` records. The message says how to continue. */
  | "COLLECTION_PARTLY_WRITTEN";

export type Details = Partial<
  Pick<CollectionError, "index" | "value" | "key" | "written" | "cause">
>;

/** A failure of a collection's own rules. Errors of the store or client are passed on unchanged. */
export class CollectionError extends Error {
  override readonly name: string = "CollectionError";
  readonly code: CollectionErrorCode;
  /** Only `COLLECTION_PARTLY_WRITTEN` has the outcome "unknown". */
  readonly outcome: "not-applied" | "unknown";
  /** The name of the index concerned. */
  declare readonly index?: string;
  /** The duplicate value; an array for a compound index. */
  declare readonly value?: Scalar | readonly Scalar[];
  /** The primary key of the record concerned. For a duplicate, that of the value's owner. */
  declare readonly key?: Scalar;
  /** How many records the call has certainly stored or deleted. */
  declare readonly written?: number;
  /**
   * The records that `putMany` or `insertMany` took from its input but that are not known to be
   * stored. They include their generated keys, so a retry uses the same keys.
   */
  declare readonly remaining?: readonly unknown[];
  /** The records that `insertMany` has certainly stored. */
  declare readonly stored?: readonly unknown[];

  constructor(code: CollectionErrorCode, message: string, details: Details = {}) {
    super(message);
    this.code = code;
    this.outcome = code === "COLLECTION_PARTLY_WRITTEN" ? "unknown" : "not-applied";
    Object.assign(this, details);
  }
}

/**
 * Recognizes the errors of any installed copy of this package, optionally with one code.
 * @example if (isCollectionError(error, "COLLECTION_DUPLICATE")) console.log(error.index);
 */
export function isCollectionError(
  error: unknown,
  code?: CollectionErrorCode,
): error is CollectionError {
  const { name, code: actual } = Object(error) as Partial<CollectionError>;
  return name === "CollectionError" && (code === undefined || actual === code);
}

export function messageOf(error: unknown): string {
  return String((error as Partial<Error> | undefined)?.message ?? error);
}

/** A user's value for a message: quoted, so that it stays text, and shortened. */
export function show(value: unknown): string {
  const isNumeric = typeof value === "number" || typeof value === "bigint";
  const replacer = (_: string, part: unknown): unknown =>
    typeof part === "bigint" ? `${part}n` : part;
  const text = isNumeric ? String(value) : (JSON.stringify(value, replacer) ?? "undefined");
  return text.length > 200 ? `${text.slice(0, 200)}…` : text;
}

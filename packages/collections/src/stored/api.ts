/** The types of a collection that is opened by its stored definition, as tools do. */
import type { CallOptions, Remove } from "@titan/kv-common";
import type { CheckReport, IndexStatus, Page } from "../model/api.js";
import type { Scalar, Time } from "../model/field-types.js";

/**
 * A record as it is stored, without the field `#version`. In a runtime without Temporal, each of its
 * values is a placeholder that has only `toString` and `toJSON`, and that is stored again unchanged.
 */
export type StoredRecord = Record<string, unknown>;

/** A primary key. A date or time is given as its text. */
export type StoredKey = string | number | bigint;

export interface CollectionDefinition {
  /** The field with the primary key. */
  readonly key: string;
  /** An index is `derived` if a program's schema may compute or convert its values. */
  readonly indexes: readonly (IndexStatus & { readonly derived?: true })[];
  /** The migrations in their order. One that was stored without a declaration has neither field. */
  readonly migrations: readonly {
    readonly name?: string;
    readonly olderVersions?: "allow" | "refuse";
  }[];
}

export interface StoredOptions extends CallOptions {
  /**
   * States that each record to be stored has its unique values as the program's schema would store
   * them. Without it, no write sets a field of a unique index that is `derived`.
   */
  readonly normalized?: boolean | undefined;
}

/** As a collection's `Query`, with values in their stored form. */
export interface StoredQuery extends CallOptions {
  readonly prefix?: readonly (Scalar | Time | null)[] | undefined;
  readonly gt?: Scalar | Time | null | undefined;
  readonly gte?: Scalar | Time | null | undefined;
  readonly lt?: Scalar | Time | null | undefined;
  readonly lte?: Scalar | Time | null | undefined;
  readonly startsWith?: string | undefined;
  readonly reverse?: boolean | undefined;
  readonly limit?: number | undefined;
  readonly cursor?: string | null | undefined;
  readonly onError?: ((error: Error) => unknown) | undefined;
}

/** A query as a person types it. */
export interface QueryText {
  /** @default the primary key */
  readonly index?: string | undefined;
  /** Exact values for the first fields. */
  readonly equals?: readonly string[] | undefined;
  readonly gt?: string | undefined;
  readonly gte?: string | undefined;
  readonly lt?: string | undefined;
  readonly lte?: string | undefined;
  readonly startsWith?: string | undefined;
}

export interface StoredIndexReader {
  /** The record with this primary key, or with this value in a unique index. */
  get(value: unknown, options?: CallOptions): Promise<StoredRecord | undefined>;
  list(query?: StoredQuery): Promise<Page<StoredRecord>>;
  iterate(query?: StoredQuery): AsyncIterableIterator<StoredRecord>;
  count(query?: StoredQuery): Promise<number>;
}

/** Reads by primary key, or by any stored index. */
export interface StoredReader extends StoredIndexReader {
  readonly by: Readonly<Record<string, StoredIndexReader>>;
}

/** Where a trial keeps an entry for each record and unique value. A `Map` serves if they fit in memory. */
export interface TrialMemory {
  get(key: string): string | undefined;
  set(key: string, value: string): void;
  delete(key: string): void;
}

/** A dry run of a series of `putMany` calls. */
export interface WriteTrial {
  /** Returns the position of the first record that would be a duplicate in a unique index, and why. */
  add(
    records: readonly unknown[],
    options?: CallOptions,
  ): Promise<{ at: number; message: string } | undefined>;
}

/** Methods that a `Collection` has too work as they do there without a schema or migrations. */
export interface StoredCollection extends StoredReader {
  readonly name: string;
  /** The definition when the collection was opened. */
  readonly definition: CollectionDefinition;
  /** Why records cannot be written or deleted, if a migration refuses older versions. */
  readonly writeRefusal: string | undefined;
  /** What to tell a person before a record is stored. */
  readonly writeNotice: string;
  getMany(keys: readonly StoredKey[], options?: CallOptions): Promise<(StoredRecord | undefined)[]>;
  /** Runs `read` once, in a read-only transaction. */
  atOneInstant<R>(read: (reader: StoredReader) => Promise<R>, options?: CallOptions): Promise<R>;
  /**
   * Reads a primary key that a person has typed. `7` is a number if the collection has numbers as
   * keys, and otherwise a string. `"7"`, with the quotes, is always a string. A date or
   * time can have any ISO form.
   * @throws TypeError if the keys have both types, and only the string exists
   */
  parseKey(text: string, options?: CallOptions): Promise<StoredKey>;
  /** Reads the values of a query as `parseKey` does, and also `true`, `false` and `null`. */
  parseQuery(query: QueryText, options?: CallOptions): Promise<StoredQuery>;
  /** Whether some records wait for a program to migrate them, or to correct their indexed values. */
  hasOutdatedRecords(options?: CallOptions): Promise<boolean>;
  /**
   * Returns the primary key of a record, and stores nothing. It does not look for duplicates.
   * @throws what `put` throws for a record that does not fit the primary key or an index
   */
  check(record: unknown): StoredKey;
  /** The primary key of a record that was read. */
  keyOf(record: StoredRecord): StoredKey;
  startTrial(memory: TrialMemory): WriteTrial;
  put(record: unknown, options?: CallOptions): Promise<StoredRecord>;
  insert(record: unknown, options?: CallOptions): Promise<StoredRecord>;
  putMany(records: readonly unknown[], options?: CallOptions): Promise<void>;
  insertMany(records: readonly unknown[], options?: CallOptions): Promise<StoredRecord[]>;
  patch(
    key: StoredKey,
    fields: StoredRecord,
    options?: CallOptions,
  ): Promise<StoredRecord | undefined>;
  /**
   * Replaces or removes a record if it still equals `seen`. Unlike after `put`, it is not migrated again.
   * @returns in `current`, the record afterwards
   */
  replace(
    key: StoredKey,
    seen: StoredRecord,
    next: StoredRecord | Remove,
    options?: CallOptions,
  ): Promise<{ applied: boolean; current: StoredRecord | undefined }>;
  delete(key: StoredKey, options?: CallOptions): Promise<boolean>;
  /** `onProgress` gets the number of records and entries checked so far. */
  verify(options?: CallOptions & { onProgress?: (keys: number) => void }): Promise<CheckReport>;
  rebuild(options?: CallOptions & { onProgress?: (keys: number) => void }): Promise<CheckReport>;
}

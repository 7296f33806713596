/** The options that the Level adapter adds to those of abstract-level. */
import { misnamedOptionCheck, unknownOption } from "@titan/platform";
import type {
  AbstractBatchDelOperation,
  AbstractBatchOptions,
  AbstractBatchPutOperation,
  AbstractDatabaseOptions,
  AbstractDelOptions,
  AbstractPutOptions,
} from "abstract-level";
import {
  type BitcaskOptions,
  type PutOptions,
  type ScanOptions,
  STORE_OPTIONS,
  type SyncMode,
} from "../model/options.js";
import { toStoredKey } from "./stored-key.js";

/** Options of the constructor: abstract-level's and the store's. */
export interface BitcaskLevelOptions<K, V>
  extends AbstractDatabaseOptions<K, V>,
    Omit<BitcaskOptions, "createIfMissing" | "ordered"> {
  /** Lets other processes use the database too; see `openShared`. There is then no `getSync`. @default false */
  readonly shared?: boolean | undefined;
}

interface Durability {
  /** true: as `"always"`, acknowledged once on stable storage. false: as `"never"`, like LevelDB's
   *  default. @default the store's `sync` */
  readonly sync?: boolean | undefined;
}

interface Expiry {
  /** Milliseconds until the key counts as absent; a positive integer. @default never */
  readonly ttlMs?: number | undefined;
}

export interface BitcaskLevelPutOptions<K, V>
  extends AbstractPutOptions<K, V>,
    Durability,
    Expiry {}
export interface BitcaskLevelDelOptions<K> extends AbstractDelOptions<K>, Durability {}

export type BitcaskLevelBatchOperation<TDatabase, K, V> =
  | (AbstractBatchPutOperation<TDatabase, K, V> & Expiry)
  | AbstractBatchDelOperation<TDatabase, K>;

/** `ttlMs` applies to all puts of the batch that do not have their own. */
export interface BitcaskLevelBatchOptions<K, V>
  extends AbstractBatchOptions<K, V>,
    Durability,
    Expiry {}

/** The store's mode for Level's `sync`. @throws TypeError when it is no boolean */
export function toSyncMode(sync: unknown): SyncMode | undefined {
  if (sync === undefined) return undefined;
  if (typeof sync !== "boolean") throw new TypeError("sync must be a boolean");
  return sync ? "always" : "never";
}

/**
 * The store's options for a put.
 * @throws TypeError for a time to live by another store's name: the key would never expire
 */
export function toPutOptions(options: { sync?: unknown; ttlMs?: unknown }): PutOptions | undefined {
  assertNoOtherExpiry(options);
  if (options.sync === undefined && options.ttlMs === undefined) return undefined;
  return { sync: toSyncMode(options.sync), ttlMs: options.ttlMs as number | undefined };
}

/** @throws TypeError */
export const assertNoOtherExpiry: (options: object) => void = misnamedOptionCheck(
  { ttlMs: true },
  "put()",
);

/** abstract-level has its own `createIfMissing`, and cannot do without the order. */
const { createIfMissing: _, ordered: __, ...PASSED_ON } = STORE_OPTIONS;

const assertNoneMisnamed = misnamedOptionCheck(PASSED_ON, "a database");

/**
 * Options that nobody here knows are let through, as abstract-level demands: they may be meant for
 * a hook. The store checks its own.
 * @throws TypeError for one of the store's under another name
 */
export function toStoreOptions(options: Readonly<Record<string, unknown>>): BitcaskOptions {
  assertNoneMisnamed(options);
  // Hooks may have an option `index` of their own.
  const known = Object.entries(options).filter(
    ([name, value]) => name in PASSED_ON && (name !== "index" || typeof value === "string"),
  );
  return { ...Object.fromEntries(known), createIfMissing: options["createIfMissing"] !== false };
}

/**
 * Range options as abstract-level hands them over. `gte` overrides `gt`, and `lte` overrides `lt`.
 */
export type LevelRange = Pick<ScanOptions, "gt" | "gte" | "lt" | "lte" | "reverse">;

const BOUNDS = { gt: true, gte: true, lt: true, lte: true };
const assertNoOtherBounds = misnamedOptionCheck(BOUNDS, "a range");

/**
 * The same range in stored keys, as the store's scans take it.
 * @throws TypeError for bounds by other names: without them the range would be the whole store
 */
export function toScanOptions(range: LevelRange): ScanOptions {
  assertNoOtherBounds(range);
  if ("prefix" in range && range.prefix !== undefined)
    throw unknownOption("prefix", BOUNDS, "a range");
  const { gt, gte, lt, lte, reverse = false } = range;
  return {
    gte: gte === undefined ? undefined : toStoredKey(gte),
    gt: gt === undefined || gte !== undefined ? undefined : toStoredKey(gt),
    lte: lte === undefined ? undefined : toStoredKey(lte),
    lt: lt === undefined || lte !== undefined ? undefined : toStoredKey(lt),
    reverse,
  };
}

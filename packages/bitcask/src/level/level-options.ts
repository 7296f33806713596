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
import { deflateCodec } from "../model/compression/codec.js";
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

/** The constructor also takes classic-level's options. Those that tune only LevelDB have no effect. */
export interface ClassicOptions<K, V>
  extends Omit<BitcaskLevelOptions<K, V>, "compression" | "sync">,
    Partial<Record<LevelDbSetting, number | undefined>> {
  /** `true` compresses with `deflateCodec()`. @default false */
  readonly compression?: BitcaskOptions["compression"] | boolean;
  /** `true` is `"always"`, and `false` is `"never"`. @default "always" */
  readonly sync?: SyncMode | boolean | undefined;
  /** Another name for `valueCacheBytes`. */
  readonly cacheSize?: number | undefined;
  /** Has no effect: threads share a database through `shared`. */
  readonly multithreading?: boolean | undefined;
}

export type LevelDbSetting =
  | "writeBufferSize"
  | "blockSize"
  | "blockRestartInterval"
  | "maxFileSize";

export interface Durability {
  /** true: as `"always"`, acknowledged once on stable storage. false: as `"never"`, like LevelDB's
   *  default. @default the store's `sync` */
  readonly sync?: boolean | undefined;
}

export interface Expiry {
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
  if (sync === undefined || sync === null) return undefined;
  if (typeof sync !== "boolean" && sync !== 0 && sync !== 1)
    throw new TypeError("sync must be a boolean");
  return sync ? "always" : "never";
}

/**
 * Converts Level's put options to the store's.
 * @throws TypeError for a TTL option with another store's name, which would otherwise be ignored so
 *   that the key never expires
 */
export function toPutOptions(options: { sync?: unknown; ttlMs?: unknown }): PutOptions | undefined {
  assertNoOtherExpiry(options);
  if (options.sync === undefined && options.ttlMs === undefined) return undefined;
  return { sync: toSyncMode(options.sync), ttlMs: options.ttlMs as number | undefined };
}

/** @throws TypeError for a misnamed expiry option */
export const assertNoOtherExpiry: (options: object) => void = misnamedOptionCheck(
  { ttlMs: true },
  "put()",
);

/**
 * Two options are not passed on: abstract-level has its own `createIfMissing`, and it needs ordered
 * keys.
 */
const { createIfMissing: _, ordered: __, ...PASSED_ON } = STORE_OPTIONS;

const assertNoneMisnamed = misnamedOptionCheck(PASSED_ON, "a database");

/**
 * Selects the store's options, which the store then validates. Unknown options are ignored, as
 * abstract-level requires, since they may be meant for a hook.
 * @throws TypeError for a store option under a wrong name
 */
export function toStoreOptions(options: Readonly<Record<string, unknown>>): BitcaskOptions {
  assertNoneMisnamed(options);
  // Hooks may have an option `index` of their own.
  const known = Object.entries({ ...options, ...fromClassicOptions(options) }).filter(
    ([name, value]) => name in PASSED_ON && (name !== "index" || typeof value === "string"),
  );
  return { ...Object.fromEntries(known), createIfMissing: options["createIfMissing"] !== false };
}

/**
 * Translates classic-level's options. LevelDB clamps or ignores out-of-range sizes, so they are not
 * errors here either.
 */
function fromClassicOptions(options: Readonly<Record<string, unknown>>): object {
  const { compression, sync, cacheSize, valueCacheBytes, maxOpenFiles } = options;
  const clamp = (size: unknown, least: number, most: number): number | undefined =>
    typeof size === "number" && size >= least ? Math.floor(Math.min(size, most)) : undefined;
  return {
    compression: compression === true ? { codec: deflateCodec() } : compression || undefined,
    sync: typeof sync === "string" ? sync : toSyncMode(sync),
    valueCacheBytes: valueCacheBytes ?? clamp(cacheSize, 0, 2 ** 32),
    maxOpenFiles: clamp(maxOpenFiles, 1, 1_000_000),
  };
}

/**
 * Range options as abstract-level hands them over. `gte` overrides `gt`, and `lte` overrides `lt`.
 */
export type LevelRange = Pick<ScanOptions, "gt" | "gte" | "lt" | "lte" | "reverse">;

const BOUNDS = { gt: true, gte: true, lt: true, lte: true };
const assertNoOtherBounds = misnamedOptionCheck(BOUNDS, "a range");

/**
 * Converts a Level range to scan options on stored keys.
 * @throws TypeError for misnamed bounds, since ignoring them would select the whole store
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

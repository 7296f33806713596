/** The options that the Level adapter adds to those of abstract-level. */
import { misnamedOptionCheck, reasonOf, unknownOption } from "@titan/platform";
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

const checkExpiryNames = misnamedOptionCheck({ ttlMs: true }, "put()");
const warnOfTtl = warningOnce(checkExpiryNames);

/**
 * Rejects misnamed expiry options. `ttl` causes only a warning, since plugins such as level-ttl
 * implement it and pass it on.
 * @throws TypeError
 */
export function assertNoOtherExpiry(options: object): void {
  if (!("ttl" in options)) return checkExpiryNames(options);
  const { ttl, ...others } = options;
  checkExpiryNames(others);
  warnOfTtl({ ttl: ttl ?? undefined });
}

/** Turns the first failure of a check into a warning, and ignores the later ones. */
function warningOnce<T>(check: (options: T) => void): (options: T) => void {
  let hasWarned = false;
  return (options) => {
    try {
      if (!hasWarned) check(options);
    } catch (error) {
      hasWarned = true;
      process.emitWarning(
        `BitcaskLevel ignores an option: ${reasonOf(error)}`,
        "TitanOptionWarning",
      );
    }
  };
}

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

function checkBounds(range: LevelRange): void {
  assertNoOtherBounds(range);
  if ("prefix" in range && range.prefix !== undefined)
    throw unknownOption("prefix", BOUNDS, "a range");
}

const warnOfBounds = warningOnce(checkBounds);

/**
 * Converts a Level range to scan options on stored keys.
 * @throws TypeError for misnamed bounds, since ignoring them would select the whole store
 */
export function toScanOptions(range: LevelRange): ScanOptions {
  checkBounds(range);
  return toStoredRange(range);
}

/**
 * Like `toScanOptions`, but a misnamed bound causes only a warning if there is a valid one too. A
 * wrapper may derive bounds from its own options, such as `prefix`, and pass on both.
 */
export function toIteratorRange(range: LevelRange): ScanOptions {
  if ((range.gt ?? range.gte ?? range.lt ?? range.lte) === undefined) checkBounds(range);
  else warnOfBounds(range);
  return toStoredRange(range);
}

function toStoredRange(range: LevelRange): ScanOptions {
  const { gt, gte, lt, lte, reverse = false } = range;
  return {
    gte: gte === undefined ? undefined : toStoredKey(gte),
    gt: gt === undefined || gte !== undefined ? undefined : toStoredKey(gt),
    lte: lte === undefined ? undefined : toStoredKey(lte),
    lt: lt === undefined || lte !== undefined ? undefined : toStoredKey(lt),
    reverse,
  };
}

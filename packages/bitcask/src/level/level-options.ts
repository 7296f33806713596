/** The options that the Level adapter adds to those of abstract-level. */
import { refuseUnsetBounds } from "@titan/kv-common";
import { misnamedOptionCheck, unsupportedOptionCheck } from "@titan/platform";
import { isOptionRecord } from "@titan/platform/portable-checks";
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
  "writeBufferSize" | "blockSize" | "blockRestartInterval" | "maxFileSize";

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
  (AbstractBatchPutOperation<TDatabase, K, V> & Expiry) | AbstractBatchDelOperation<TDatabase, K>;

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
  assertNoneIgnored(options);
  if (options.sync === undefined && options.ttlMs === undefined) return undefined;
  return { sync: toSyncMode(options.sync), ttlMs: options.ttlMs as number | undefined };
}

const EXPIRY_ADVICE = "give ttlMs to each put() or batch()";
const ENCRYPTION_ADVICE = "give encryption to the constructor of the database";

/** @throws TypeError for a put's misnamed expiry, or for its own encryption */
export const assertNoneIgnored: (options: object) => void = unsupportedOptionCheck(
  "put()",
  { ttlMs: "use ttlMs, in milliseconds", encryption: ENCRYPTION_ADVICE },
  "ttlMs",
);

/** @throws TypeError for an expiry or encryption, which a sublevel would ignore */
export const checkSublevelOptions: (options: object | undefined) => void = unsupportedOptionCheck(
  "a sublevel",
  { ttlMs: EXPIRY_ADVICE, encryption: ENCRYPTION_ADVICE },
);

/**
 * Two options are not passed on: abstract-level has its own `createIfMissing`, and it needs ordered
 * keys.
 */
const { createIfMissing: _, ordered: __, ...PASSED_ON } = STORE_OPTIONS;

const assertNoneMisnamed = misnamedOptionCheck(PASSED_ON, "a database");
const assertNoExpiry = unsupportedOptionCheck("a database", { ttlMs: EXPIRY_ADVICE });

/**
 * Selects the store's options, which the store then validates. Unknown options are ignored, as
 * abstract-level requires, since they may be meant for a hook.
 * @throws TypeError for a store option under a wrong name, or for an expiry
 */
export function toStoreOptions(options: Readonly<Record<string, unknown>>): BitcaskOptions {
  assertNoneMisnamed(options);
  assertNoExpiry(options);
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

const CLEAR_OPTIONS = { ...BOUNDS, limit: true, reverse: true };
const assertNoMisnamedRange = misnamedOptionCheck(CLEAR_OPTIONS, "clear()");
const NO_PREFIX = { prefix: "use gte and lt, or a sublevel" };
const assertNoPrefix = unsupportedOptionCheck("a range", NO_PREFIX);
const assertNoOtherSelection = unsupportedOptionCheck("clear()", {
  ...NO_PREFIX,
  range: "pass gte and lt directly",
  key: "use del()",
});

/**
 * abstract-level drops what it does not understand, which leaves a wider range. Other unknown options
 * are allowed, since they may be meant for a listener or a wrapper.
 * @throws TypeError for options with which `clear()` would remove more keys than they say
 */
export function checkClearOptions(options: unknown): void {
  if (options === undefined) return;
  if (!isOptionRecord(options))
    throw new TypeError("the options of clear() must be an object, such as { gte, lt }");
  const given = options;
  refuseUnsetBounds(given, "clear()");
  assertNoMisnamedRange(given);
  assertNoOtherSelection(given);
  // A boolean `keys` is an iterator's option, and programs use one object for both calls.
  if (typeof (given["keys"] ?? true) !== "boolean")
    throw new TypeError('clear() has no option "keys": use batch() to delete a list of keys');
  for (const name of Object.keys(CLEAR_OPTIONS)) {
    if (name in given && !Object.hasOwn(given, name))
      throw new TypeError(`clear() would ignore the inherited ${name}; pass a plain object`);
    if (name in BOUNDS && given[name] === null)
      throw new TypeError(`${name} of clear() is null; give it a key, or leave it out`);
  }
  if ("limit" in given && !isLimit(given["limit"]))
    throw new TypeError("limit of clear() must be a number of keys; leave it out to remove all");
}

/** In abstract-level, `null`, `Infinity` and -1 stand for no limit. */
function isLimit(limit: unknown): boolean {
  if (limit === null || limit === Number.POSITIVE_INFINITY) return true;
  return Number.isInteger(limit) && (limit as number) >= -1;
}

/**
 * Converts a Level range to scan options on stored keys.
 * @throws TypeError for misnamed bounds, since ignoring them would select the whole store
 */
export function toScanOptions(range: LevelRange): ScanOptions {
  assertNoOtherBounds(range);
  assertNoPrefix(range);
  const { gt, gte, lt, lte, reverse = false } = range;
  return {
    gte: gte === undefined ? undefined : toStoredKey(gte),
    gt: gt === undefined || gte !== undefined ? undefined : toStoredKey(gt),
    lte: lte === undefined ? undefined : toStoredKey(lte),
    lt: lt === undefined || lte !== undefined ? undefined : toStoredKey(lt),
    reverse,
  };
}

import {
  classifyError,
  isStandardSchema,
  type KeyValueStore,
  SKIP_DEFAULT_TTL,
  type StandardSchema,
  storedKindsAt,
} from "@titan/kv-common";
import { checkOptions, isRecord, type OptionNames } from "@titan/platform";
import { createCollection } from "./collection.js";
import { checkCondition, fieldsReadBy, toStoredCondition } from "./format/conditions.js";
import { type DeclaredIndex, DefinitionParser } from "./format/definition.js";
import { isArrayPath, isFieldPath } from "./format/field-paths.js";
import { kindOf } from "./format/key-values.js";
import { Layout } from "./format/layout.js";
import { parseMigrations } from "./format/migration-list.js";
import { stepsOf } from "./format/path-steps.js";
import { rebuildAfterRepair } from "./maintenance/after-repair.js";
import { deployOnOpen } from "./maintenance/deploy.js";
import type {
  CheckedIndexes,
  Collection,
  CollectionOptions,
  Database,
  GenericOptions,
  IndexOptions,
  LooseIndexes,
} from "./model/api.js";
import { CollectionError, messageOf, show } from "./model/errors.js";
import { refuseTtl } from "./model/ttl-option.js";
import { ComputedFields } from "./records/codec/computed-fields.js";
import { MigratingCodec } from "./records/codec/migrating-codec.js";
import { checkingSchema } from "./records/codec/record-codec.js";
import type { Context } from "./records/context/context.js";
import { DefaultTtlCheck } from "./records/context/default-ttl-check.js";
import { KeyLimit } from "./records/context/key-limit.js";

export type NoIndexes = { readonly [Name in never]: never };
type AnyOptions = {
  readonly [Name in keyof CollectionOptions<unknown, unknown, string, unknown>]?: unknown;
};
/** A declared index whose `where` is not yet in its stored form. */
type GivenIndex = Omit<DeclaredIndex, "where"> & Pick<IndexOptions, "where">;

const OPTIONS: OptionNames<AnyOptions> = {
  schema: true,
  key: true,
  indexes: true,
  migrations: true,
  build: true,
  onProgress: true,
  timeoutMs: true,
  signal: true,
};
const INDEX_OPTIONS: OptionNames<IndexOptions> = {
  fields: true,
  unique: true,
  includeMissing: true,
  ignoreCase: true,
  where: true,
};
/** Every key begins with the name, so a leading hash tag puts all keys and ranges on one shard. */
const COLLECTION_NAME = /^(\{[\p{L}\p{N}_.:/@-]{1,128}\})?[\p{L}\p{N}_.:/@-]{1,128}$/u;
const INDEX_NAME = /^[\p{L}\p{N}_-]{1,64}$/u;
const MAX_FIELDS = 8;

/**
 * Opens the collection `name`, and creates it if necessary. Migrations and indexes that it lacks are
 * completed before the call returns. Stored indexes that are not declared stay, and are maintained by every write.
 *
 * @param db a store, shared store or client, with any type of values
 * @param name may begin with a hash tag, as in `"{shop}users"`. A cluster keeps all collections with
 *   the same tag on one shard, which makes their writes and queries several times faster.
 * @example
 * const users = await openCollection(db, "users", {
 *   schema: unchecked<{ id: number; email: string }>(),
 *   key: "id",
 *   indexes: { email: { fields: ["email"], unique: true } },
 * });
 */
export function openCollection<
  T = Record<string, unknown>,
  W = object,
  const K extends string = string,
  const I extends CheckedIndexes<T, I> = NoIndexes,
>(
  db: Database,
  name: string,
  options: CollectionOptions<T, W, K, I>,
): Promise<Collection<T, W, K, I>>;
/** For a function that is generic in its records. The types of keys and query values are not checked. */
export function openCollection<
  T,
  W,
  const K extends string,
  const F extends string = never,
  const I extends CheckedIndexes<unknown, I> = NoIndexes,
  Known = unknown,
  const Declared = unknown,
>(
  db: Database,
  name: string,
  options: GenericOptions<T, W, K, F, I, Known, Declared>,
): Promise<Collection<T, W, string, LooseIndexes<I>>>;
// The first signature is repeated, because the compiler reports the errors of the last one.
export function openCollection<
  T = Record<string, unknown>,
  W = object,
  const K extends string = string,
  const I extends CheckedIndexes<T, I> = NoIndexes,
>(
  db: Database,
  name: string,
  options: CollectionOptions<T, W, K, I>,
): Promise<Collection<T, W, K, I>>;
export async function openCollection(
  db: Database,
  name: string,
  options: CollectionOptions<unknown, unknown, string, unknown>,
): Promise<unknown> {
  checkTarget(db, name, "openCollection()");
  const indexes = checkDeclaration(options);
  const {
    schema,
    key,
    migrations: given = [],
    build = true,
    onProgress,
    timeoutMs,
    signal,
  } = options;
  const migrations = parseMigrations(given);
  const asText = { values: "string", keys: "string", [SKIP_DEFAULT_TTL]: true } as const;
  const store = (db as KeyValueStore<unknown>).view(asText);
  const layout = new Layout(name, key);
  const computed = new ComputedFields(checkingSchema(schema), indexes);
  const definitions = new DefinitionParser(layout, migrations);
  const codec = new MigratingCodec(layout, schema, { migrations, definitions, computed });
  const context: Context = {
    db,
    store,
    layout,
    declared: indexes.map((index) => withStoredCondition(index, codec)),
    computed,
    upgrades: { awaited: [], deniedAtMs: Number.NEGATIVE_INFINITY },
    definitions,
    codec,
    check: { id: "", unchanged: [] },
    wallClockMs: () => Date.now(),
    defaultTtl: new DefaultTtlCheck(store, name, `the collection ${name}`),
    keyLimit: new KeyLimit(store),
  };
  const call = { timeoutMs, signal };
  const definition = await store.getEntry(layout.definitionKey, call);
  context.defaultTtl.observe(definition);
  if (definition !== undefined) context.definitions.parse(definition.value);
  const unsupported = (cause: unknown): never => {
    if (cause instanceof CollectionError || classifyError(cause).kind !== "unsupported")
      throw cause;
    const message = `the collection ${name} needs transactions and ordered keys, which quorum keyspaces and unordered stores lack: ${messageOf(cause)}`;
    throw new CollectionError("COLLECTION_UNSUPPORTED", message, { cause });
  };
  await deployOnOpen(context, build, { ...call, onProgress }).catch(unsupported);
  await rebuildAfterRepair(context, call);
  return createCollection(context);
}

export function checkTarget(db: Database, name: string, call: string): void {
  if (typeof db?.view !== "function") {
    throw new TypeError(`${call} requires an open store or a client as its first argument`);
  }
  if (typeof name !== "string" || !COLLECTION_NAME.test(name)) {
    throw new TypeError(
      `a collection's name has 1 to 128 letters, digits or any of _.:/@-, and may begin with as many in braces, as in "{shop}orders", unlike ${kindOf(name)}`,
    );
  }
}

function checkDeclaration(options: AnyOptions): GivenIndex[] {
  refuseTtl(options, OPTIONS, "openCollection()");
  checkOptions(options, OPTIONS, "openCollection()");
  const { schema, key, indexes = {}, build = true, onProgress } = options ?? {};
  if (!isFieldPath(key) || isArrayPath(key)) {
    throw new TypeError(`key must name one field, such as "id", not ${kindOf(key)}`);
  }
  if (schema !== undefined && !isStandardSchema(schema)) {
    throw new TypeError("schema must be a Standard Schema, such as one of zod, valibot or arktype");
  }
  if (typeof build !== "boolean") throw new TypeError("build must be true or false");
  if (onProgress !== undefined && typeof onProgress !== "function") {
    throw new TypeError("onProgress must be a function");
  }
  if (!isRecord(indexes)) {
    throw new TypeError('indexes must be an object, such as { email: { fields: ["email"] } }');
  }
  return Object.entries(indexes).map(([name, index]) => checkIndex(name, index, schema));
}

function checkIndex(name: string, index: unknown, schema: StandardSchema | undefined): GivenIndex {
  const subject = `index ${show(name)}`;
  if (!INDEX_NAME.test(name)) {
    throw new TypeError(`the name of ${subject} must have 1 to 64 letters, digits, _ or -`);
  }
  if (!isRecord(index)) throw new TypeError(`${subject} must be an object: { fields, unique }`);
  checkOptions(index, INDEX_OPTIONS, subject);
  const { fields, where } = index;
  const paths: unknown[] = Array.isArray(fields) ? [...fields] : [];
  if (paths.length === 0 || paths.length > MAX_FIELDS || !paths.every(isFieldPath)) {
    throw new TypeError(
      `${subject} needs an array of 1 to ${MAX_FIELDS} fields, such as "name", "address.city" or "tags[]"`,
    );
  }
  if (paths.filter(isArrayPath).length > 1) {
    throw new TypeError(`${subject} can have only one field within an array`);
  }
  const isSet = (flag: keyof IndexOptions, byDefault: boolean = false): boolean => {
    if (index[flag] === undefined) return byDefault;
    if (typeof index[flag] === "boolean") return index[flag];
    throw new TypeError(`${flag} of ${subject} must be true or false`);
  };
  const given: GivenIndex = {
    name,
    fields: paths,
    unique: isSet("unique"),
    ...(isSet("includeMissing", paths.length > 1) && { includeMissing: true }),
    ...(paths.length > 1 && index["includeMissing"] === undefined && { isMissingImplied: true }),
    ...(isSet("ignoreCase") && { ignoreCase: true }),
    where: checkCondition(where, subject),
  };
  for (const path of fieldsReadBy(given)) {
    if (schema === undefined || storedKindsAt(schema, stepsOf(path)).length > 0) continue;
    const advice = path.startsWith("-")
      ? "for descending order, query with reverse: true"
      : 'name a field of the stored record, such as "name", "address.city" or "tags[]"';
    throw new TypeError(
      `${subject} has the field ${show(path)}, which the schema cannot have; ${advice}`,
    );
  }
  return given;
}

/** Converts the values of `where` as those of a query, since a codec may store them in another form. */
function withStoredCondition(
  { where, ...index }: GivenIndex,
  codec: MigratingCodec,
): DeclaredIndex {
  if (where === undefined) return index;
  const convert = (path: string, value: unknown): unknown =>
    codec.queryConverter([path])?.(0, value, false) ?? value;
  return { ...index, where: toStoredCondition(where, `index ${show(index.name)}`, convert) };
}

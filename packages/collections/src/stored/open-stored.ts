/**
 * Opens a collection by its stored definition, for tools that lack the program's declarations.
 *
 * It has two contexts. The *writer* is a program without a schema, migrations or indexes, so the stored
 * rules for older versions bind it, and it leaves a marker wherever a program has something to add
 * (see `records/context/markers.ts`). The *reader* declares every stored index and accepts any
 * migrations, since showing a record as it is stored harms nothing.
 */

import { CALL_OPTIONS, isSameJson, type KeyValueStore, SKIP_DEFAULT_TTL } from "@titan/kv-common";
import { checkOptions, isRecord } from "@titan/platform";
import { createCollection } from "../collection.js";
import { DefinitionParser, type StoredDefinition } from "../format/definition.js";
import { isFieldPath } from "../format/field-paths.js";
import { dataOf, keyOf, Layout } from "../format/layout.js";
import { describeMigration } from "../format/migration-list.js";
import { newestVersionOf } from "../format/migration-states.js";
import { rebuildAfterRepair } from "../maintenance/after-repair.js";
import { verify } from "../maintenance/verify.js";
import type { Collection, Database, Records } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import { REMOVE } from "../model/remove.js";
import { checkTarget } from "../open-collection.js";
import { ComputedFields } from "../records/codec/computed-fields.js";
import { MigratingCodec } from "../records/codec/migrating-codec.js";
import type { Context } from "../records/context/context.js";
import { DefaultTtlCheck } from "../records/context/default-ttl-check.js";
import { KeyLimit } from "../records/context/key-limit.js";
import type {
  CollectionDefinition,
  StoredCollection,
  StoredKey,
  StoredOptions,
  StoredReader,
  StoredRecord,
} from "./api.js";
import { Trial } from "./trial.js";
import { parseQuery } from "./typed-values.js";

type Plain = Collection<StoredRecord, unknown>;
type Writes = Pick<
  StoredCollection,
  "check" | "put" | "insert" | "putMany" | "insertMany" | "patch" | "replace" | "delete"
>;

/**
 * Opens an existing collection without its schema and migrations. Opening writes nothing, except that
 * it rebuilds the collection after a repair of its store has lost records.
 * @returns undefined if there is no such collection
 * @example
 * const users = await openStoredCollection(db, "users");
 * console.log(users?.definition.indexes, await users?.count());
 */
export async function openStoredCollection(
  db: Database,
  name: string,
  options?: StoredOptions,
): Promise<StoredCollection | undefined> {
  checkTarget(db, name, "openStoredCollection()");
  checkOptions(options, { ...CALL_OPTIONS, normalized: true }, "openStoredCollection()");
  const { normalized, ...opening } = options ?? {};
  const asText = { values: "string", keys: "string", [SKIP_DEFAULT_TTL]: true } as const;
  const store = (db as KeyValueStore<unknown>).view(asText);
  const entry = await store.getEntry(new Layout(name, "").definitionKey, opening);
  if (entry === undefined) return undefined;
  const key = dataOf(entry.value)?.["key"];
  // Without a valid key the definition is damaged, which parsing it reports.
  const layout = new Layout(name, isFieldPath(key) ? key : "");
  const lenient = contextOf(db, store, layout, new DefinitionParser(layout, undefined));
  const { stored } = lenient.definitions.parse(entry.value);
  const reader: Context = { ...lenient, declared: stored.indexes };
  const writer = contextOf(db, store, layout, new DefinitionParser(layout, []));
  writer.defaultTtl.observe(entry);
  reader.defaultTtl.observe(entry);
  lenient.defaultTtl.observe(entry);
  await rebuildAfterRepair(lenient, opening);
  // Whatever a person writes may be a copy of a migrated record, even if this process has read none.
  writer.codec.newestRead = Number.POSITIVE_INFINITY;
  const writeRefusal = writeRefusalOf(name, stored);
  if (writeRefusal === undefined) writer.definitions.parse(entry.value);
  const records = createCollection(reader);
  return {
    name,
    definition: describe(stored),
    writeRefusal,
    writeNotice: writeNoticeOf(name, stored),
    ...readsOf(records),
    getMany: (keys, call) => (records as Plain).getMany(keys, call),
    atOneInstant: (read, call) =>
      store.transaction((tx) => read(readsOf(records.in(tx))), {
        ...call,
        readOnly: true,
        maxAttempts: 1,
      }),
    keyOf: (record) => toStoredKey(layout.idIn(record)),
    startTrial: (memory) => new Trial(writer, memory),
    ...writesOf(writer, writeRefusal, normalized === true),
    parseQuery: (query, call) => parseQuery(reader, query, call),
    parseKey: async (text, call) =>
      (await parseQuery(reader, { equals: [text] }, call)).prefix?.[0] as StoredKey,
    async hasOutdatedRecords(call) {
      const markers = { ...call, prefix: layout.markerPrefix(""), limit: 1 };
      for await (const _ of store.keys(markers)) return true;
      return false;
    },
    verify: ({ onProgress, ...call } = {}) => verify(lenient, "verify", call, onProgress),
    rebuild: ({ onProgress, ...call } = {}) => verify(lenient, "rebuild", call, onProgress),
  };
}

function contextOf(
  db: Database,
  store: Context["store"],
  layout: Layout,
  definitions: DefinitionParser,
): Context {
  const { name } = layout;
  const computed = new ComputedFields(undefined, []);
  const codec = new MigratingCodec(layout, undefined, { migrations: [], definitions, computed });
  codec.takesPlaceholders = true;
  return {
    db,
    store,
    layout,
    declared: [],
    computed,
    upgrades: { awaited: [], deniedAtMs: Number.NEGATIVE_INFINITY },
    definitions,
    codec,
    check: { id: "", unchanged: [] },
    wallClockMs: () => Date.now(),
    defaultTtl: new DefaultTtlCheck(store, name, `the collection ${name}`),
    keyLimit: new KeyLimit(store),
  };
}

/** A large integer is a bigint, since the shortest digits of a number would name another key. */
function toStoredKey(id: string): StoredKey {
  const key = keyOf(id) as StoredKey;
  return Number.isInteger(key) && !Number.isSafeInteger(key) ? BigInt(key) : key;
}

function readsOf(records: Records<unknown>): StoredReader {
  const reader = records as unknown as StoredReader;
  return {
    get: (key, call) => reader.get(key, call),
    list: (query) => reader.list(query),
    iterate: (query) => reader.iterate(query),
    count: (query) => reader.count(query),
    by: Object.assign(Object.create(null), reader.by),
  };
}

function writesOf(context: Context, refusal: string | undefined, isNormalized: boolean): Writes {
  const { layout, codec, definitions } = context;
  const records = createCollection(context) as Plain;
  const writable = (): Plain => {
    if (refusal === undefined) return records;
    throw new CollectionError("COLLECTION_DEFINITION_CHANGED", refusal);
  };
  /**
   * Two forms of one value would pass a unique index, and collide when the program converts them.
   * @param changes whether the write can change a top-level field
   */
  const storable = (changes: (field: string) => boolean = () => true): Plain => {
    const target = writable();
    const isChanged = (path: string): boolean => changes(path.split(".")[0] as string);
    const index = definitions.last?.stored.indexes.find(
      ({ unique, derived, fields }) => unique && derived && fields.some(isChanged),
    );
    if (index === undefined || isNormalized) return target;
    const message = `the schema of ${layout.name} converts or computes the values of the unique index ${index.name}, so only the program can rule out a duplicate; write through the program, or state that these values are as the schema would store them, with titan records --normalized or the option normalized`;
    throw new CollectionError("COLLECTION_NOT_INDEXABLE", message, { index: index.name });
  };
  /**
   * A record must not claim to have had migrations. One that was read from a collection does so under
   * a symbol, which stays.
   */
  const plain = <Given>(record: Given): Given => {
    if (definitions.newestVersion === 0 || !isRecord(record) || !Object.hasOwn(record, "#version"))
      return record;
    throw new TypeError('the field "#version" is reserved in a collection with migrations');
  };
  return {
    check(record) {
      storable();
      const { id, data } = codec.encode(plain(record));
      for (const index of definitions.last?.indexes ?? []) index.entriesOfVersion(data, id, 0);
      return toStoredKey(id);
    },
    put: async (record, call) => storable().put(plain(record), call),
    insert: async (record, call) => storable().insert(plain(record), call),
    putMany: async (many, call) => storable().putMany(many.map(plain), call),
    insertMany: async (many, call) => storable().insertMany(many.map(plain), call),
    patch: async (key, fields, call) =>
      storable((field) => field in Object(fields)).patch(key, fields, call),
    delete: async (key, call) => writable().delete(key, call),
    async replace(key, seen, next, call) {
      if (next !== REMOVE) layout.idIn(plain(next));
      let applied = false;
      const change = (old: StoredRecord | undefined): StoredRecord | typeof REMOVE | undefined => {
        applied = old !== undefined && isSameJson(old, seen);
        if (old === undefined || !applied) return undefined;
        if (next === REMOVE) return next;
        // The stored record carries its version under a symbol.
        const hidden = Object.getOwnPropertySymbols(old).map((one) => [one, Reflect.get(old, one)]);
        return { ...(next as StoredRecord), ...Object.fromEntries(hidden) };
      };
      const changes = (field: string): boolean =>
        next !== REMOVE && !isSameJson(seen[field], (next as StoredRecord)[field]);
      const current = await storable(changes).update(key, change, call);
      return { applied, current };
    },
  };
}

function describe(stored: StoredDefinition): CollectionDefinition {
  const indexes = stored.indexes.map(
    ({ name, fields, unique, includeMissing, ignoreCase, where, derived, state }) => ({
      name,
      fields,
      unique,
      ...(includeMissing && { includeMissing }),
      ...(ignoreCase && { ignoreCase }),
      ...(where && { where }),
      ...(derived && { derived }),
      state: state === "ready" ? state : ("building" as const),
    }),
  );
  const length = newestVersionOf(stored);
  const migrations = Array.from({ length }, (_, at) => stored.declarations?.[at] ?? {});
  return { key: stored.key, indexes, migrations };
}

function writeRefusalOf(name: string, { declarations = [] }: StoredDefinition): string | undefined {
  const at = declarations.findIndex((one) => one?.olderVersions === "refuse");
  if (at < 0) return undefined;
  return `${name} has had ${describeMigration(declarations[at], at)}, which refuses older versions, so only a program with that migration can change its records`;
}

function writeNoticeOf(name: string, stored: StoredDefinition): string {
  const later = [
    ...(newestVersionOf(stored) > 0 ? ["runs its migrations on each record that is put"] : []),
    ...(stored.indexes.some(({ defaults, derived }) => defaults || derived)
      ? ["corrects the indexed values that its schema supplies"]
      : []),
  ];
  const rest = later.length === 0 ? "" : `; the program later ${later.join(", and ")}`;
  return `records of ${name} are stored without the check of a schema, and a program cannot read one that does not fit its own${rest}`;
}

/** The console's calls on records. No edit overwrites a record that the user has not seen. */

import { createHash } from "node:crypto";
import type {
  CollectionError,
  StoredCollection,
  StoredKey,
  StoredRecord,
} from "@titan/collections";
import { fromTagged, hasFields, isSameJson, stringifyTagged, toTagged } from "@titan/kv-common";
import { reasonOf } from "@titan/platform";
import { z } from "zod";
import { ConsoleError } from "./api-error.js";
import type { Gateway } from "./gateway.js";
import { withClient } from "./gateway-client.js";
import { OF_OWNER, PAGE_ROWS, type Route, type Routes, route } from "./route.js";
import type { OfOwner, RecordApi, RecordEntry, RecordKey, RecordRow } from "./stored-api.js";

const MAX_ROW_FIELDS = 30;
const MAX_CELL_LENGTH = 200;
/** The version of every record that cannot be read. */
const DAMAGED = "damaged";

const text = z.string().optional();
const key = z.union([
  z.string(),
  z.number(),
  z
    .strictObject({ "#bigint": z.string().regex(/^-?\d{1,999}$/) })
    .transform((tag) => fromTagged(tag) as bigint),
]);
const filter = z.strictObject({
  index: text,
  equals: z.array(z.string()).optional(),
  startsWith: text,
  gte: text,
  lte: text,
});

interface Found {
  readonly entry?: RecordEntry | undefined;
  readonly record?: StoredRecord | undefined;
}

function onCollection<Shape extends z.ZodRawShape, Response>(
  shape: Shape,
  serve: (collection: StoredCollection, request: z.output<z.ZodObject<Shape>>) => Promise<Response>,
): Route<Response> {
  return route({ ...shape, ...OF_OWNER }, (request, gateway) =>
    withCollection(request as OfOwner, gateway, (collection) =>
      serve(collection, request as never),
    ),
  );
}

function withCollection<Result>(
  { keyspace, name }: OfOwner,
  gateway: Gateway,
  use: (collection: StoredCollection) => Promise<Result>,
): Promise<Result> {
  return withClient(gateway, keyspace, async (client) => {
    const { openStoredCollection } = await import("@titan/collections");
    const collection = await openStoredCollection(client, name);
    if (collection !== undefined) return use(collection);
    const message = `there is no collection ${JSON.stringify(name)} in ${keyspace}`;
    throw new ConsoleError({ code: "COLLECTION_UNKNOWN", message, outcome: "not-applied" }, 404);
  });
}

export const RECORD_ROUTES: Pick<Routes, keyof RecordApi> = {
  getCollection: onCollection({}, async ({ definition, writeNotice, writeRefusal }) => ({
    key: definition.key,
    indexes: definition.indexes,
    writeNotice,
    writeRefusal,
  })),
  listRecords: onCollection(
    { filter, cursor: text, reverse: z.boolean().default(false) },
    async (collection, { filter, cursor, reverse }) => {
      const unreadable: { key: RecordKey | undefined; damage: string }[] = [];
      const onError = (error: Error): void => {
        const { key } = error as CollectionError & { key?: StoredKey };
        if (unreadable.length < PAGE_ROWS)
          unreadable.push({ key: toTagged(key) as RecordKey | undefined, damage: error.message });
      };
      const range = await collection.parseQuery(filter);
      const reader = readerOf(collection, filter.index);
      const query = { ...range, reverse, limit: PAGE_ROWS, cursor };
      // With `onError`, a query reads several pages' worth, so it is used only where needed.
      const page = await reader.list(query).catch((error: unknown) => {
        if (!isUnreadable(error)) throw error;
        return reader.list({ ...query, onError });
      });
      const rows = page.items.map((record) => toRow(record, collection));
      return { rows, cursor: page.cursor, unreadable };
    },
  ),
  countRecords: onCollection({ filter }, async (collection, { filter }) => {
    const query = await collection.parseQuery(filter);
    return { count: await readerOf(collection, filter.index).count(query) };
  }),
  getRecord: onCollection({ key }, async (collection, { key }) => ({
    entry: (await read(collection, key)).entry,
  })),
  saveRecord: onCollection({ json: z.string(), key: key.optional(), version: text }, save),
  deleteRecord: onCollection({ key, version: z.string() }, async (collection, { key, version }) => {
    const { entry, record } = await read(collection, key);
    if (entry?.version !== version) return { applied: false, entry };
    if (record === undefined) return { applied: await collection.delete(key) };
    const { REMOVE } = await import("@titan/collections");
    const { applied, current } = await collection.replace(key, record, REMOVE);
    return { applied, entry: current && toEntry(current) };
  }),
};

/** `parseQuery` has checked that the index exists. */
function readerOf(collection: StoredCollection, index: string | undefined): Reader {
  return index === undefined ? collection : (collection.by[index] as Reader);
}
type Reader = Pick<StoredCollection, "list" | "count">;

async function save(
  collection: StoredCollection,
  request: { json: string; key?: StoredKey | undefined; version?: string | undefined },
): Promise<RecordApi["saveRecord"]["response"]> {
  const next = parseRecord(request.json);
  const id = collection.check(next);
  const key = toTagged(id) as RecordKey;
  if (request.key !== undefined && id !== request.key) {
    const message = `the primary key ${collection.definition.key} cannot be changed: create a new record, and delete this one`;
    throw new ConsoleError({ code: "COLLECTION_KEY_CHANGED", message, outcome: "not-applied" });
  }
  const { entry, record } = await read(collection, id);
  if (entry?.version !== request.version) {
    // A save whose reply was lost makes its own repetition conflict.
    return { key, applied: isSameJson(record, next), entry };
  }
  if (record !== undefined) {
    const { applied, current } = await collection.replace(id, record, next);
    return { key, applied, entry: current && toEntry(current) };
  }
  const stored = await (entry === undefined ? collection.insert(next) : collection.put(next));
  return { key, applied: true, entry: toEntry(stored) };
}

/** @throws TypeError unless the text is an object in tagged JSON whose integers a number holds exactly */
function parseRecord(json: string): StoredRecord {
  const exact = (_name: string, value: unknown, context?: { source?: string }): unknown => {
    const source = context?.source ?? "";
    if (typeof value !== "number" || JSON.stringify(value) === source) return value;
    if (Number.isFinite(value) && (!/^-?\d+$/.test(source) || BigInt(source) === BigInt(value)))
      return value;
    throw new TypeError(
      `the number ${source} cannot be stored exactly: write it as a string, or as {"#bigint":"…"}`,
    );
  };
  let record: unknown;
  try {
    record = fromTagged(JSON.parse(json, exact));
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    throw new TypeError(`the record is not valid JSON: ${reasonOf(cause)}`, { cause });
  }
  if (!hasFields(record)) throw new TypeError("a record must be a JSON object");
  return record;
}

async function read(collection: StoredCollection, key: StoredKey): Promise<Found> {
  try {
    const record = await collection.get(key);
    return { record, entry: record && toEntry(record) };
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    return { entry: { version: DAMAGED, json: "", damage: reasonOf(error) } };
  }
}

function isUnreadable(error: unknown): boolean {
  return (error as CollectionError).code === "COLLECTION_DECODE_FAILED";
}

function toEntry(record: StoredRecord): RecordEntry {
  const json = stringifyTagged(record);
  return { json, version: createHash("sha256").update(json).digest("base64url") };
}

function toRow(record: StoredRecord, collection: StoredCollection): RecordRow {
  const fields = Object.entries(record)
    .filter(([name]) => name !== collection.definition.key)
    .slice(0, MAX_ROW_FIELDS)
    .map(([name, value]) => [name, shortened(stringifyTagged(value))] as const);
  return { key: toTagged(collection.keyOf(record)) as RecordKey, fields };
}

function shortened(json: string): string {
  return json.length > MAX_CELL_LENGTH ? `${json.slice(0, MAX_CELL_LENGTH)}…` : json;
}

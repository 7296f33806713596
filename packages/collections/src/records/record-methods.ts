/** The methods that read and write records by primary key. */
import { type Change, EXPECT } from "@titan/kv-common";
import { keyOf } from "../format/layout.js";
import type { Index, Records } from "../model/api.js";
import { CollectionError, show } from "../model/errors.js";
import type { Context, TextTransaction } from "./context.js";
import type { EncodedRecord } from "./record-codec.js";
import { RecordWriter } from "./record-writer.js";
import { checkCall, type Scope } from "./scopes.js";
import { writeRecords } from "./writes.js";

/** The `REMOVE` of the store and the SDK. */
const REMOVE = Symbol.for("titan.remove");
/** Ends an `update` whose function itself keeps writing the record in the same transaction. */
const UPDATE_ATTEMPTS = 10_000;

type RecordMethods = Omit<Records<unknown>, "by" | keyof Index<unknown, []>>;

export function recordMethods(context: Context, scope: Scope): RecordMethods {
  const { layout, codec } = context;
  const writer = new RecordWriter(context, scope);
  return {
    async get(key, options) {
      checkCall(options, "get()");
      const id = layout.idOf(key);
      const text = await scope.get(layout.recordPrefix + id, options);
      return text === undefined ? undefined : codec.decode(text, id);
    },

    async getMany(keys, options) {
      checkCall(options, "getMany()");
      if (!Array.isArray(keys)) throw new TypeError("getMany() requires an array of primary keys");
      const ids = Array.from(keys, (key) => layout.idOf(key));
      const storedKeys = ids.map((id) => layout.recordPrefix + id);
      const texts = await scope.getMany(storedKeys, options);
      return ids.map((id, at) =>
        texts[at] === undefined ? undefined : codec.decode(texts[at], id),
      );
    },

    async insert(record, options) {
      checkCall(options, "insert()");
      const encoded = codec.encode(record);
      const [existing] = await writer.write(encoded, "absent", options);
      if (existing === undefined) return encoded.output;
      const key = keyOf(encoded.id);
      const message = `${layout.describe(encoded.id)} already exists; use put() to replace it`;
      throw new CollectionError("COLLECTION_DUPLICATE", message, { key, value: key });
    },

    async put(record, options) {
      checkCall(options, "put()");
      const encoded = codec.encode(record);
      await writer.write(encoded, "any", options);
      return encoded.output;
    },

    async putMany(records, options) {
      checkCall(options, "putMany()");
      await writer.putMany(encodeAll(context, records), options);
    },

    async update(key, change, options) {
      checkCall(options, "update()");
      const id = layout.idOf(key);
      if (typeof change !== "function") {
        throw new TypeError("update() requires a function: (old) => next");
      }
      return writer.inOrder([{ id }], (order) =>
        scope.transaction((tx) => updateRecord(context, scope, tx, id, change), options, order),
      );
    },

    async delete(key, options) {
      checkCall(options, "delete()");
      const id = layout.idOf(key);
      const [existing] = await writer.write({ id }, "present", options);
      return existing !== undefined;
    },
  };
}

function encodeAll({ codec }: Context, records: Iterable<unknown>): EncodedRecord[] {
  if (typeof records !== "object" || typeof records?.[Symbol.iterator] !== "function") {
    throw new TypeError("putMany() requires an array or another iterable of records");
  }
  return Array.from(records, (record, at) => {
    try {
      return codec.encode(record);
    } catch (error) {
      if (error instanceof Error) error.message = `records[${at}]: ${error.message}`;
      throw error;
    }
  });
}

/**
 * `change` may use the same transaction, so other calls can run meanwhile. If one of them has
 * written the record, `change` runs again.
 */
async function updateRecord(
  context: Context,
  scope: Scope,
  tx: TextTransaction,
  id: string,
  change: Change<unknown>,
): Promise<unknown> {
  const { layout, codec } = context;
  // Both keys are read together, which saves a cluster one round trip.
  const keys = [layout.recordPrefix + id, layout.definitionKey];
  tx[EXPECT]?.([layout.definitionKey], "unchanged");
  for (let attempt = 0; attempt < UPDATE_ATTEMPTS; attempt++) {
    const [text] = await scope.exclusively(tx, (own) => own.getMany(keys));
    const old = text === undefined ? undefined : codec.decode(text, id);
    const before = JSON.stringify(old);
    const next = await change(old);
    if (next === undefined) {
      if (JSON.stringify(old) === before) return old;
      throw new TypeError("the update() callback changed its argument but did not return it");
    }
    const indexed = context.declared.flatMap(({ fields }) => fields);
    const returned = next === old ? before : undefined;
    const update = text === undefined ? undefined : { text, returned, indexed };
    const encoded = next === REMOVE ? undefined : codec.encode(next, update);
    if (encoded !== undefined && encoded.id !== id) {
      const message = `update() cannot change the primary key of ${layout.describe(id)} to ${show(keyOf(encoded.id))}; delete and insert the record in one transaction`;
      throw new CollectionError("COLLECTION_KEY_CHANGED", message, { key: keyOf(id) });
    }
    const [replaced] = await scope.exclusively(tx, (own) =>
      writeRecords(context, own, [encoded ?? { id }], ([stored]) => stored === text),
    );
    if (replaced === text) return encoded?.output;
  }
  throw new TypeError("the update() callback must not write the record that it updates");
}

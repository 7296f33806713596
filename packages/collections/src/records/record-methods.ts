/** The methods that read and write records by primary key. */
import { type Change, EXPECT } from "@titan/kv-common";
import { keyOf } from "../format/layout.js";
import type { Index, Records } from "../model/api.js";
import { CollectionError, show } from "../model/errors.js";
import { writeMany } from "./bulk-writes.js";
import type { Invoke } from "./call-order.js";
import { coercedKeys, keepAsSample } from "./coerced-keys.js";
import { type Context, learnVersions, type TextTransaction } from "./context.js";
import { isProvisional, readRecord } from "./generated-values.js";
import type { EncodedRecord } from "./record-codec.js";
import { alreadyExists, type RecordWriter, type Transact } from "./record-writer.js";
import { checkCall, type Scope } from "./scopes.js";
import { writeRecords } from "./writes.js";

/** The `REMOVE` of the store and the SDK. */
const REMOVE = Symbol.for("titan.remove");
/** Ends an `update` whose function itself keeps writing the record in the same transaction. */
const UPDATE_ATTEMPTS = 10_000;

type RecordMethods = Omit<Records<unknown>, "by" | "clear" | keyof Index<unknown, []>>;

export function recordMethods(context: Context, scope: Scope, writer: RecordWriter): RecordMethods {
  const { layout, codec } = context;
  const encode = (record: unknown): EncodedRecord => keepAsSample(context, codec.encode(record));
  const { getCoerced, refuseCoerced } = coercedKeys(context, scope);
  const bulk = { scope, writer, encode };
  return {
    async get(key, options) {
      checkCall(options, "get()");
      const id = layout.lookupId(key);
      const text = await scope.get(layout.recordPrefix + id, options);
      return text === undefined
        ? getCoerced(key, options)
        : readRecord(context, scope, { text, id }, options);
    },

    async getMany(keys, options) {
      checkCall(options, "getMany()");
      if (!Array.isArray(keys)) throw new TypeError("getMany() requires an array of primary keys");
      const given: unknown[] = Array.from(keys);
      const ids = given.map((key) => layout.lookupId(key));
      const storedKeys = ids.map((id) => layout.recordPrefix + id);
      const texts = await scope.getMany(storedKeys, options);
      const read = (id: string, text: string | undefined): unknown =>
        text === undefined ? undefined : readRecord(context, scope, { text, id }, options);
      const isPlain = !codec.hasSchema && codec.version === 0;
      if (isPlain && !texts.some((text) => text && codec.hasUnknownVersion(text)))
        return ids.map((id, at) => read(id, texts[at]));
      return Promise.all(
        ids.map(async (id, at) => read(id, texts[at]) ?? getCoerced(given[at], options)),
      );
    },

    async insert(record, options) {
      checkCall(options, "insert()");
      const encoded = encode(record);
      const [existing] = await writer.write(encoded, "absent", options);
      if (existing === undefined) return encoded.output;
      throw alreadyExists(context, encoded.id, "already exists; use put() to replace it");
    },

    async put(record, options) {
      checkCall(options, "put()");
      const encoded = encode(record);
      await writer.write(encoded, "any", options);
      return encoded.output;
    },

    insertMany: (records, options) => writeMany(bulk, "insertMany()", records, options),

    putMany: async (records, options) =>
      void (await writeMany(bulk, "putMany()", records, options)),

    async update(key, change, options) {
      checkCall(options, "update()");
      const id = layout.lookupId(key);
      if (typeof change !== "function") {
        throw new TypeError("update() requires a function: (old) => next");
      }
      let existed = false as boolean;
      const update = (transact: Transact, invoke: Invoke): Promise<unknown> => {
        const noting: Change<unknown> = (old) => {
          existed = old !== undefined;
          return invoke(() => change(old));
        };
        const work = (tx: TextTransaction) => updateRecord(context, scope, tx, id, noting);
        return transact([{ id }], (tx) =>
          context.keyLimit.lookUp(tx, [layout.recordPrefix + id], work),
        );
      };
      const record = await writer.inOrder([{ id }], options, update, id);
      if (!existed && record === undefined) await refuseCoerced(key, options);
      return record;
    },

    async delete(key, options) {
      checkCall(options, "delete()");
      const id = layout.lookupId(key);
      const [existing] = await writer.write({ id }, "present", options);
      if (existing === undefined) await refuseCoerced(key, options);
      return existing !== undefined;
    },
  };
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
    const [text, definition] = await scope.exclusively(tx, (own) => own.getMany(keys));
    if (text !== undefined && codec.hasUnknownVersion(text)) learnVersions(context, definition);
    const unfit = text === undefined ? undefined : codec.unmigratable(text, id);
    const old = unfit ?? (text === undefined ? undefined : codec.decode(text, id));
    const before = JSON.stringify(old);
    let next = await change(old);
    if (next === undefined) {
      if (JSON.stringify(old) !== before)
        throw new TypeError("the update() callback changed its argument but did not return it");
      if (text === undefined || !isProvisional(context, text, id))
        return unfit ? codec.decode(text as string, id) : old;
      next = { ...(old as object) };
    }
    const indexed = context.declared.flatMap(({ fields }) => fields);
    const returned = next === old ? before : undefined;
    const update = text === undefined ? undefined : { text, shown: before, returned, indexed };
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

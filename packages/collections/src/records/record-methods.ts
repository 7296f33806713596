/** The methods that read and write records by primary key. */
import type { Index, Records } from "../model/api.js";
import type { EncodedRecord } from "./codec/record-codec.js";
import type { Context } from "./context/context.js";
import { keyForms } from "./context/key-forms.js";
import { checkCall, type Scope } from "./context/scopes.js";
import { writeMany } from "./writes/bulk-writes.js";
import { coercedKeys } from "./writes/coerced-keys.js";
import { updateMethods } from "./writes/record-updates.js";
import { alreadyExists, type RecordWriter } from "./writes/record-writer.js";
import { readRecord, readRecords } from "./writes/upgrading-reads.js";

type RecordMethods = Omit<Records<unknown>, "by" | "live" | "clear" | keyof Index<unknown, []>>;

export function recordMethods(context: Context, scope: Scope, writer: RecordWriter): RecordMethods {
  const { layout, codec } = context;
  const encode = (record: unknown): EncodedRecord => codec.encode(record);
  const { getCoerced, refuseCoerced } = coercedKeys(context, scope);
  const { toStored } = keyForms(context);
  const bulk = { scope, writer, encode };
  return {
    async get(key, options) {
      checkCall(options, "get()");
      const id = layout.lookupId(toStored(key));
      const text = await scope.get(layout.recordPrefix + id, options);
      return text === undefined
        ? getCoerced(key, options)
        : readRecord(context, scope, { text, id }, options, scope.repeat === undefined);
    },

    async getMany(keys, options) {
      checkCall(options, "getMany()");
      if (!Array.isArray(keys)) throw new TypeError("getMany() requires an array of primary keys");
      const given: unknown[] = Array.from(keys);
      const ids = given.map((key) => layout.lookupId(toStored(key)));
      const storedKeys = ids.map((id) => layout.recordPrefix + id);
      const texts = await scope.getMany(storedKeys, options);
      const rows = texts.map((text, at) =>
        text === undefined ? undefined : { text, id: ids[at] as string },
      );
      const records = await readRecords(context, scope, rows, options);
      if (!codec.hasSchema) return records;
      return Promise.all(
        records.map(async (record, at) => record ?? getCoerced(given[at], options)),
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

    ...updateMethods(context, scope, writer),

    async delete(key, options) {
      checkCall(options, "delete()");
      const id = layout.lookupId(toStored(key));
      const [existing] = await writer.write({ id }, "present", options);
      if (existing === undefined) await refuseCoerced(key, options);
      return existing !== undefined;
    },
  };
}

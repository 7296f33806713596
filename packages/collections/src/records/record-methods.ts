/** The methods that read and write records by primary key. */
import { type Change, classifyError, EXPECT, type RecordWrite } from "@titan/kv-common";
import { keyOf } from "../format/layout.js";
import type { Index, RecordOptions, Records } from "../model/api.js";
import { CollectionError, messageOf, show } from "../model/errors.js";
import type { Context, TextTransaction } from "./context.js";
import type { EncodedRecord } from "./record-codec.js";
import { checkCall, type Scope } from "./scopes.js";
import { type RecordChange, type Replaced, writeRecords } from "./writes.js";

/** The `REMOVE` of the store and the SDK. */
const REMOVE = Symbol.for("titan.remove");
const RECORDS_PER_TRANSACTION = 500;
/** Ends an `update` whose function itself keeps writing the record in the same transaction. */
const UPDATE_ATTEMPTS = 10_000;

type IsWanted = (replaced: Replaced) => boolean;

const isAbsent: IsWanted = ([old]) => old === undefined;

type RecordMethods = Omit<Records<unknown>, "by" | keyof Index<unknown, []>>;

export function recordMethods(context: Context, scope: Scope): RecordMethods {
  const { layout, codec } = context;
  const writing =
    (changes: readonly RecordChange[], areNew: boolean, isWanted?: IsWanted) =>
    (tx: TextTransaction): Promise<Replaced> =>
      scope.exclusively(tx, (own) => {
        if (areNew)
          own[EXPECT]?.(
            changes.map(({ id }) => layout.recordPrefix + id),
            "absent",
          );
        return writeRecords(context, own, changes, isWanted);
      });
  /** Whether the last step of a `putMany` had only new records, as in a first load. */
  let isLoading = false;
  const writeStep = async (
    step: readonly EncodedRecord[],
    options: RecordOptions | undefined,
    order?: RecordWrite,
  ): Promise<void> => {
    const replaced = await scope.transaction(writing(lastOfEach(step), isLoading), options, order);
    isLoading = replaced.every((text) => text === undefined);
  };
  const write = (
    change: RecordChange,
    options: RecordOptions | undefined,
    isWanted?: IsWanted,
  ): Promise<Replaced> =>
    inOrder(context, [change], (order) =>
      scope.transaction(writing([change], isWanted === isAbsent, isWanted), options, order),
    );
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
      const [existing] = await write(encoded, options, isAbsent);
      if (existing === undefined) return encoded.output;
      const key = keyOf(encoded.id);
      const message = `${layout.describe(encoded.id)} already exists; use put() to replace it`;
      throw new CollectionError("COLLECTION_DUPLICATE", message, { key, value: key });
    },

    async put(record, options) {
      checkCall(options, "put()");
      const encoded = codec.encode(record);
      await write(encoded, options);
      return encoded.output;
    },

    async putMany(records, options) {
      checkCall(options, "putMany()");
      const encoded = encodeAll(context, records);
      if (scope.isShared) await writeStep(encoded, options);
      else {
        await inOrder(context, encoded, (order) =>
          writeInSteps(encoded, (step) => writeStep(step, options, order)),
        );
      }
    },

    async update(key, change, options) {
      checkCall(options, "update()");
      const id = layout.idOf(key);
      if (typeof change !== "function") {
        throw new TypeError("update() requires a function: (old) => next");
      }
      return inOrder(context, [{ id }], (order) =>
        scope.transaction((tx) => updateRecord(context, scope, tx, id, change), options, order),
      );
    },

    async delete(key, options) {
      checkCall(options, "delete()");
      const id = layout.idOf(key);
      const [existing] = await write({ id }, options, ([old]) => old !== undefined);
      return existing !== undefined;
    },
  };
}

/** Runs a call whose transactions follow the earlier calls on its records, and precede the later ones. */
async function inOrder<R>(
  { layout }: Context,
  changes: readonly RecordChange[],
  call: (order: RecordWrite) => Promise<R>,
): Promise<R> {
  const order: RecordWrite = {
    group: layout.name,
    keys: changes.map(({ id }) => layout.recordPrefix + id),
    bytes: changes
      .slice(0, RECORDS_PER_TRANSACTION)
      .reduce((sum, { text = "" }) => sum + text.length, 0),
    isOneStep: changes.length === 1,
  };
  try {
    return await call(order);
  } finally {
    order.turn?.end();
  }
}

/** Of several records with one primary key, only the last is written. */
function lastOfEach(records: readonly EncodedRecord[]): EncodedRecord[] {
  return [...new Map(records.map((record) => [record.id, record])).values()];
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

async function writeInSteps(
  records: readonly EncodedRecord[],
  write: (step: readonly EncodedRecord[]) => Promise<unknown>,
): Promise<void> {
  let size = RECORDS_PER_TRANSACTION;
  for (let written = 0; written < records.length; ) {
    const step = records.slice(written, written + size);
    try {
      await write(step);
      written += step.length;
      size = Math.min(size + (size >> 2) + 1, RECORDS_PER_TRANSACTION);
    } catch (cause) {
      const { kind, outcome } = classifyError(cause);
      size = step.length >> 1;
      if (size > 0 && kind === "too-large") continue;
      // The outcome of a step may be passed on only if it is true of the whole call.
      if (step.length === records.length || (written === 0 && outcome === "not-applied"))
        throw cause;
      const message = `putMany() failed after it had stored ${written} of ${records.length} records: ${messageOf(cause)}`;
      throw new CollectionError("COLLECTION_PARTLY_WRITTEN", message, { written, cause });
    }
  }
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
    const encoded = next === REMOVE ? undefined : codec.encode(next, text);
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

/**
 * The methods that change a stored record: `update` and `patch`.
 *
 * Both read the record, compute its next version and write it in one transaction. A `patch` is an
 * update whose function sets the given fields.
 *
 * For example, `patch(7, { city: "Rome" })` reads and decodes record 7, sets its city, validates the
 * result, and writes it with its index entries. Stored fields that the schema hides are kept.
 */
import {
  attempt,
  type Change,
  contentOf,
  EXPECT,
  hasParts,
  parseJson,
  placesIn,
  type StandardSchema,
  schemasAt,
  stringifyJson,
} from "@titan/kv-common";
import { fieldsReadBy } from "../../format/conditions.js";
import { kindOf } from "../../format/key-values.js";
import { keyOf } from "../../format/layout.js";
import type { RecordOptions, Records } from "../../model/api.js";
import { CollectionError, isCollectionError, show } from "../../model/errors.js";
import { REMOVE } from "../../model/remove.js";
import type { Invoke } from "../context/call-order.js";
import { type Context, learnVersions, type TextTransaction } from "../context/context.js";
import { keyForms } from "../context/key-forms.js";
import { checkCall, type Scope } from "../context/scopes.js";
import { coercedKeys } from "./coerced-keys.js";
import type { RecordWriter } from "./record-writer.js";
import { withDefaults } from "./upgrading-reads.js";
import type { Transact } from "./write-order.js";
import { type Replaced, writeRecords } from "./writes.js";

/**
 * Limits the retries of an `update` whose callback itself writes the record in the same transaction.
 */
const UPDATE_ATTEMPTS = 10_000;
const RESERVED_FIELDS = ["#version", "__proto__"];
const MONGODB_OPERATOR =
  /^\$(set|setOnInsert|unset|inc|mul|min|max|rename|currentDate|push|pop|pull|pullAll|addToSet|bit)$/;

type Fields = Record<string, unknown>;

interface Edit {
  readonly id: string;
  readonly change: Change<unknown>;
  /** For `patch`: the names of the fields to store. */
  readonly patched?: readonly string[];
}

export function updateMethods(
  context: Context,
  scope: Scope,
  writer: RecordWriter,
): Pick<Records<unknown>, "update" | "patch"> {
  const { layout } = context;
  const { refuseCoerced } = coercedKeys(context, scope);
  const { toStored } = keyForms(context);
  const run = async (key: unknown, edit: Edit, options?: RecordOptions): Promise<unknown> => {
    const { id, change } = edit;
    let existed = false as boolean;
    const update = (transact: Transact, invoke: Invoke): Promise<unknown> => {
      const trackedChange: Change<unknown> = (old) => {
        existed = old !== undefined;
        return invoke(() => change(old));
      };
      const work = (tx: TextTransaction): Promise<unknown> =>
        updateRecord(context, scope, tx, { ...edit, change: trackedChange });
      return transact([{ id }], (tx) =>
        context.keyLimit.lookUp(tx, [layout.recordPrefix + id], work),
      );
    };
    const hasCallback = edit.patched === undefined;
    const record = await writer.order.inOrder([{ id }], options, update, {
      updated: id,
      hasCallback,
    });
    if (!existed && record === undefined) await refuseCoerced(key, options);
    return record;
  };
  return {
    async update(key, change, options) {
      checkCall(options, "update()");
      const id = layout.lookupId(toStored(key));
      if (typeof change !== "function") {
        throw new TypeError("update() requires a function: (old) => next");
      }
      return run(key, { id, change }, options);
    },

    async patch(key, fields, options) {
      checkCall(options, "patch()");
      return run(key, toPatch(context, layout.lookupId(toStored(key)), fields), options);
    },
  };
}

function toPatch({ codec }: Context, id: string, given: unknown): Edit {
  if (!hasParts(given) || Array.isArray(given)) {
    throw new TypeError(
      `patch() requires a plain object of fields, not ${describeArgument(given)}`,
    );
  }
  const fields = deepCopy({ ...given }) as Fields;
  const patched = Object.keys(fields);
  for (const name of patched) checkPatchedField(codec.schema, name, fields[name]);
  const change = (old: unknown): Fields | undefined => {
    if (old === undefined) return undefined;
    const next = { ...(old as Fields), ...fields };
    for (const name of patched) if (fields[name] === REMOVE) delete next[name];
    return next;
  };
  return { id, change, patched };
}

function checkPatchedField(schema: StandardSchema | undefined, name: string, value: unknown): void {
  if (RESERVED_FIELDS.includes(name)) throw new TypeError(`patch() cannot set the field "${name}"`);
  if (MONGODB_OPERATOR.test(name) && !declaresName(schema, name)) {
    throw new TypeError(
      `patch() takes the fields themselves, and would store ${show(name)} as one; pass { field: value } or { field: REMOVE }, or use update()`,
    );
  }
  if (name.includes(".") && !declaresName(schema, name)) {
    throw new TypeError(
      `patch() sets only top-level fields, and ${show(name)} has a dot; use update(), or patch ${show(name.split(".")[0])} as a whole`,
    );
  }
  if (value === undefined) {
    throw new TypeError(
      `patch() got undefined for ${show(name)}; leave the field out to keep it, or pass REMOVE to remove it`,
    );
  }
}

/** Whether the schema has a field of this very name. One that takes any name has the same schema for all. */
function declaresName(schema: StandardSchema | undefined, name: string): boolean {
  const others = schemasAt(schema, [`${name}.`]);
  return schemasAt(schema, [name]).some((field) => !others.includes(field));
}

function storedIndexFields({ definitions }: Context, definition: string | undefined): string[] {
  return definitions.parse(definition).stored.indexes.flatMap(fieldsReadBy);
}

function describeArgument(given: unknown): string {
  const kind = kindOf(given);
  if (kind !== "an object") return kind;
  if (given instanceof Promise) return "a promise; await it first";
  const { constructor: type, entries, toJSON } = Object(given);
  if (typeof toJSON === "function") return "an object with toJSON()";
  const advice = typeof entries === "function" ? "; convert it with Object.fromEntries()" : "";
  return `an instance of ${type?.name ?? "a class"}${advice}`;
}

/** Copies arrays, plain objects, dates and bytes, which the caller may reuse while the call waits its turn. */
function deepCopy(value: unknown, ancestors: readonly unknown[] = []): unknown {
  if (typeof value !== "object" || value === null || ancestors.includes(value)) return value;
  const copy = (part: unknown): unknown => deepCopy(part, [...ancestors, value]);
  if (Array.isArray(value)) return value.map(copy);
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Date.prototype) return new Date(value as Date);
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value);
  if (prototype !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, copy(part)]));
}

/**
 * Reads a record, calls `change`, and writes the result. `change` may use the same transaction, so
 * no lock is held while it runs. If another call has written the record meanwhile, `change` runs
 * again.
 */
async function updateRecord(
  context: Context,
  scope: Scope,
  tx: TextTransaction,
  { id, change, patched }: Edit,
): Promise<unknown> {
  const { layout, codec } = context;
  // Both keys are read together, which saves a cluster one round trip.
  const keys = [layout.recordPrefix + id, layout.definitionKey];
  tx[EXPECT]?.([layout.definitionKey], "unchanged");
  for (let count = 0; count < UPDATE_ATTEMPTS; count++) {
    const [text, definition] = await scope.exclusively(tx, (own) => own.getMany(keys));
    if (text !== undefined && codec.hasUnknownVersion(text)) learnVersions(context, definition);
    const unmigratable = text === undefined ? undefined : codec.unmigratable(text, id);
    const old = unmigratable ?? (text === undefined ? undefined : codec.decode(text, id));
    const before = fingerprintOf(old);
    // If the decoded record serializes to the stored text, the schema has stripped nothing, so
    // nothing has to be merged back.
    const needsMerge = codec.hasSchema && patched === undefined && before !== text;
    const shown = needsMerge ? attempt(() => stringifyJson(codec.toData(old))) : text;
    const places = needsMerge ? placesIn(old) : undefined;
    let next = await change(old);
    if (next === undefined) {
      if (fingerprintOf(old) !== before)
        throw new TypeError("the update() callback changed its argument but did not return it");
      if (
        text === undefined ||
        !(codec.lacksMigrations(text) || withDefaults(context, { text, id }))
      )
        return unmigratable ? codec.decode(text as string, id) : old;
      next = { ...(old as object) };
    }
    const indexed = context.declared.flatMap(fieldsReadBy);
    const maintained = patched && storedIndexFields(context, definition);
    // A patch leaves the other fields as they are stored, but its result shows their defaults.
    const base = patched && text ? (withDefaults(context, { text, id })?.text ?? text) : text;
    const update =
      base === undefined ? undefined : { text: base, shown, indexed, places, patched, maintained };
    let encoded = next === REMOVE ? undefined : codec.encode(next, update);
    if (encoded !== undefined && encoded.id !== id) {
      const message = `${patched ? "patch" : "update"}() cannot change the primary key of ${layout.describe(id)} to ${show(keyOf(encoded.id))}; delete and insert the record in one transaction`;
      throw new CollectionError("COLLECTION_KEY_CHANGED", message, { key: keyOf(id) });
    }
    if (unmigratable && patched)
      checkPatchSurvives(patched, next as Fields, encoded?.output as Fields);
    const write = (own: TextTransaction): Promise<Replaced> =>
      writeRecords(context, own, [encoded ?? { id }], ([stored]) => stored === text);
    const writeOrKeepForms = async (own: TextTransaction): Promise<Replaced> => {
      try {
        return await write(own);
      } catch (error) {
        const isDuplicate = isCollectionError(error) && error.code === "COLLECTION_DUPLICATE";
        if (!isDuplicate || !update?.shown || !encoded) throw error;
        // The schema may have normalized a value that the update did not touch, such as "Ada" to
        // "ada", so that it now collides with another record. Retry with the untouched values in
        // their stored form.
        const kept = untouchedFields(
          context,
          parseJson(update.shown),
          codec.toData(encoded.output),
        );
        if (kept.length === 0) throw error;
        const others = indexed.filter((field) => !kept.includes(field));
        encoded = codec.encode(next, { ...update, indexed: others });
        return write(own);
      }
    };
    const [replaced] = await scope.exclusively(tx, needsMerge ? writeOrKeepForms : write);
    if (replaced === text) return encoded?.output;
  }
  throw new TypeError("the update() callback must not write the record that it updates");
}

/**
 * Refuses a patch that a migration would overwrite. This can happen to a record on which the
 * migration has failed so far, because such a record is patched first and migrated afterwards.
 */
function checkPatchSurvives(patched: readonly string[], given: Fields, migrated: Fields): void {
  const lost = patched.find((name) => contentOf(given[name]) !== contentOf(migrated[name]));
  if (lost === undefined) return;
  throw new TypeError(
    `${lost}: a migration that has failed for this record would overwrite the patched field; correct the record with update() first, or replace it with put()`,
  );
}

/** The fields of unique indexes that can keep their stored form without hiding a new duplicate. */
function untouchedFields({ declared }: Context, before: unknown, after: unknown): string[] {
  const isChanged = (field: string): boolean => {
    const steps = field.replaceAll("[]", "").split(".");
    return contentOf(valuesAt(before, steps)) !== contentOf(valuesAt(after, steps));
  };
  const indexes = declared.filter(({ unique }) => unique).map(fieldsReadBy);
  const touched = indexes.filter((fields) => fields.some(isChanged)).flat();
  return indexes.flat().filter((field) => !touched.includes(field));
}

function valuesAt(data: unknown, steps: readonly string[]): unknown {
  if (Array.isArray(data)) return data.map((item) => valuesAt(item, steps));
  const [name, ...rest] = steps;
  return name === undefined ? data : valuesAt(Object(data)[name], rest);
}

/**
 * A text that shows whether a callback has changed the record. The stored text is faster than
 * `contentOf`, but a schema's output may have none.
 */
function fingerprintOf(record: unknown): string {
  return attempt(() => stringifyJson(record ?? null)) ?? contentOf(record);
}

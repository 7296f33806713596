/**
 * Handles a key that finds no record because the schema would have stored it in another form, as
 * `z.coerce.number()` stores "7" as 7. A read then tries the stored form. An update or deletion is
 * refused if a record has that form.
 *
 * A *probe* finds the form by running the field's schema on the key. If that schema is not exposed,
 * the probe puts the key into a *sample* and parses that whole record. The sample is the record
 * that was written last, or else the first stored one. A *fallback*, which a schema returns for any
 * invalid value, is not a form of the key.
 */
import { classifyError, conform, fieldSchema } from "@titan/kv-common";
import { isRecord } from "@titan/platform";
import { stepsOf } from "../../format/defaults.js";
import { encodePart, SEPARATOR } from "../../format/key-values.js";
import { dataOf, keyOf } from "../../format/layout.js";
import type { RecordOptions } from "../../model/api.js";
import { CollectionError, show } from "../../model/errors.js";
import type { EncodedRecord } from "../codec/record-codec.js";
import type { Context } from "../context/context.js";
import { unfollowed } from "../context/escapes.js";
import { keyForms } from "../context/key-forms.js";
import type { Scope } from "../context/scopes.js";
import { readRecord } from "./generated-values.js";

/** A record for probes. If it may lack defaults or migrations, `complete` returns it with them. */
type Sample =
  { readonly data: unknown; readonly text?: string; readonly complete?: () => unknown } | undefined;

/**
 * Runs the schema on one value per field. It returns the outputs, or `undefined` if they are
 * invalid or cannot be indexed.
 */
type Probe = (values: readonly unknown[]) => unknown[] | undefined;

/** A value that no schema converts to a key, so any key that results from it is a fallback. */
const NON_KEY: unknown = Object.freeze(Object.create(null));
/**
 * If both of these give the same result, that is a fallback too. The empty string alone would not
 * prove it, since a schema may really convert it to a key such as "/".
 */
const SHORT_KEYS: readonly string[] = ["", "1"];

const samples = new WeakMap<Context, Sample | Promise<Sample>>();

export function keepAsSample(context: Context, record: EncodedRecord): EncodedRecord {
  if (context.codec.hasSchema) samples.set(context, record);
  return record;
}

type OnMiss<R> = (key: unknown, options: RecordOptions | undefined) => Promise<R>;

/** Returns the handlers that reads and writes call when a primary key finds no record. */
export function coercedKeys(
  context: Context,
  scope: Scope,
): { getCoerced: OnMiss<unknown>; refuseCoerced: OnMiss<void> } {
  const { layout } = context;
  const { toStored } = keyForms(context);
  const find: OnMiss<{ id: string; text: string } | undefined> = async (key, options) => {
    const [output = key] = (await coerced(context, [layout.keyPath], [key], options)) ?? [];
    // A record from before the schema may be stored under a key of the other type.
    const older = typeof output === "number" ? String(output) : Number(output);
    const [shown] = (await coerced(context, [layout.keyPath], [older], options)) ?? [];
    for (const other of shown === output ? [output, older] : [output]) {
      if (other === key || (typeof other !== "string" && !Number.isFinite(other))) continue;
      if (other === toStored(key) || toStored(other) !== other) continue;
      const id = layout.idOf(other);
      const text = await scope.get(layout.recordPrefix + id, options);
      if (text !== undefined) return { id, text };
    }
    return undefined;
  };
  return {
    async getCoerced(key, options) {
      const found = await find(key, options);
      return found && readRecord(context, scope, found, options);
    },
    // A write is ordered under the key that it was called with. Redirecting it to another record
    // would break the order of that record's writes, so it is refused.
    async refuseCoerced(key, options) {
      const found = await find(key, options);
      if (found === undefined) return;
      throw keyChanged(context, key, found.id, "change or delete");
    },
  };
}

/**
 * Refuses to watch a key that has no record and that the schema would always convert to another
 * form, since such a watch would never fire.
 */
export async function checkWatchedKey(
  context: Context,
  scope: Scope,
  key: unknown,
  options: RecordOptions,
): Promise<void> {
  const { layout } = context;
  const paths = [layout.keyPath];
  const outputOf = fieldProbe(context, paths) ?? (await probe(context, paths, options));
  const [stored] = conversion(outputOf, [key]) ?? [];
  if (typeof stored !== "string" && typeof stored !== "number") return;
  // With a codec, the schema's output need not be the stored form, and then proves nothing.
  const { toStored } = keyForms(context);
  if (toStored(stored) !== stored) return;
  if (
    (await scope.get(layout.recordPrefix + layout.lookupId(toStored(key)), options)) === undefined
  )
    throw keyChanged(context, key, layout.idOf(stored), "watch");
}

function keyChanged({ layout }: Context, key: unknown, id: string, verb: string): CollectionError {
  const stored = keyOf(id);
  const message = `the schema stores the primary key ${show(key)} as ${show(stored)}; pass that to ${verb} ${layout.describe(id)}`;
  return new CollectionError("COLLECTION_KEY_CHANGED", message, { key: stored });
}

/** @returns what a write would store for these values of fields, if that differs from them */
export async function coerced(
  context: Context,
  paths: readonly string[],
  values: readonly unknown[],
  options: RecordOptions | undefined,
): Promise<unknown[] | undefined> {
  if (values.includes(null) || values.includes(Number.NaN)) return undefined;
  return conversion(await probe(context, paths, options), values);
}

/** As {@link coerced}, for many lists of values. */
export async function coercionOf(
  context: Context,
  paths: readonly string[],
  options: RecordOptions | undefined,
): Promise<(values: readonly unknown[]) => unknown[] | undefined> {
  if (!context.codec.hasSchema) return () => undefined;
  const outputOf = await probe(context, paths, options);
  return (values) => (values.includes(null) ? undefined : conversion(outputOf, values));
}

function conversion(outputOf: Probe, values: readonly unknown[]): unknown[] | undefined {
  const output = outputOf(values);
  const text = JSON.stringify(output);
  if (output === undefined || text === JSON.stringify(values)) return undefined;
  // The output counts as a conversion of the given value only if a different input gives a
  // different output. That rules out fallbacks, and values that the schema derives from other
  // fields.
  const follows = (value: unknown, at: number): boolean => {
    if (JSON.stringify(value) === JSON.stringify(output[at])) return true;
    const next = typeof value === "number" ? value + 1 : `1${String(value)}`;
    const givesSame = (other: unknown): boolean =>
      JSON.stringify(outputOf(values.with(at, other))) === text;
    if (givesSame(next)) return false;
    return isRespelled(value, output[at]) || !(givesSame(NON_KEY) || SHORT_KEYS.every(givesSame));
  };
  // The probe is repeated to rule out a generated fallback, which differs each time.
  return values.every(follows) && JSON.stringify(outputOf(values)) === text ? output : undefined;
}

/**
 * Whether the output is just another spelling of the given value, such as 0 for "0" or "home" for
 * "Home". That counts as a conversion even if it equals the fallback.
 */
function isRespelled(given: unknown, output: unknown): boolean {
  const text = String(given).trim().toLowerCase();
  if (typeof output === "number") return text !== "" && Number(text) === output;
  return text === String(output).toLowerCase();
}

/**
 * Makes a probe for the fields at `paths`. The probe returns `undefined` for all values if there is
 * no schema or no sample, as in an empty collection, where no form of a key could find a record.
 */
export async function probe(
  context: Context,
  paths: readonly string[],
  options: RecordOptions | undefined,
): Promise<Probe> {
  if (!context.codec.hasSchema) return () => undefined;
  const pending = samples.get(context) ?? unfollowed(() => readSample(context, options));
  samples.set(context, pending);
  const sample = await pending;
  if (sample === undefined && samples.get(context) === pending) samples.delete(context);
  if (sample?.data === undefined) return () => undefined;
  return (
    fieldProbe(context, paths) ??
    recordProbe(context, paths, sample.complete?.() ?? dataOf(sample.text))
  );
}

function fieldProbe({ codec }: Context, paths: readonly string[]): Probe | undefined {
  const schemas = paths.map((path) => fieldSchema(codec.schema, stepsOf(path)));
  if (!schemas.every((schema) => schema !== undefined)) return undefined;
  return toProbe((given) => schemas.map((schema, at) => conform(schema, given[at])));
}

function recordProbe({ codec }: Context, paths: readonly string[], sample: unknown): Probe {
  const steps = paths.map((path) => path.replaceAll("[]", ".0").split("."));
  return toProbe((given) => {
    let input = sample;
    for (const [at, path] of steps.entries()) input = withValue(input, path, given[at]);
    const output = codec.decode("", "", input);
    return steps.map((path) => path.reduce((one, name) => Object(one)[name], output));
  });
}

function toProbe(convert: (given: readonly unknown[]) => unknown[]): Probe {
  return (given) => {
    try {
      const values = convert(given);
      for (const value of values) encodePart(value, "");
      return values;
    } catch {
      return undefined;
    }
  };
}

async function readSample(context: Context, options: RecordOptions | undefined): Promise<Sample> {
  const { timeoutMs, signal } = options ?? {};
  const prefix = context.layout.recordPrefix + SEPARATOR;
  try {
    for await (const text of context.store.values({ prefix, limit: 1, timeoutMs, signal }))
      return storedSample(context, text);
  } catch (error) {
    // A program may be allowed to read only some records. It then has no sample, which must not
    // fail the call that has merely missed a key.
    if (["denied", "unsupported"].includes(classifyError(error).kind)) return { data: undefined };
  }
  return undefined;
}

/** Makes a sample of a stored record. Its defaults and migrations run once, and not per probe. */
function storedSample({ codec, layout }: Context, text: string): Sample {
  const data = dataOf(text);
  let completed: unknown;
  const complete = (): unknown => {
    try {
      completed ??= dataOf(codec.encode(codec.decode(text, layout.idIn(data))).text);
    } catch {
      // The record may still fit the schema once the probed field is replaced.
      completed = data;
    }
    return completed;
  };
  return { data, complete };
}

function withValue(record: unknown, [name, ...rest]: readonly string[], value: unknown): unknown {
  if (name === undefined) return value;
  if (name === "0" && !isRecord(record)) return [withValue(Object(record)[0], rest, value)];
  const fields = isRecord(record) ? record : {};
  return { ...fields, [name]: withValue(fields[name], rest, value) };
}

/**
 * Finds what the schema makes of a key, such as 7 of "7". A Standard Schema can check only a whole
 * record, so the key is put into a sample: the record that was written last, or else the first one.
 */
import { classifyError } from "@titan/kv-common";
import { isRecord } from "@titan/platform";
import { encodePart, SEPARATOR } from "../format/key-values.js";
import { dataOf, keyOf } from "../format/layout.js";
import type { RecordOptions } from "../model/api.js";
import { CollectionError, show } from "../model/errors.js";
import type { Context } from "./context.js";
import { readRecord } from "./generated-values.js";
import type { EncodedRecord } from "./record-codec.js";
import type { Scope } from "./scopes.js";

type Sample = { readonly data: unknown } | undefined;

const samples = new WeakMap<Context, Sample | Promise<Sample>>();

export function keepAsSample(context: Context, record: EncodedRecord): EncodedRecord {
  if (context.codec.hasSchema) samples.set(context, record);
  return record;
}

type OnMiss<R> = (key: unknown, options: RecordOptions | undefined) => Promise<R>;

/** What reads and writes do about a primary key that has no record. */
export function coercedKeys(
  context: Context,
  scope: Scope,
): { getCoerced: OnMiss<unknown>; refuseCoerced: OnMiss<void> } {
  const { layout } = context;
  const find: OnMiss<{ id: string; text: string } | undefined> = async (key, options) => {
    const [output = key] = (await coerced(context, [layout.keyPath], [key], options)) ?? [];
    // A record from before the schema may be stored under a key of the other type.
    const older = typeof output === "number" ? String(output) : Number(output);
    const [shown] = (await coerced(context, [layout.keyPath], [older], options)) ?? [];
    for (const other of shown === output ? [output, older] : [output]) {
      if (other === key || (typeof other !== "string" && !Number.isFinite(other))) continue;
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
    // A write takes its turn at the call, so it cannot move to another record afterwards.
    async refuseCoerced(key, options) {
      const found = await find(key, options);
      if (found === undefined) return;
      const stored = keyOf(found.id);
      const message = `the schema stores the primary key ${show(key)} as ${show(stored)}; pass that to change or delete ${layout.describe(found.id)}`;
      throw new CollectionError("COLLECTION_KEY_CHANGED", message, { key: stored });
    },
  };
}

/** @returns what a write would store for these values of fields, if that differs from them */
export async function coerced(
  context: Context,
  paths: readonly string[],
  values: readonly unknown[],
  options: RecordOptions | undefined,
): Promise<unknown[] | undefined> {
  if (values.includes(null)) return undefined;
  const outputOf = await probe(context, paths, options);
  const output = outputOf(values);
  const text = JSON.stringify(output);
  if (output === undefined || text === JSON.stringify(values)) return undefined;
  // A value that the schema derives from other fields, or replaces, does not follow the given one.
  const follows = (value: unknown, at: number): boolean => {
    if (JSON.stringify(value) === JSON.stringify(output[at])) return true;
    const next = typeof value === "number" ? value + 1 : `1${String(value)}`;
    return JSON.stringify(outputOf(values.with(at, next))) !== text;
  };
  return values.every(follows) ? output : undefined;
}

/** @returns a function that gives the schema's output for values of fields, if it is indexable */
export async function probe(
  context: Context,
  paths: readonly string[],
  options: RecordOptions | undefined,
): Promise<(values: readonly unknown[]) => unknown[] | undefined> {
  if (!context.codec.hasSchema) return () => undefined;
  const pending = samples.get(context) ?? readSample(context, options);
  samples.set(context, pending);
  const sample = await pending;
  if (sample === undefined && samples.get(context) === pending) samples.delete(context);
  const steps = paths.map((path) => path.replaceAll("[]", ".0").split("."));
  return (given) => {
    if (sample?.data === undefined) return undefined;
    try {
      let input: unknown = sample.data;
      for (const [at, path] of steps.entries()) input = withValue(input, path, given[at]);
      const output = context.codec.decode("", "", input);
      const values = steps.map((path) => path.reduce((one, name) => Object(one)[name], output));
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
      return { data: dataOf(text) };
  } catch (error) {
    // A program may be allowed to read only some records. The call itself has its answer already.
    if (["denied", "unsupported"].includes(classifyError(error).kind)) return { data: undefined };
  }
  return undefined;
}

function withValue(record: unknown, [name, ...rest]: readonly string[], value: unknown): unknown {
  if (name === undefined) return value;
  if (name === "0" && !isRecord(record)) return [withValue(Object(record)[0], rest, value)];
  const fields = isRecord(record) ? record : {};
  return { ...fields, [name]: withValue(fields[name], rest, value) };
}

/**
 * Converts between the two forms that a zod codec can give a primary key, such as the stored 7 and
 * the "u_7" that reads return. It also gives a key its declared type, such as a date.
 */
import { attempt, codecsAt, conform, keyAsDeclared } from "@titan/kv-common";
import type { Context } from "./context.js";

/** Both functions return a key as it is if it has no exact counterpart. */
interface KeyForms {
  readonly toStored: (key: unknown) => unknown;
  readonly toRead: (stored: unknown) => unknown;
}

const known = new WeakMap<Context, KeyForms>();

export function keyForms(context: Context): KeyForms {
  const forms = known.get(context) ?? createForms(context);
  known.set(context, forms);
  return forms;
}

function createForms({ codec, layout }: Context): KeyForms {
  const convert = codec.queryConverter([layout.keyPath]);
  const { schema } = codec;
  const steps = layout.keyPath.split(".");
  if (convert === undefined) {
    const toRead = (key: unknown): unknown => (schema ? keyAsDeclared(schema, steps, key) : key);
    return { toStored: (key) => key, toRead };
  }
  const codecs = codecsAt(schema, steps);
  const toStored = (key: unknown): unknown => attempt(() => convert(0, key, false)) ?? key;
  const toRead = (stored: unknown): unknown => {
    const outputs = codecs.map((one) => attempt(() => conform(one, stored)));
    return outputs.find((output) => toStored(output) === stored) ?? stored;
  };
  return { toStored, toRead };
}

/**
 * Chooses the stored form of a field that has a *codec* of zod 4: a two-way transform, such as
 * between milliseconds (its input) and a `Date` (its output). Standard Schema itself cannot turn an
 * output back into an input.
 */
import { featuresOf, reverse, unwrapped } from "./libraries/structure.js";
import { outputOf } from "./schema-fields.js";
import type { StandardSchema } from "./standard-schema.js";
import { attempt, contentOf, isPlainData } from "./value-parts.js";

/**
 * Returns the form in which a field is stored as JSON: its output if that reads back, or else its
 * codec's input.
 * @throws TypeError if the codec gives no single stored form
 */
export function storedForm(field: StandardSchema, output: unknown, name: string): unknown {
  const stored = storedFormOfRead(field, output, name);
  if (stored !== output) checkUnambiguous(field, output, name);
  return stored;
}

/** As {@link storedForm}, for a value that a read has returned, and that is therefore no input. */
export function storedFormOfRead(field: StandardSchema, output: unknown, name: string): unknown {
  if (!featuresOf(field).hasCodec || readsBack(field, output)) return output;
  const input = reverse(field, output);
  if (input === undefined) return output;
  if (isSame(input, reverse(field, output))) return input;
  throw new TypeError(
    `${name}: the codec encodes the same value differently each time; generate random parts, such as a salt, before the write`,
  );
}

/** Whether `value` is an output of the field's codec, and also the input for another output. */
export function isAmbiguous(field: StandardSchema, value: unknown): boolean {
  if (!featuresOf(field).hasCodec || !isPlainData(value)) return false;
  const asInput = outputOf(unwrapped(field), value);
  if (asInput === undefined || isSame(asInput, value)) return false;
  const input = reverse(field, value);
  const asOutput = input === undefined ? undefined : outputOf(unwrapped(field), input);
  return asOutput !== undefined && !isSame(asOutput, asInput);
}

export function checkUnambiguous(field: StandardSchema, value: unknown, name: string): void {
  if (!isAmbiguous(field, value)) return;
  throw new TypeError(
    `${name}: the codec's input and output cannot be told apart, so it would change the value again at each write; give them different types`,
  );
}

/** Whether the field's schema turns the JSON of `output` into the same output again. */
function readsBack(field: StandardSchema, output: unknown): boolean {
  const json: unknown = attempt(() => JSON.parse(JSON.stringify(output)));
  // A fallback, such as `.catch(new Date(0))`, replaces invalid JSON and may equal the output by
  // chance. So an output such as a date is tested without the field's fallback. Plain data is tested
  // with it, because existing values may be stored in a form that reads back only as the fallback.
  const reader = isPlainData(output) ? field : unwrapped(field);
  return json !== undefined && isSame(outputOf(reader, json), output);
}

export function isSame(a: unknown, b: unknown): boolean {
  if (a instanceof Date && b instanceof Date) return a.getTime() === b.getTime();
  return a === b || attempt(() => contentOf(a) === contentOf(b)) === true;
}

/**
 * Guesses which input of a schema a written value stands for. A program may write `{ at: new Date()
 * }` where the schema takes an ISO string. So the value is tried in three forms: as it is, as JSON,
 * and converted field by field. A field's schema is also run on a plain imitation of an object, to
 * tell whether it accepts that object or merely coerces it.
 */
import { toJsonData } from "./json-data.js";
import { featuresOf, reverse, unwrapped } from "./libraries/structure.js";
import { mapFields, outputOf } from "./schema-fields.js";
import { withoutTypes } from "./schema-types.js";
import { conform, type StandardSchema } from "./standard-schema.js";
import { attempt, findChangedType, hasParts, isPlainData, mapParts } from "./value-parts.js";
import { isSame } from "./zod-codecs.js";

export class SchemaInputs {
  readonly #schema: StandardSchema;

  constructor(schema: StandardSchema) {
    this.#schema = schema;
  }

  /**
   * Returns the schema's output for the first form of `value` that it accepts. A value that came
   * from a read is converted to an input first.
   */
  parse(value: unknown, wasRead: boolean): unknown {
    const given = (): unknown => value;
    const input = (): unknown => this.#toInput(value);
    const data = (): unknown => this.#toData(value);
    let refusal: Error | undefined;
    for (const toForm of wasRead ? [input, data, given] : [given, input, data]) {
      let form: unknown;
      let output: unknown;
      try {
        form = toForm();
        output = conform(this.#schema, form);
      } catch (error) {
        refusal ??= error as Error;
        continue;
      }
      // A date does not fit `z.string()`, although its JSON does. An instance of a class does fit
      // an object's schema, which copies its fields.
      const change = findChangedType(convertedParts(value, form), output, hasParts);
      if (change === undefined) return output;
      throw refusal ?? new TypeError(change);
    }
    throw refusal as Error;
  }

  /** Whether some field has an output that its schema would refuse, or replace by a fallback. */
  holdsOutput(value: unknown): boolean {
    if (!featuresOf(this.#schema).mayTransform || isPlainInput(this.#schema, value)) return false;
    const converted = mapFields(this.#schema, value, (field, part) => {
      if (field === undefined || isPlainInput(field, part)) return part;
      // A whole object or array is not tried, because that would call the functions of its
      // defaults.
      if (hasParts(part) && !featuresOf(field).hasCodec) return part;
      return takes(unwrapped(field), part) ? part : (this.#inputOf(unwrapped(field), part) ?? part);
    });
    return !Object.is(converted, value);
  }

  /**
   * Turns a value that may hold outputs into an input of the schema. Each field becomes its JSON,
   * except that a codec's output is reversed, and an object that the field accepts as it is stays.
   */
  #toInput(value: unknown): unknown {
    if (isPlainInput(this.#schema, value)) return this.#toData(value);
    return mapFields(this.#schema, withoutUndefined(value), (wrapped, part) => {
      if (wrapped === undefined) return part;
      if (isPlainInput(wrapped, part)) return this.#toData(part);
      const field = unwrapped(wrapped);
      return this.#inputOf(field, part) ?? (takes(field, part) ? part : this.#toData(part));
    });
  }

  /** The input from which the field builds `part`, if that is one of its outputs. */
  #inputOf(field: StandardSchema, part: unknown): unknown {
    // Bigints and bytes have no `toJSON`.
    const json = this.#toData(attempt(() => withoutTypes(part)) ?? part);
    const read = outputOf(field, json);
    if (isPlainData(part) ? read !== undefined : !isPlainData(read) && isSame(read, part))
      return json;
    return reverse(field, part);
  }

  #toData(value: unknown): unknown {
    return attempt(() => toJsonData(value, "plain")) ?? value;
  }
}

/** `value` without the parts that `form` has unchanged, since the schema may convert those as it likes. */
function convertedParts(value: unknown, form: unknown): unknown {
  if (value === form || form === undefined) return undefined;
  if (!hasParts(value) || !hasParts(form)) return value;
  return mapParts(value, (part, name) => convertedParts(part, form[name]));
}

/**
 * Whether `value` needs no conversion: it is missing, or is plain data for a schema without codecs.
 */
function isPlainInput(schema: StandardSchema, value: unknown): boolean {
  return value === undefined || (!featuresOf(schema).hasCodec && isPlainData(value));
}

/**
 * Whether the field accepts `part` as its real type, such as a date. A fallback or a coercion to a
 * string does not count. These are detected by giving the same result for a plain object that
 * imitates the part.
 */
function takes(field: StandardSchema, part: unknown): boolean {
  const output = outputOf(field, part);
  if (output === undefined) return false;
  if (isPlainData(part) || isSame(output, part)) return true;
  const imitated = outputOf(field, imitationOf(part));
  // A fallback may differ from call to call, as the current time does.
  return (
    imitated === undefined || (!isSame(output, imitated) && isSame(output, outputOf(field, part)))
  );
}

function imitationOf(value: unknown): unknown {
  if (hasParts(value)) return mapParts(value, imitationOf);
  if (isPlainData(value)) return value;
  const fields: object = { ...(value as object) };
  return Object.defineProperty(fields, "toString", { value: () => String(value) });
}

/** Omits the fields that JSON omits. `ancestors` ends the walk through a circular reference. */
function withoutUndefined(value: unknown, ancestors: readonly unknown[] = []): unknown {
  if (!hasParts(value) || ancestors.includes(value)) return value;
  const inner = [...ancestors, value];
  const copy = mapParts(value, (part) => withoutUndefined(part, inner)) as object;
  if (Array.isArray(copy) || !Object.values(copy).includes(undefined)) return copy;
  return Object.fromEntries(Object.entries(copy).filter(([, part]) => part !== undefined));
}

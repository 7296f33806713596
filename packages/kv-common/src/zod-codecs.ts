/** Standard Schema cannot turn an output into an input, but the codecs of zod 4 can. */
import { isRecord } from "@titan/platform";
import { conform, isStandardSchema, type StandardSchema } from "./standard-schema.js";
import { attempt, contentOf, hasParts, isPlainData, mapParts } from "./value-parts.js";

interface ZodSchema extends StandardSchema {
  readonly def?: { readonly type: string; readonly reverseTransform?: unknown };
  readonly shape?: Readonly<Record<string, ZodSchema>>;
  readonly element?: ZodSchema;
  readonly options?: readonly unknown[];
  unwrap?(): ZodSchema;
  encode?(output: unknown): unknown;
}

interface Features {
  readonly hasCodec: boolean;
  /** A fallback accepts a codec's output in place of its input, and then replaces it. */
  readonly hasCodecAndFallback: boolean;
}

/** A recursive schema may create its parts without end. A larger one counts as having all features. */
const MAX_SCHEMAS = 2000;
const features = new WeakMap<StandardSchema, Features>();

export function featuresOf(schema: ZodSchema): Features {
  const known = features.get(schema);
  if (known !== undefined) return known;
  const all = new Set(schema["~standard"].vendor === "zod" && schema.encode ? [schema] : []);
  for (const one of all) {
    if (all.size > MAX_SCHEMAS) break;
    // Reading all fields of a wrapper's definition would call its default function.
    const parts: unknown[] = one.unwrap
      ? [one.unwrap()]
      : Object.values({ ...one.def }).concat(Object.values(one.shape ?? {}));
    for (const part of parts.flat()) if (isStandardSchema(part)) all.add(part);
  }
  const has = (test: (one: ZodSchema) => boolean): boolean =>
    all.size > MAX_SCHEMAS || [...all].some(test);
  const hasCodec = has(({ def }) => def?.reverseTransform !== undefined);
  const hasCodecAndFallback = hasCodec && has(({ def }) => def?.type === "catch");
  features.set(schema, { hasCodec, hasCodecAndFallback });
  return { hasCodec, hasCodecAndFallback };
}

/** The input for a complete output. There is none if the schema has a one-way transform. */
export function reverseWhole(schema: ZodSchema, output: unknown): unknown {
  return featuresOf(schema).hasCodec ? attempt(() => schema.encode?.(output)) : undefined;
}

/**
 * Replaces each part of `value` that is a codec's output by its input, and leaves the others.
 * @throws TypeError if a part is also an input, with another meaning
 */
export function reverseParts(schema: ZodSchema | undefined, value: unknown): unknown {
  if (!isStandardSchema(schema) || !featuresOf(schema).hasCodec) return value;
  const { shape, element } = schema;
  if (shape !== undefined || element !== undefined) {
    if (!hasParts(value) || isRecord(value) !== (shape !== undefined)) return value;
    return mapParts(value, (part, name) => reverseParts(element ?? shape?.[name], part));
  }
  if (schema.unwrap) return reverseParts(schema.unwrap(), value);
  const input = reverseWhole(schema, value);
  if (input === undefined) return value;
  const asInput = isPlainData(value) ? attempt(() => conform(schema, value)) : undefined;
  if (asInput === undefined || contentOf(asInput) === contentOf(conform(schema, input)))
    return input;
  throw new TypeError("the value is both an input and an output of its codec");
}

/** The codecs of the field at `steps`, where `[]` stands for an array's items. A union may have several. */
export function codecsAt(
  schema: ZodSchema | undefined,
  steps: readonly string[],
): StandardSchema[] {
  if (!isStandardSchema(schema) || !featuresOf(schema).hasCodec) return [];
  const [step, ...rest] = steps;
  if (schema.element) return step === "[]" ? codecsAt(schema.element, rest) : [];
  if (schema.unwrap) return codecsAt(schema.unwrap(), steps);
  if (step === undefined) return [schema];
  if (schema.shape) return codecsAt(schema.shape[step], rest);
  const { valueType, left, right, in: input } = Object(schema.def) as Record<string, ZodSchema>;
  if (valueType) return codecsAt(valueType, rest);
  const branches = schema.options ?? [left, right, input];
  return branches.flatMap((branch) => codecsAt(branch as ZodSchema | undefined, steps));
}

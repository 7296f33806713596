/**
 * Finds the wrappers, branches and fields of a schema of zod, Valibot or ArkType. Any other schema
 * counts as a single field.
 *
 * A *codec* here is a two-way transform of zod, such as between milliseconds and a `Date`. A
 * *fallback* is what a schema returns in place of an invalid value, as zod's `catch` does.
 */
import { toJsonData } from "../json-data.js";
import { conform, isStandardSchema, type StandardSchema } from "../standard-schema.js";
import { attempt } from "../value-parts.js";
import { type Definition, definitionOf, isFrom, isZod4, type Schema } from "./definitions.js";

interface Features {
  readonly hasCodec: boolean;
  readonly hasFallback: boolean;
  /** Whether the schema may have a transform. Only zod 4 is inspected, so any other schema may. */
  readonly mayTransform: boolean;
}

/**
 * The most nested schemas that are inspected, since a recursive schema may create parts without
 * end. A schema with more counts as having all features.
 */
const MAX_SCHEMAS = 2000;
const features = new WeakMap<Schema, Features>();
const arkTypeParts = new WeakMap<Schema, Map<string, Schema | undefined>>();

/**
 * Reports whether a schema contains codecs, fallbacks or transforms at any depth. Only zod 4 is
 * inspected.
 */
export function featuresOf(schema: Schema): Features {
  const known = features.get(schema);
  if (known !== undefined) return known;
  const all = new Set(isZod4(schema) ? [schema] : []);
  for (const one of all) {
    if (all.size > MAX_SCHEMAS) break;
    // Reading all fields of a wrapper's definition would call its default function.
    const inner = one.def?.innerType ?? one.def?.getter?.();
    const parts: unknown[] = inner
      ? [inner]
      : [...Object.values({ ...one.def }), ...Object.values(one.shape ?? {})];
    for (const part of parts.flat()) if (isStandardSchema(part)) all.add(part);
  }
  const has = (test: (one: Schema) => boolean): boolean =>
    all.size > MAX_SCHEMAS || [...all].some(test);
  const found = {
    hasCodec: has(({ def }) => def?.reverseTransform !== undefined),
    hasFallback: has(({ def }) => def?.type === "catch"),
    mayTransform:
      all.size === 0 || has(({ def }) => def?.type === "pipe" || def?.type === "transform"),
  };
  features.set(schema, found);
  return found;
}

/** Whether the schema has a fallback for the whole value, rather than for a part of it. */
export function hasOwnFallback(schema: Schema): boolean {
  const def = definitionOf(schema);
  if ("catchValue" in def || "fallback" in def) return true;
  const inner = [def.innerType, def.wrapped, def.schema, def.in, def.out, ...branchesOf(schema)];
  return inner.filter(isStandardSchema).some(hasOwnFallback);
}

/** Whether the schema returns such a fallback for `value`. It may throw if it refuses the value. */
export function usesOwnFallback(schema: Schema | undefined, value: unknown): boolean {
  if (schema === undefined || !hasOwnFallback(schema)) return false;
  const def = definitionOf(schema);
  // A program's transform may change its argument, so each validation gets a copy.
  const read = (one: Schema): unknown => conform(one, copyOf(value));
  const accepts = (one: Schema): boolean => attempt(() => [read(one)]) !== undefined;
  if (value === null && (def.type === "nullable" || def.type === "nullish")) return false;
  if ("catchValue" in def && def.innerType && !accepts(def.innerType)) return true;
  if ("fallback" in def) {
    // Valibot does not expose the schema without its fallback, so replace the fallback by a marker
    // and see whether that is returned.
    const marker = Symbol();
    const marked: Definition = { ...def, fallback: marker };
    if (marked["~run"]?.({ value: copyOf(value) }, {}).value === marker) return true;
  }
  if (def.in && def.out && usesOwnFallback(def.out, read(def.in))) return true;
  const inner = [def.innerType, def.wrapped, def.schema, def.in, def.pipe?.[0]] as unknown[];
  return usesOwnFallback(inner.find(isStandardSchema) ?? branchesOf(schema).find(accepts), value);
}

function copyOf(value: unknown): unknown {
  return attempt(() => toJsonData(value)) ?? value;
}

/** Whether this is the schema that an object of zod 3 has for all fields that it does not declare. */
export function isPlaceholder(field: Schema): boolean {
  return definitionOf(field).typeName === "ZodNever";
}

/** A zod schema without its defaults and fallbacks. */
export function unwrapped(schema: Schema): StandardSchema {
  const { innerType } = definitionOf(schema);
  return innerType ? unwrapped(innerType) : schema;
}

/**
 * Converts an output back to the schema's input. It returns undefined if the schema has no codec,
 * has a one-way transform, or comes from zod/mini.
 */
export function reverse(schema: Schema, output: unknown): unknown {
  return featuresOf(schema).hasCodec ? attempt(() => schema.encode?.(output)) : undefined;
}

/**
 * Returns the side of a pipe that declares its fields: the input of a codec, or the output of
 * `z.preprocess`.
 */
export function sideWithFields(container: Schema): Schema | undefined {
  const def = definitionOf(container);
  return def.reverseTransform ? def.in : def.out;
}

/** Looks through wrappers and transforms, but not through codecs, for the schema that has the fields. */
export function containerOf(schema: Schema, value?: unknown): Schema {
  const def = definitionOf(schema);
  if (def.reverseTransform !== undefined) return schema;
  if (def.out && def.in?.def?.type === "transform") {
    // This is `z.preprocess`, whose function should see the value as it was given. Its fields are
    // visited only if they have codecs or fallbacks.
    const { hasCodec, hasFallback } = featuresOf(def.out);
    return hasCodec || hasFallback ? containerOf(def.out, value) : schema;
  }
  const inner = def.innerType ?? def.wrapped ?? def.schema ?? def.in ?? def.getter?.(value);
  return inner ? containerOf(inner, value) : schema;
}

export function branchesOf(schema: Schema): Schema[] {
  const { type, options = [] } = definitionOf(schema);
  return type === "intersect" ? [] : options.filter(isStandardSchema);
}

export function partOf(schema: Schema, name: string, isItem: boolean): Schema | undefined {
  if (isFrom("arktype", schema)) return arkTypePartOf(schema, isItem ? "0" : name);
  const def = definitionOf(schema);
  const sides = def.type === "intersect" ? def.options : def.left && [def.left, def.right];
  if (sides)
    return sides.map((side) => side && partOf(containerOf(side), name, isItem)).find(Boolean);
  const candidates: unknown[] = isItem
    ? [def.items?.[Number(name)], def.element, def.item, def.rest, def.type]
    : [(def.entries ?? schema.shape)?.[name], def.catchall, def.rest, def.valueType, def.value];
  return candidates.find(isStandardSchema);
}

/** The schema of an ArkType field. It is cached, because ArkType is slow to build it each time. */
function arkTypePartOf(schema: Schema, name: string): Schema | undefined {
  const known = arkTypeParts.get(schema) ?? new Map<string, Schema | undefined>();
  if (known.has(name)) return known.get(name);
  const part = attempt(() => schema.exclude?.("null | undefined").get?.(name));
  if (known.size < MAX_SCHEMAS) arkTypeParts.set(schema, known.set(name, part));
  return part;
}

/**
 * The schema of the field at `steps`, if only plain objects and arrays of zod or Valibot lead to it.
 * It checks a single value, whereas the whole schema would run the default functions of other fields.
 */
export function fieldSchema(
  schema: Schema | undefined,
  steps: readonly string[],
): StandardSchema | undefined {
  if (schema === undefined || !(isFrom("zod", schema) || isFrom("valibot", schema)))
    return undefined;
  let node: unknown = schema;
  for (const step of steps) {
    const { shape, entries, element, item, def, pipe } = Object(node) as Schema & Definition;
    // A pipe or check on the enclosing object or array may change the field again.
    if (Array.isArray(pipe) || (def?.checks?.length ?? 0) > 0) return undefined;
    node = step === "[]" ? (element ?? item) : (shape ?? entries)?.[step];
  }
  return isStandardSchema(node) ? node : undefined;
}

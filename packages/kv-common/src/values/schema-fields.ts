/**
 * Pairs the fields of a value with their own schemas. Standard Schema does not describe fields, so
 * this reads the definitions of zod, Valibot and ArkType. Any other schema counts as a single field.
 *
 * A *codec* here is a two-way transform of zod, such as between milliseconds and a `Date`. A
 * *fallback* is what a schema returns in place of an invalid value, as zod's `catch` does.
 */
import type { JsonPath } from "./json-path.js";
import { isStandardSchema, type StandardSchema } from "./standard-schema.js";
import { attempt, hasParts, mapParts } from "./value-parts.js";

type Link = "innerType" | "wrapped" | "schema" | "in" | "out" | "left" | "right";
type Content = "element" | "item" | "rest" | "catchall" | "valueType" | "value";

interface Definition extends Partial<Record<Link | Content, Schema>> {
  readonly type?: unknown;
  readonly entries?: Readonly<Record<string, Schema>>;
  readonly items?: readonly Schema[];
  readonly options?: readonly Schema[];
  readonly reverseTransform?: unknown;
  getter?(value?: unknown): Schema;
}

interface Schema extends StandardSchema {
  readonly def?: Definition;
  readonly _def?: Definition;
  readonly shape?: Readonly<Record<string, Schema>>;
  get?(name: string): Schema;
  exclude?(type: string): Schema;
}

interface Features {
  readonly hasCodec: boolean;
  readonly hasFallback: boolean;
  /** Whether the schema may have a transform. Only zod 4 is inspected, so any other schema may. */
  readonly mayTransform: boolean;
}

type Path = readonly string[];
/** Gives the replacement of a field's value. `field` is its schema, if one describes it. */
type FieldMap = (field: StandardSchema | undefined, value: unknown, path: Path) => unknown;

/**
 * The most nested schemas that are inspected, since a recursive schema may create parts without
 * end. A schema with more counts as having all features.
 */
const MAX_SCHEMAS = 2000;
const features = new WeakMap<Schema, Features>();
const arkTypeParts = new WeakMap<Schema, Map<string, Schema | undefined>>();

/** The schema's output, or `undefined` if it refuses the value. */
export function outputOf(schema: StandardSchema, value: unknown): unknown {
  const verdict = attempt(() => schema["~standard"].validate(value));
  if (verdict === undefined) return undefined;
  if (!("then" in verdict)) return verdict.issues ? undefined : verdict.value;
  verdict.catch(() => undefined);
  return undefined;
}

/** What a schema of zod 4 contains at any depth. */
export function featuresOf(schema: Schema): Features {
  const known = features.get(schema);
  if (known !== undefined) return known;
  const all = new Set(schema["~standard"].vendor === "zod" && schema.def ? [schema] : []);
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

/** A zod schema without its defaults and fallbacks. */
export function unwrapped(schema: Schema): StandardSchema {
  const { innerType } = definitionOf(schema);
  return innerType ? unwrapped(innerType) : schema;
}

/** Replaces the innermost fields of `value` in a copy. If none changes, it returns `value` itself. */
export function mapFields(
  schema: Schema | undefined,
  value: unknown,
  map: FieldMap,
  path: Path = [],
): unknown {
  if (schema === undefined || !hasParts(value)) return map(schema, value, path);
  const container = containerOf(schema, value);
  const branches = branchesOf(container);
  if (branches.length > 0)
    return mapUnion(branches, value, (branch) => mapFields(branch, value, map, path));
  const fieldAt = (name: string): Schema | undefined =>
    partOf(container, name, Array.isArray(value));
  if (!Object.keys(value).some(fieldAt)) return map(schema, value, path);
  return mapParts(value, (part, name) => mapFields(fieldAt(name), part, map, [...path, name]));
}

/** The schemas of the field at `steps`, where `[]` stands for an array's items. A union may have several. */
export function schemasAt(schema: Schema | undefined, steps: Path): StandardSchema[] {
  if (schema === undefined) return [];
  const [step, ...rest] = steps;
  if (step === undefined) return [schema];
  const container = containerOf(schema);
  const others = [...branchesOf(container), sideWithFields(container)];
  const own = schemasAt(partOf(container, step, step === "[]"), rest);
  return own.concat(others.flatMap((other) => schemasAt(other, steps)));
}

/** Whether the schema declares the field at `path` of `value`. In a union, the branch that reads it counts. */
export function declaresField(schema: Schema | undefined, value: unknown, path: JsonPath): boolean {
  const [step, ...rest] = path;
  if (schema === undefined || step === undefined) return schema !== undefined;
  const container = containerOf(schema, value);
  const inner =
    branchesOf(container).find((branch) => outputOf(branch, value)) ?? sideWithFields(container);
  if (inner !== undefined) return declaresField(inner, value, path);
  const part = partOf(container, String(step), typeof step === "number");
  return declaresField(part, Object(value)[step], rest);
}

/** The fields of a codec are those of its input, and the fields of `z.preprocess` those of its output. */
function sideWithFields(container: Schema): Schema | undefined {
  const def = definitionOf(container);
  return def.reverseTransform ? def.in : def.out;
}

/** Those schemas of the field at `steps` that have a codec. */
export function codecsAt(schema: Schema | undefined, steps: Path): StandardSchema[] {
  if (schema === undefined || !featuresOf(schema).hasCodec) return [];
  return schemasAt(schema, steps).filter((field) => featuresOf(field).hasCodec);
}

/**
 * Maps `value` under each branch of a union, and takes the first result that its branch accepts.
 */
function mapUnion(branches: Schema[], value: unknown, map: (branch: Schema) => unknown): unknown {
  const results = branches.map((branch) => attempt(() => map(branch)));
  if (results.every((result) => result === value)) return value;
  const at = branches.findIndex((branch, at) => outputOf(branch, results[at] ?? value));
  const branch = branches[at];
  // If mapping that branch has failed, repeating it throws the error.
  return branch === undefined ? value : (results[at] ?? map(branch));
}

function definitionOf(schema: Schema): Definition {
  const { vendor } = schema["~standard"];
  if (vendor === "valibot") return schema as Definition;
  return vendor === "zod" ? (schema.def ?? schema._def ?? {}) : {};
}

/** Looks through wrappers and transforms, but not through codecs, for the schema that has the fields. */
function containerOf(schema: Schema, value?: unknown): Schema {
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

function branchesOf(schema: Schema): Schema[] {
  const { type, options = [] } = definitionOf(schema);
  return type === "intersect" ? [] : options.filter(isStandardSchema);
}

function partOf(schema: Schema, name: string, isItem: boolean): Schema | undefined {
  if (schema["~standard"].vendor === "arktype") return arkTypePartOf(schema, isItem ? "0" : name);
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

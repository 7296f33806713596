/** Pairs the fields of a value with their own schemas, as far as `libraries/structure.ts` finds them. */

import type { JsonPath } from "./json-path.js";
import {
  branchesOf,
  containerOf,
  featuresOf,
  hasOwnFallback,
  isPlaceholder,
  partOf,
  sideWithFields,
  usesOwnFallback,
} from "./libraries/structure.js";
import type { StandardSchema } from "./standard-schema.js";
import { attempt, hasParts, mapParts } from "./value-parts.js";

type Path = readonly string[];
/** Gives the replacement of a field's value. `field` is its schema, if one describes it. */
type FieldMap = (field: StandardSchema | undefined, value: unknown, path: Path) => unknown;

/** The schema's output, or `undefined` if it refuses the value. */
export function outputOf(schema: StandardSchema, value: unknown): unknown {
  const verdict = attempt(() => schema["~standard"].validate(value));
  if (verdict === undefined) return undefined;
  if (!("then" in verdict)) return verdict.issues ? undefined : verdict.value;
  verdict.catch(() => undefined);
  return undefined;
}

/** Replaces the innermost fields of `value` in a copy. If none changes, it returns `value` itself. */
export function mapFields(
  schema: StandardSchema | undefined,
  value: unknown,
  map: FieldMap,
  path: Path = [],
): unknown {
  if (schema === undefined || !hasParts(value)) return map(schema, value, path);
  const container = containerOf(schema, value);
  const branches = branchesOf(container);
  if (branches.length > 0)
    return mapUnion(branches, value, (branch) => mapFields(branch, value, map, path));
  const fieldAt = (name: string): StandardSchema | undefined =>
    partOf(container, name, Array.isArray(value));
  if (!Object.keys(value).some(fieldAt)) return map(schema, value, path);
  return mapParts(value, (part, name) => mapFields(fieldAt(name), part, map, [...path, name]));
}

/** The schemas of the field at `steps`, where `[]` stands for an array's items. A union may have several. */
export function schemasAt(schema: StandardSchema | undefined, steps: Path): StandardSchema[] {
  if (schema === undefined) return [];
  const [step, ...rest] = steps;
  if (step === undefined) return [schema];
  const container = containerOf(schema);
  const others = [...branchesOf(container), sideWithFields(container)];
  const own = schemasAt(partOf(container, step, step === "[]"), rest);
  return own.concat(others.flatMap((other) => schemasAt(other, steps)));
}

/** Whether the schema declares the field at `path` of `value`. In a union, the branch that reads it counts. */
export function declaresField(
  schema: StandardSchema | undefined,
  value: unknown,
  path: JsonPath,
): boolean {
  const [step, ...rest] = path;
  if (schema === undefined || isPlaceholder(schema)) return false;
  if (step === undefined) return true;
  const container = containerOf(schema, value);
  const inner =
    branchesOf(container).find((branch) => outputOf(branch, value)) ?? sideWithFields(container);
  if (inner !== undefined) return declaresField(inner, value, path);
  const part = partOf(container, String(step), typeof step === "number");
  return declaresField(part, Object(value)[step], rest);
}

/** Whether the field at `path`, or an object or array around it, has a fallback. */
export function hasFallbackAt(schema: StandardSchema, path: JsonPath): boolean {
  const steps = path.map((step) => (typeof step === "number" ? "[]" : step));
  if (schemasAt(schema, steps).some(hasOwnFallback)) return true;
  return path.length > 0 && hasFallbackAt(schema, path.slice(0, -1));
}

/**
 * Whether a fallback replaces the field at `path` of `value`, or an object or array around it. An
 * index in the path stands for all items.
 */
export function usesFallbackAt(
  schema: StandardSchema | undefined,
  value: unknown,
  path: JsonPath,
): boolean {
  if (schema === undefined || value === undefined) return false;
  if (usesOwnFallback(schema, value)) return true;
  const [step, ...rest] = path;
  if (step === undefined || !hasParts(value)) return false;
  const container = containerOf(schema, value);
  const inner =
    branchesOf(container).find((branch) => outputOf(branch, value)) ?? sideWithFields(container);
  if (inner !== undefined) return usesFallbackAt(inner, value, path);
  const isItem = typeof step === "number";
  return (isItem ? Object.keys(value) : [step]).some((name) =>
    usesFallbackAt(partOf(container, name, isItem), Object(value)[name], rest),
  );
}

/** Those schemas of the field at `steps` that have a codec. */
export function codecsAt(schema: StandardSchema | undefined, steps: Path): StandardSchema[] {
  if (schema === undefined || !featuresOf(schema).hasCodec) return [];
  return schemasAt(schema, steps).filter((field) => featuresOf(field).hasCodec);
}

/**
 * Maps `value` under each branch of a union, and takes the first result that its branch accepts.
 */
function mapUnion(
  branches: StandardSchema[],
  value: unknown,
  map: (branch: StandardSchema) => unknown,
): unknown {
  const results = branches.map((branch) => attempt(() => map(branch)));
  if (results.every((result) => result === value)) return value;
  const at = branches.findIndex((branch, at) => outputOf(branch, results[at] ?? value));
  const branch = branches[at];
  // If mapping that branch has failed, repeating it throws the error.
  return branch === undefined ? value : (results[at] ?? map(branch));
}

/**
 * Merges a schema's output into the stored record from which it came, for `upgrade.ts`. The result
 * keeps the fields that the schema hides, which may belong to another program.
 */
import {
  computationsAt,
  declaresField,
  isSameJson,
  type JsonPath,
  type StandardSchema,
} from "@titan/kv-common";
import { hasFields, toFieldPath } from "../../format/path-steps.js";
import { show } from "../../model/errors.js";
import { isBehindFallback } from "./added-values.js";
import type { ComputedFields } from "./computed-fields.js";

type Fields = Record<string, unknown>;

export interface MergeRules {
  readonly schema: StandardSchema | undefined;
  readonly computed: ComputedFields;
  /** The paths, such as `items[].sku`, at which the output replaces the stored value. */
  readonly converted: readonly string[];
  /** Whether a value that the output has at `path` is added, if the record lacks it. */
  adds(path: JsonPath): boolean;
  /** Only a migration stores a fallback in place of an indexed value. */
  readonly isMigrated: boolean;
}

interface Merge extends MergeRules {
  readonly record: unknown;
}

/** @throws TypeError if hidden fields would be lost */
export function mergeOutput(record: unknown, output: unknown, rules: MergeRules): unknown {
  return mergePart({ ...rules, record }, record, output, []);
}

/** `stored` and `output` are undefined where a field is missing. */
function mergePart(merge: Merge, stored: unknown, output: unknown, path: JsonPath): unknown {
  if (isSameJson(stored, output)) return stored;
  if (hasFields(stored) && hasFields(output)) return mergeFields(merge, stored, output, path);
  const areArrays = Array.isArray(stored) && Array.isArray(output);
  if (areArrays && keepsPlaces(merge, stored, output, path))
    return stored.map((item, at) => mergePart(merge, item, output[at], [...path, at]));
  if (!takesOutput(merge, stored, output, path)) return stored;
  const lost = areArrays ? lostField(stored, output, toFieldPath(path)) : undefined;
  if (lost === undefined) return output;
  throw new TypeError(
    `${show(lost)} would be lost, because the schema rearranges an indexed array; return its items as the schema gives them`,
  );
}

function mergeFields(merge: Merge, stored: Fields, output: Fields, path: JsonPath): Fields {
  const own = (object: Fields, name: string): unknown =>
    Object.hasOwn(object, name) ? object[name] : undefined;
  const fields = Object.keys({ ...stored, ...output }).map((name) => {
    return [name, mergePart(merge, own(stored, name), own(output, name), [...path, name])] as const;
  });
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
}

function takesOutput(merge: Merge, stored: unknown, output: unknown, path: JsonPath): boolean {
  const { schema, record } = merge;
  const isConverted = converts(merge, path);
  if (output === undefined) {
    // An indexed field that the schema merely hides stays.
    const isOwn = (): boolean =>
      merge.computed.derives(toFieldPath(path)) || declaresField(schema, record, path);
    if (!isConverted || !isOwn()) return false;
  } else if (!isConverted && !((stored ?? null) === null && merge.adds(path))) return false;
  return (isConverted && merge.isMigrated) || !isBehindFallback(schema, record, path);
}

function converts({ converted }: Merge, path: JsonPath): boolean {
  return converted.includes(toFieldPath(path).replace(/(\[\])+$/, ""));
}

/** Whether each item of the output is known to come from the stored item in the same place. */
function keepsPlaces(merge: Merge, stored: unknown[], output: unknown[], path: JsonPath): boolean {
  if (stored.length !== output.length) return false;
  const steps = path.map((step) => (typeof step === "number" ? "[]" : step));
  const kinds = merge.schema && computationsAt(merge.schema, steps);
  if (kinds?.every((kind) => kind === "default") === true) return true;
  // A transform may have sorted the items. One whose indexed values differ is known by its others.
  const isRelated = (item: unknown, other: unknown): boolean =>
    agree(item, other, [...path, 0], (at) => converts(merge, at));
  return stored.every(
    (item, at) =>
      agree(item, output[at], [], () => false) ||
      output.every((other, place) => isRelated(item, other) === (place === at)),
  );
}

/** Whether two values are the same wherever both have a field, except for the values at ignored paths. */
function agree(
  a: unknown,
  b: unknown,
  path: JsonPath,
  isIgnored: (path: JsonPath) => boolean,
): boolean {
  const agreeAt = (step: string | number): boolean =>
    agree(Object(a)[step], Object(b)[step], [...path, step], isIgnored);
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((_, at) => agreeAt(at));
  if (!hasFields(a) || !hasFields(b)) return isSameJson(a, b) || isIgnored(path);
  return Object.keys(a).every((name) => !Object.hasOwn(b, name) || agreeAt(name));
}

function lostField(stored: unknown, output: unknown, path: string): string | undefined {
  const kept = new Set(fieldsIn(output, path));
  return fieldsIn(stored, path).find((field) => !kept.has(field));
}

/** The paths of all fields within a value. */
function fieldsIn(value: unknown, path: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsIn(item, `${path}[]`));
  return Object.entries(hasFields(value) ? value : {}).flatMap(([name, part]) => [
    `${path}.${name}`,
    ...fieldsIn(part, `${path}.${name}`),
  ]);
}

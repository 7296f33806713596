/**
 * Decides whether a query can run before a new default has been stored in the records. For example,
 * if a field gets the default "free", a query for "pro" has the same result before and after that
 * default is stored.
 */
import { hasConstantDefault } from "../../format/constant-defaults.js";
import { pathsAlong, stepsOf } from "../../format/defaults.js";
import type { Field } from "../../format/field-paths.js";
import { NULL_PART } from "../../format/key-values.js";
import type { IndexLayout } from "../../format/layout.js";
import { toJsonData } from "../codec/json-data.js";
import type { Context } from "../context/context.js";
import { isInRange, type QueryPlan } from "./query-plan.js";

/** Whether storing the default at `path` would neither add an entry to the range nor remove one. */
export function excludesDefault(
  { codec: { schema } }: Context,
  index: IndexLayout,
  plan: QueryPlan,
  path: string,
): boolean {
  const isOutside = (value: unknown): boolean => {
    const record = toJsonData(recordWith(path, value));
    return index.fields.some(
      (field, at) =>
        pathsAlong(index.stored.fields.slice(at, at + 1)).includes(path) &&
        !changedParts(field, record).some((part) => mayMatch(plan, field, at, part)),
    );
  };
  return schema !== undefined && hasConstantDefault(schema, path, isOutside);
}

function recordWith(path: string, value: unknown): unknown {
  return stepsOf(path).reduceRight(
    (inner, step) => (step === "[]" ? [inner] : { [step]: inner }),
    value,
  );
}

/**
 * Returns the encoded values that a field has in index keys, both with the default and without it.
 */
function changedParts(field: Field, record: unknown): string[] {
  const before = field.includesMissing ? [NULL_PART] : [];
  if (field.isArray) return [...before, ...field.partsIn(record)];
  const value = field.valueIn(record);
  return value === undefined ? before : [...before, field.partOf(value)];
}

/** Whether an entry can match if its field at position `at` is `part`. */
function mayMatch(plan: QueryPlan, field: Field, at: number, part: string): boolean {
  if (at < plan.values.length) return field.lookupOf(plan.values[at]) === part;
  return at > plan.values.length || isInRange(plan, plan.base + part);
}

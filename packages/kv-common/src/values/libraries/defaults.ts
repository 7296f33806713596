/**
 * Reads from a schema of zod 4 or Valibot whether it fills in a missing field. Both libraries
 * publish the structure of their schemas, so no record has to be parsed. That avoids calling
 * default functions, which may have side effects such as advancing a counter.
 */

import { schemasAt } from "../schema-fields.js";
import { conform, isStandardSchema } from "../standard-schema.js";
import { attempt } from "../value-parts.js";
import {
  type ArkNode,
  type Definition,
  definitionOf,
  isFrom,
  isZod4,
  type Schema,
} from "./definitions.js";
import { featuresOf, fieldSchema } from "./structure.js";

/**
 * Whether the schema fills in a field. It is `undefined` if the structure does not tell, as when a
 * transform of the enclosing object could add the field.
 */
type Answer = boolean | undefined;

/** The types of Valibot's schemas for JSON values that have no fields. */
const VALIBOT_SCALARS: readonly unknown[] = [
  "string",
  "number",
  "boolean",
  "null",
  "undefined",
  "literal",
  "picklist",
  "enum",
];

export function hasKnownStructure(schema: Schema): boolean {
  return isZod4(schema) || isFrom("valibot", schema);
}

/** Whether the schema has checks on the whole record, such as `refine`, which could change it. */
export function hasRecordChecks(schema: Schema): boolean {
  return isZod4(schema) && (schema.def?.checks?.length ?? 0) > 0;
}

/**
 * Whether a schema for which `hasKnownStructure` holds fills in a missing value at `steps`, where
 * `[]` stands for an array's items.
 */
export function declaresDefault(schema: Schema, steps: readonly string[]): Answer {
  return isZod4(schema) ? inZod(schema, steps) : inValibot(schema, steps);
}

/**
 * Whether some branch of a schema of ArkType or zod 3 declares a default at `steps`. Such a schema
 * may fill in further fields, so false rules nothing out. It calls a default function of zod 3.
 */
export function showsDefault(schema: Schema, steps: readonly string[]): boolean {
  if (isFrom("arktype", schema)) return inArkType(Object(schema).json, steps);
  return isFrom("zod", schema) && schemasAt(schema, steps).some(fillsMissingValue);
}

/** @param node a part of an ArkType schema's `json`. A union is an array, and a pipe has `morphs`. */
function inArkType(node: unknown, steps: readonly string[]): boolean {
  const [step, ...rest] = steps;
  if (step === undefined) return false;
  if (Array.isArray(node)) return node.some((one) => inArkType(one, steps));
  const { morphs, sequence, required = [], optional = [], index = [] }: ArkNode = Object(node);
  if (morphs !== undefined) return inArkType(morphs, steps);
  if (step === "[]") return inArkType(sequence, rest);
  const fields = [...required, ...optional].filter(({ key }) => key === step);
  return [...fields, ...index].some((field) =>
    rest.length === 0 ? (field.default ?? null) !== null : inArkType(field.value, rest),
  );
}

/** Whether no transform or fallback applies to the object at `steps`, or to anything around it. */
export function isUntransformed(schema: Schema, steps: readonly string[]): boolean {
  // This asks about a field that no object declares. Only a transform or fallback could fill it in.
  return hasKnownStructure(schema) && declaresDefault(schema, [...steps, "#undeclared"]) === false;
}

/** Whether the result for a missing value at `steps` depends only on the field's own schema. */
function isIndependent(schema: Schema, steps: readonly string[]): boolean {
  if (fieldSchema(schema, steps) !== undefined) return true;
  if (isZod4(schema) && hasOverwrite(schema)) return false;
  const lastName = steps.findLastIndex((step) => step !== "[]");
  return isUntransformed(schema, steps.slice(0, lastName));
}

/**
 * Functions that read the default at `steps`, one for each branch of a union. They run no other
 * field's default. There are none if the structure shows that the default may not be a constant.
 */
export function defaultReaders(schema: Schema, steps: readonly string[]): (() => unknown)[] {
  // In ArkType, a default belongs to the object around the field.
  if (isFrom("arktype", schema)) {
    const name = steps.at(-1) as string;
    return schemasAt(schema, steps.slice(0, -1)).map((parent: Schema) => {
      const alone = parent.pick?.(name) as Schema;
      return () => Object(conform(alone, {}))[name];
    });
  }
  if (!isIndependent(schema, steps)) return [];
  const fields = schemasAt(schema, steps);
  // Skip a field with a codec, since an index does not hold the codec's output. Also skip a Valibot
  // default that is a function, since it may not be a constant.
  const isUnsuitable = (field: Schema): boolean =>
    featuresOf(field).hasCodec || typeof definitionOf(field).default === "function";
  return fields.some(isUnsuitable) ? [] : fields.map((field) => () => readMissing(field));
}

/** Combines the answers for the branches of a union, or the sides of an intersection. */
function anyOf(answers: readonly Answer[]): Answer {
  return answers.includes(true) || (answers.includes(undefined) ? undefined : false);
}

function inZod(schema: Schema | undefined, steps: readonly string[]): Answer {
  if (schema?.def === undefined) return false;
  const { def } = schema;
  const [step, ...rest] = steps;
  if (step === undefined) return hasZodDefault(schema) || fillsMissingValue(schema);
  const inAny = (parts: readonly (Schema | undefined)[]): Answer =>
    anyOf(parts.map((part) => inNestedZod(part, steps)));
  switch (def.type) {
    case "object":
      return inNestedZod(def.shape?.[step] ?? def.catchall, rest);
    case "array":
    case "record":
      return inNestedZod(def.element ?? def.valueType, rest);
    case "union":
      return inAny(def.options ?? []);
    case "intersection":
      return inAny([def.left, def.right]);
    case "pipe":
      return inAny([def.in, def.out]) || undefined;
    case "lazy":
      return inNestedZod(def.getter?.(), steps);
    case "catch":
      return inZod(def.innerType, steps) || undefined;
    case "transform":
    case "tuple":
      return undefined;
    default:
      return inNestedZod(def.innerType, steps);
  }
}

/** As `inZod`, for a nested schema. Its `overwrite` may add any field, as a transform may. */
function inNestedZod(schema: Schema | undefined, steps: readonly string[]): Answer {
  const answer = inZod(schema, steps);
  return steps.length > 0 && hasOverwrite(schema) ? answer || undefined : answer;
}

function hasOverwrite(schema: Schema | undefined): boolean {
  return schema?.def?.checks?.some(({ _zod }) => _zod.def.check === "overwrite") === true;
}

/**
 * Whether the field certainly has a default that an index would hold. The default of a nullable
 * field may be `null`, so the result is false for it, and the caller runs the field's schema
 * instead.
 */
function hasZodDefault({ def = {} }: Schema): boolean {
  const inner = def.innerType ?? def.in;
  if (inner === undefined) return false;
  return def.type === "default" || def.type === "prefault"
    ? !mayBeMissing(inner)
    : hasZodDefault(inner);
}

function mayBeMissing({ def = {} }: Schema): boolean {
  if (def.type === "union") return def.options?.some(mayBeMissing) === true;
  if (["nullable", "null", "any", "unknown"].includes(def.type as string)) return true;
  return def.innerType !== undefined && mayBeMissing(def.innerType);
}

function inValibot(schema: (Schema & Definition) | undefined, steps: readonly string[]): Answer {
  if (schema === undefined) return false;
  const [step, ...rest] = steps;
  if (step === undefined) {
    const isConstant = typeof schema.default !== "function";
    return isConstant ? fillsMissingValue(schema) : schema.type !== "nullable";
  }
  const later: readonly unknown[] = schema.pipe?.slice(1) ?? [];
  if (later.filter(isStandardSchema).some((one) => inValibot(one, steps))) return true;
  const answer = inValibotParts(schema, step, rest);
  const mayChangeIt =
    schema.fallback !== undefined ||
    schema.pipe?.slice(1).some(({ kind }) => kind === "transformation" || kind === "schema");
  return mayChangeIt ? answer || undefined : answer;
}

/** As `inValibot`, without the schema's own fallback and pipe. */
function inValibotParts(def: Definition, step: string, rest: readonly string[]): Answer {
  const inWhole = (inner: Schema | undefined): Answer => inValibot(inner, [step, ...rest]);
  if (def.wrapped !== undefined) return inWhole(def.wrapped);
  switch (def.type) {
    case "union":
    case "variant":
    case "intersect":
      return anyOf(def.options?.map(inWhole) ?? []);
    case "lazy":
      // A getter with a parameter chooses the schema by the value.
      return def.getter?.length === 0 ? inWhole(def.getter()) : undefined;
    default: {
      const part = step === "[]" ? def.item : def.entries?.[step];
      if (part !== undefined || def.entries !== undefined) return inValibot(part, rest);
      if (def.type === "record" && rest.length > 0) return inValibot(def.value, rest) || undefined;
      return VALIBOT_SCALARS.includes(def.type) ? false : undefined;
    }
  }
}

/** What a field's schema gives for a missing value. It throws if the field is required. */
function readMissing(field: Schema): unknown {
  // Valibot's `exactOptional` refuses `undefined`. The object around it passes the default instead.
  const { type, default: given } = definitionOf(field);
  return conform(field, type === "exact_optional" ? given : undefined);
}

function fillsMissingValue(field: Schema): boolean {
  return (attempt(() => readMissing(field)) ?? null) !== null;
}

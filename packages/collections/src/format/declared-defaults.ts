/**
 * Reads from a schema of zod 4 or Valibot whether it fills in a missing field. Both libraries
 * publish the structure of their schemas, so no record has to be parsed. That avoids calling
 * default functions, which may have side effects such as advancing a counter.
 */
import { conform, type StandardSchema } from "@titan/kv-common";
import { stepsOf } from "./defaults.js";

/**
 * Whether the schema fills in a field. It is `undefined` if the structure does not tell, as when a
 * transform of the enclosing object could add the field.
 */
type Answer = boolean | undefined;

interface ZodSchema extends StandardSchema {
  readonly def: {
    readonly type: string;
    readonly checks?: readonly ZodCheck[];
    readonly shape: Record<string, ZodSchema>;
    readonly options: readonly ZodSchema[];
    readonly getter: () => ZodSchema;
  } & Partial<Record<ZodPart, ZodSchema>>;
}
type ZodPart = "innerType" | "element" | "valueType" | "catchall" | "in" | "out" | "left" | "right";

interface ZodCheck {
  readonly _zod: { readonly def: { readonly check: string } };
}

interface ValibotSchema extends StandardSchema {
  readonly type: string;
  readonly entries?: Record<string, ValibotSchema>;
  readonly item?: ValibotSchema;
  readonly wrapped?: ValibotSchema;
  readonly default?: unknown;
  readonly fallback?: unknown;
  readonly pipe?: readonly { readonly kind: string }[];
}

export function hasKnownStructure(schema: StandardSchema): boolean {
  return isZod(schema) || schema["~standard"].vendor === "valibot";
}

/** Whether the schema has checks on the whole record, such as `refine`, which could change it. */
export function hasRecordChecks(schema: StandardSchema): boolean {
  return isZod(schema) && (schema.def.checks?.length ?? 0) > 0;
}

/** Whether a schema for which `hasKnownStructure` holds fills in a missing value at `path`. */
export function declaresDefault(schema: StandardSchema, path: string): Answer {
  return isZod(schema) ? inZod(schema, stepsOf(path)) : inValibot(schema as never, stepsOf(path));
}

/** Whether no transform or fallback applies to the array at `path`, its items, or an object around it. */
export function hasPlainItems(schema: StandardSchema, path: string): boolean {
  // This asks about a field that no item declares. Only a transform or fallback could fill it in.
  return hasKnownStructure(schema) && declaresDefault(schema, `${path}[].#undeclared`) === false;
}

/** Whether nothing but the field's own schema decides what a missing value at `path` becomes. */
export function isIndependent(schema: StandardSchema, path: string): boolean {
  if (!hasKnownStructure(schema) || (isZod(schema) && hasOverwrite(schema))) return false;
  return declaresDefault(schema, path.replace(/[^.]+$/, "#undeclared")) === false;
}

function isZod(schema: StandardSchema): schema is ZodSchema {
  return schema["~standard"].vendor === "zod" && "def" in schema;
}

function inZod(schema: ZodSchema | undefined, steps: readonly string[]): Answer {
  if (schema?.def === undefined) return false;
  const { def } = schema;
  const [step, ...rest] = steps;
  if (step === undefined) return hasZodDefault(schema) || fillsMissingValue(schema);
  const inAny = (parts: readonly (ZodSchema | undefined)[]): Answer => {
    const answers = parts.map((part) => inNestedZod(part, steps));
    return answers.includes(true) || (answers.includes(undefined) ? undefined : false);
  };
  switch (def.type) {
    case "object":
      return inNestedZod(def.shape[step] ?? def.catchall, rest);
    case "array":
    case "record":
      return inNestedZod(def.element ?? def.valueType, rest);
    case "union":
      return inAny(def.options);
    case "intersection":
      return inAny([def.left, def.right]);
    case "pipe":
      return inAny([def.in, def.out]) || undefined;
    case "lazy":
      return inNestedZod(def.getter(), steps);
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
function inNestedZod(schema: ZodSchema | undefined, steps: readonly string[]): Answer {
  const answer = inZod(schema, steps);
  return steps.length > 0 && hasOverwrite(schema) ? answer || undefined : answer;
}

function hasOverwrite(schema: ZodSchema | undefined): boolean {
  return schema?.def?.checks?.some(({ _zod }) => _zod.def.check === "overwrite") === true;
}

/**
 * Whether the field certainly has a default that an index would hold. The default of a nullable
 * field may be `null`, so the result is false for it, and the caller runs the field's schema
 * instead.
 */
function hasZodDefault({ def }: ZodSchema): boolean {
  const inner = def.innerType ?? def.in;
  if (inner === undefined) return false;
  return def.type === "default" || def.type === "prefault"
    ? !mayBeMissing(inner)
    : hasZodDefault(inner);
}

function mayBeMissing({ def }: ZodSchema): boolean {
  if (def.type === "union") return def.options.some(mayBeMissing);
  if (["nullable", "null", "any", "unknown"].includes(def.type)) return true;
  return def.innerType !== undefined && mayBeMissing(def.innerType);
}

function inValibot(schema: ValibotSchema | undefined, steps: readonly string[]): Answer {
  if (schema === undefined) return false;
  const [step, ...rest] = steps;
  if (step === undefined) {
    const isConstant = typeof schema.default !== "function";
    return isConstant ? fillsMissingValue(schema) : schema.type !== "nullable";
  }
  const part = step === "[]" ? schema.item : schema.entries?.[step];
  let answer: Answer;
  if (schema.wrapped !== undefined) answer = inValibot(schema.wrapped, steps);
  else if (part !== undefined || schema.entries !== undefined) answer = inValibot(part, rest);
  const mayChangeIt =
    schema.fallback !== undefined ||
    schema.pipe?.slice(1).some(({ kind }) => kind === "transformation" || kind === "schema");
  return mayChangeIt ? answer || undefined : answer;
}

/** What a field's schema gives for a missing value. It throws if the field is required. */
export function readMissing(field: StandardSchema): unknown {
  // Valibot's `exactOptional` refuses `undefined`. The object around it passes the default instead.
  const { type, default: given } = field as ValibotSchema;
  const isExact = field["~standard"].vendor === "valibot" && type === "exact_optional";
  return conform(field, isExact ? given : undefined);
}

function fillsMissingValue(field: StandardSchema): boolean {
  try {
    return (readMissing(field) ?? null) !== null;
  } catch {
    return false;
  }
}

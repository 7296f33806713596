/**
 * Reads from a schema of zod, Valibot or ArkType what it may do to the value of a field. It runs no
 * default, check or transform.
 *
 * For example, `z.string().trim().default("free")` gives `["default", "trim"]`. These are the kinds:
 *
 * - "default": a default or a fallback fills in a missing value.
 * - "transform": a function of the program gets the field, even if that is missing.
 * - "outer transform": such a function gets an object or array around the field.
 * - Any other, such as "trim" or "coerce", converts a value that is present.
 */
import { isStandardSchema } from "../standard-schema.js";
import { attempt } from "../value-parts.js";
import { type ArkNode, type Definition, definitionOf, isFrom, type Schema } from "./definitions.js";
import { partOf } from "./structure.js";

type Steps = readonly string[];

const DEFAULTS: readonly unknown[] = ["default", "prefault", "catch", "ZodDefault", "ZodCatch"];
/** zod 4 has one kind of check for all of these methods, and only its source tells them apart. */
const STRING_METHODS = ["trim", "toLowerCase", "toUpperCase", "normalize"];

/**
 * @param steps the path of the field, where `[]` stands for an array's items
 * @returns undefined if the structure of the schema cannot be read
 */
export function computationsAt(schema: Schema, steps: Steps): string[] | undefined {
  if (isFrom("arktype", schema)) return inArkType(Object(schema).json, steps);
  if (!isFrom("zod", schema) && !isFrom("valibot", schema)) return undefined;
  // A lazy schema may throw, or refer to itself without end.
  return attempt(() => inSchema(schema, steps));
}

function inSchema(schema: unknown, steps: Steps): string[] {
  if (!isStandardSchema(schema)) return [];
  const def = definitionOf(schema);
  const own = seenFrom(steps, [...(hasDefault(def) ? ["default"] : []), ...conversionsOf(def)]);
  // A pipe of Valibot repeats the properties of its first schema.
  if (def.pipe !== undefined) return [...own, ...def.pipe.flatMap((one) => inSchema(one, steps))];
  const inner = [def.innerType, def.wrapped, def.schema, def.in, def.out];
  if (def.getter?.length === 0) inner.push(def.getter());
  if (def.typeName === "ZodBranded") inner.push(def.type as Schema);
  const branches = [...(def.options ?? []), def.left, def.right];
  return [
    ...own,
    ...inner.flatMap((one) => inSchema(one, steps)),
    ...inAnyBranch(branches.map((one) => inSchema(one, steps))),
    ...inAnyBranch(partsOf(schema, steps[0]).map((one) => inSchema(one, steps.slice(1)))),
  ];
}

function partsOf(schema: Schema, step: string | undefined): unknown[] {
  const { shape, items, rest, options, left } = definitionOf(schema);
  if (step === undefined || options !== undefined || left !== undefined) return [];
  if (step === "[]") return items ? [...items, rest] : [partOf(schema, step, true)];
  // Some releases of zod/mini have the shape only in their definition.
  return [isStandardSchema(shape?.[step]) ? shape[step] : partOf(schema, step, false)];
}

function hasDefault(def: Definition): boolean {
  return (
    DEFAULTS.includes(def.typeName ?? def.type) || def.default !== undefined || "fallback" in def
  );
}

/** The conversions of one schema, without those of the schemas within it. */
function conversionsOf(def: Definition): string[] {
  const kinds: string[] = [];
  if (def.coerce === true) kinds.push("coerce");
  if (def.out !== undefined) kinds.push(def.reverseTransform === undefined ? "pipe" : "codec");
  if (def.type === "transform" || def.typeName === "ZodEffects") kinds.push("transform");
  // A getter with a parameter chooses the schema by the value.
  if (def.getter !== undefined && def.getter.length > 0) kinds.push("transform");
  for (const { kind = "", _zod } of def.checks ?? []) {
    if (STRING_METHODS.includes(kind)) kinds.push(kind);
    if (_zod?.def.check !== "overwrite") continue;
    const source = String(_zod.def.tx);
    kinds.push(STRING_METHODS.find((name) => source.includes(`.${name}(`)) ?? "transform");
  }
  for (const { kind, type } of def.pipe?.slice(1) ?? []) {
    if (kind === "schema") kinds.push("pipe");
    if (kind === "transformation") kinds.push(type === "raw_transform" ? "transform" : type);
  }
  return kinds;
}

/** What the computations of a schema mean for the field at `steps` within its value. */
function seenFrom(steps: Steps, kinds: string[]): string[] {
  if (steps.length === 0) return kinds;
  // A default replaces only a missing object, and a codec stores its input.
  return kinds.filter((kind) => !["default", "codec"].includes(kind)).map(() => "outer transform");
}

/** @param node a part of an ArkType schema's `json`. A union is an array, and a pipe has `morphs`. */
function inArkType(node: unknown, steps: Steps): string[] {
  if (Array.isArray(node)) return inAnyBranch(node.map((one) => inArkType(one, steps)));
  const { morphs, sequence, required = [], optional = [], index = [] }: ArkNode = Object(node);
  if (morphs !== undefined) {
    // A pipe lists its input, and then its functions and the types between them.
    const transforms = morphs.slice(1).map(() => "transform");
    return [...seenFrom(steps, transforms), ...morphs.flatMap((one) => inArkType(one, steps))];
  }
  const [step, ...rest] = steps;
  if (step === undefined) return [];
  if (step === "[]") {
    const { prefix = [], variadic }: ArkNode = Object(sequence);
    return inArkType([sequence, variadic, ...prefix], rest);
  }
  const named = [...required, ...optional].filter(({ key }) => key === step);
  return [...named, ...index].flatMap((field) => [
    ...seenFrom(rest, "default" in field ? ["default"] : []),
    ...inArkType(field.value, rest),
  ]);
}

/** Lists each kind as often as any one branch has it, so that a further like branch changes nothing. */
function inAnyBranch(branches: readonly string[][]): string[] {
  const all: string[] = [];
  const count = (kinds: string[], kind: string): number =>
    kinds.filter((one) => one === kind).length;
  for (const branch of branches) {
    for (const kind of branch) if (count(all, kind) < count(branch, kind)) all.push(kind);
  }
  return all;
}

/**
 * Reads from a schema of zod, Valibot or ArkType what a field can hold in the stored JSON. It runs
 * no function of the program, such as a default.
 */
import { attempt } from "../value-parts.js";
import {
  type ArkNode,
  type Definition,
  definitionOf,
  isFrom,
  isZod4,
  type Schema,
} from "./definitions.js";
import { partOf } from "./structure.js";

/**
 * A date counts as a `string` and a bigint as a `number`, as in an index, and `other` is null, an
 * object or an array. `unknown` may be any kind. `derived` says that a transform of an enclosing
 * object may compute the field.
 */
export type StoredKind = "string" | "number" | "boolean" | "other" | "unknown" | "derived";

type Steps = readonly string[];

interface Details extends Definition {
  /** An array of zod 3 has its item here, and its type in `typeName`. */
  readonly type?: string;
  readonly values?: readonly unknown[];
  readonly literal?: unknown;
  readonly unknownKeys?: string;
}

const SCALARS = new Map<unknown, StoredKind>([
  ["string", "string"],
  ["date", "string"],
  ["Date", "string"],
  ["number", "number"],
  ["bigint", "number"],
  ["boolean", "boolean"],
  ["null", "other"],
  ["undefined", "other"],
]);
const OBJECTS = ["object", "strict_object", "object_with_rest", "record"];
const ARRAYS = ["array", "tuple"];

/**
 * The kinds of the field at `steps`, where `[]` stands for an array's items. There are none if the
 * schema cannot have that field.
 */
export function storedKindsAt(schema: Schema, steps: Steps): StoredKind[] {
  const read = (): StoredKind[] =>
    isFrom("arktype", schema) ? inArkType(Object(schema).json, steps) : kindsAt(schema, steps);
  return attempt(read) ?? ["unknown"];
}

function kindsAt(schema: Schema | undefined, steps: Steps): StoredKind[] {
  if (schema === undefined) return [];
  const def = definitionOf(schema) as Details;
  const type = def.typeName?.slice("Zod".length).toLowerCase() ?? def.type ?? "unknown";
  const [step] = steps;
  if (type === "transform" || type === "effects" || hasValibotTransform(def))
    return transformed(steps);
  if (step !== undefined && overwrites(def)) return transformed(steps);
  return kindsWithin(schema, def, type, steps);
}

function overwrites({ checks = [] }: Details): boolean {
  return checks.some((check) => check._zod?.def.check === "overwrite");
}

function kindsWithin(schema: Schema, def: Details, type: string, steps: Steps): StoredKind[] {
  const [step, ...rest] = steps;
  // A codec stores its input, and any other pipe its output.
  if (def.reverseTransform !== undefined) return kindsAt(def.in, steps);
  if (def.out !== undefined)
    return [...kindsAt(def.out, steps), ...(step === undefined ? [] : (["derived"] as const))];
  const inner = def.innerType ?? def.wrapped ?? (isFrom("zod", schema) && def.getter?.());
  if (inner) return kindsAt(inner, steps);
  if (["union", "discriminatedunion", "variant", "intersect", "intersection"].includes(type))
    return (def.options ?? [def.left, def.right]).flatMap((one) => kindsAt(one, steps));
  if (!OBJECTS.includes(type) && !ARRAYS.includes(type)) return asLeaf(scalarsOf(type, def), steps);
  if (step === undefined) return ["other"];
  if (ARRAYS.includes(type) !== (step === "[]")) return [];
  if (type === "tuple") return ["unknown"];
  // Some releases of zod/mini have the shape only in their definition.
  const own = isZod4(schema) && def.shape && Object.hasOwn(def.shape, step) && def.shape[step];
  const kinds = kindsAt(own || partOf(schema, step, step === "[]"), rest);
  return kinds.length === 0 && def.unknownKeys === "passthrough" ? ["unknown"] : kinds;
}

function hasValibotTransform({ pipe: [first, ...actions] = [] }: Definition): boolean {
  if (actions.some(({ kind }) => kind === "transformation" || kind === "schema")) return true;
  return first !== undefined && hasValibotTransform(first);
}

function scalarsOf(type: string, def: Details): StoredKind[] {
  if (type === "never") return [];
  if (!["literal", "enum", "picklist"].includes(type)) return [SCALARS.get(type) ?? "unknown"];
  const given = "literal" in def ? [def.literal] : def.entries && Object.values(def.entries);
  const values: readonly unknown[] = def.values ?? def.options ?? given ?? [def.value];
  return values.map(kindOfValue);
}

function inArkType(node: unknown, steps: Steps): StoredKind[] {
  if (Array.isArray(node)) return node.flatMap((one) => inArkType(one, steps));
  const def: ArkNode = typeof node === "string" ? { domain: node } : Object(node);
  const [step, ...rest] = steps;
  if (def.morphs !== undefined) return transformed(steps);
  if ("unit" in def) return asLeaf([kindOfValue(def.unit)], steps);
  if (step === "[]" && def.sequence !== undefined) return inArkType(def.sequence, rest);
  const field = [...(def.required ?? []), ...(def.optional ?? [])].find(({ key }) => key === step);
  if (field !== undefined) return inArkType(field.value, rest);
  // An object keeps the fields that it does not declare, unless it says otherwise.
  if (step !== undefined && def.undeclared !== undefined && def.index === undefined) return [];
  return asLeaf([SCALARS.get(def.domain) ?? "unknown"], steps);
}

function kindOfValue(value: unknown): StoredKind {
  return SCALARS.get(typeof value) ?? "other";
}

function transformed(steps: Steps): StoredKind[] {
  return steps.length === 0 ? ["unknown"] : ["unknown", "derived"];
}

/** A scalar has no fields, but a value of unknown kind may have any. */
function asLeaf(kinds: StoredKind[], steps: Steps): StoredKind[] {
  return steps.length === 0 ? kinds : kinds.filter((kind) => kind === "unknown");
}

/**
 * What the schemas of zod, Valibot and ArkType expose beyond Standard Schema, which describes no
 * fields. Only the files of this folder read these properties.
 *
 * For example, `z.string().optional()` has the definition `{ type: "optional", innerType }`, and
 * `v.optional(v.string())` has `{ type: "optional", wrapped }`. ArkType offers methods instead.
 */
import type { StandardSchema } from "../standard-schema.js";

/** The properties that lead to a schema for the same value. */
type Link = "innerType" | "wrapped" | "schema" | "in" | "out" | "left" | "right";
/** The properties that lead to a schema for the items or the undeclared fields of a value. */
type Content = "element" | "item" | "rest" | "catchall" | "valueType" | "value";
type Fields = Readonly<Record<string, Schema>>;

export interface Definition extends Partial<Record<Link | Content, Schema>> {
  readonly type?: unknown;
  readonly items?: readonly Schema[];
  readonly options?: readonly Schema[];
  getter?(value?: unknown): Schema;
  // Only zod has these.
  readonly shape?: Fields;
  readonly checks?: readonly ZodCheck[];
  readonly coerce?: boolean;
  readonly reverseTransform?: unknown;
  readonly catchValue?: unknown;
  readonly typeName?: string;
  // Only Valibot has these.
  readonly entries?: Fields;
  readonly default?: unknown;
  readonly fallback?: unknown;
  readonly pipe?: readonly { readonly kind: string; readonly type: string }[];
  "~run"?(input: { value: unknown }, config: object): { readonly value: unknown };
}

/** zod 3 names a check by `kind`. */
interface ZodCheck {
  readonly kind?: string;
  readonly _zod?: { readonly def: { readonly check: string; readonly tx?: unknown } };
}

/** A node of an ArkType schema, as its property `json` describes it. */
export interface ArkNode {
  readonly domain?: unknown;
  readonly unit?: unknown;
  readonly morphs?: readonly unknown[];
  readonly sequence?: unknown;
  // A tuple's `sequence` has these.
  readonly prefix?: readonly unknown[];
  readonly variadic?: unknown;
  readonly undeclared?: string;
  readonly required?: readonly ArkField[];
  readonly optional?: readonly ArkField[];
  /** The fields of any name. They have no `key`. */
  readonly index?: readonly ArkField[];
}

interface ArkField {
  readonly key?: string;
  readonly value: unknown;
  /** For a function, its name in ArkType's registry. */
  readonly default?: unknown;
}

export interface Schema extends StandardSchema {
  // Only zod has these. Its definition is `def` in version 4, and `_def` in version 3.
  readonly def?: Definition;
  readonly _def?: Definition;
  readonly shape?: Fields;
  encode?(output: unknown): unknown;
  // These are called only in ArkType.
  get?(name: string): Schema;
  exclude?(type: string): Schema;
}

export function isFrom(vendor: "zod" | "valibot" | "arktype", schema: Schema): boolean {
  return schema["~standard"].vendor === vendor;
}

export function isZod4(schema: Schema): boolean {
  return isFrom("zod", schema) && schema.def !== undefined;
}

/** The definition is empty unless the schema is of zod or Valibot. */
export function definitionOf(schema: Schema): Definition {
  if (isFrom("valibot", schema)) return schema;
  return isFrom("zod", schema) ? (schema.def ?? schema._def ?? {}) : {};
}

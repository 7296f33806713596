/**
 * Reads from a schema of zod, Valibot or ArkType which types each of its fields takes as input. It
 * validates nothing.
 */
import { keptTypeNamed } from "../kept-types.js";
import { isStandardSchema } from "../standard-schema.js";
import { attempt } from "../value-parts.js";
import { type ArkNode, type Definition, definitionOf, isFrom, type Schema } from "./definitions.js";

/** One alternative of a field. Its parts are schemas, or nodes of ArkType. */
interface Input {
  /** "string", "number", the name of a kept type, "unknown" if it may take anything, or else "other". */
  readonly type: string;
  readonly fields?: Readonly<Record<string, unknown>> | undefined;
  /** For the items or fields that `fields` does not name. */
  readonly rest?: readonly unknown[];
}

interface Details extends Definition {
  readonly coerce?: boolean;
  readonly mode?: string;
  readonly values?: readonly unknown[];
  readonly literal?: unknown;
  readonly class?: { readonly name: string };
}

/** The most parts that are searched, since a recursive schema may create them without end. */
const MAX_PARTS = 2000;
const UNKNOWN: Input = { type: "unknown" };
const STRINGS = ["string", "template_literal"];
const ENUMS = ["enum", "nativeenum", "picklist"];
const OTHERS = ["boolean", "null", "undefined", "never"];
const known = new WeakMap<Schema, InputTypes>();

/** What a schema takes at one place of a value. All branches of a union count. */
export class InputTypes {
  readonly types: ReadonlySet<string>;
  readonly #inputs: readonly Input[];
  /** By the name of a declared field, and under `undefined` for all others. */
  readonly #parts = new Map<string | undefined, InputTypes | undefined>();
  #declaresKept: boolean | undefined;

  constructor(parts: readonly unknown[]) {
    this.#inputs = parts.flatMap(inputsOf);
    this.types = new Set(this.#inputs.map(({ type }) => type));
  }

  static of(schema: Schema): InputTypes {
    return known.get(schema) ?? (known.set(schema, new InputTypes([schema])).get(schema) as never);
  }

  /** Whether a kept type is declared here or in any part. */
  get declaresKept(): boolean {
    if (this.#declaresKept !== undefined) return this.#declaresKept;
    const seen = new Set<unknown>();
    const inputs = [...this.#inputs];
    for (const { type, fields = {}, rest = [] } of inputs) {
      if (keptTypeNamed(type) || seen.size > MAX_PARTS) return (this.#declaresKept = true);
      for (const part of [...Object.values(fields), ...rest])
        if (!seen.has(part)) inputs.push(...inputsOf(seen.add(part) && part));
    }
    return (this.#declaresKept = false);
  }

  /** What a field or item takes, or `undefined` if the schema does not say. */
  partOf(name: string): InputTypes | undefined {
    if (this.#parts.has(name)) return this.#parts.get(name);
    const declares = ({ fields = {} }: Input): boolean => Object.hasOwn(fields, name);
    const key = this.#inputs.some(declares) ? name : undefined;
    if (!this.#parts.has(key)) {
      const parts = this.#inputs.flatMap((one) => (declares(one) ? one.fields?.[name] : one.rest));
      const found = parts.filter((part) => part !== undefined);
      const isKnown = found.length > 0 && !this.types.has("unknown");
      this.#parts.set(key, isKnown ? new InputTypes(found) : undefined);
    }
    return this.#parts.get(key);
  }
}

function inputsOf(part: unknown): Input[] {
  const read = (): Input[] => {
    if (!isStandardSchema(part)) return inArkType(part);
    return isFrom("arktype", part) ? inArkType(Object(part).json) : inDefinition(part);
  };
  return attempt(read) ?? [UNKNOWN];
}

function inDefinition(schema: Schema): Input[] {
  const def = definitionOf(schema) as Details;
  const type = def.typeName?.slice("Zod".length).toLowerCase() ?? String(def.type);
  // A coercion takes anything, and so does the function of zod 3's `preprocess`.
  if (def.coerce === true || Object(def).effect?.type === "preprocess") return [UNKNOWN];
  const inner = def.innerType ?? def.wrapped ?? def.schema ?? def.in ?? def.getter?.();
  if (inner) return inputsOf(inner);
  const branches = def.left ? [def.left, def.right] : def.options?.filter(isStandardSchema);
  if (branches?.length) return branches.flatMap(inputsOf);
  if (STRINGS.includes(type)) return [{ type: "string" }];
  if (ENUMS.includes(type))
    return Object.values(def.options ?? def.values ?? def.entries ?? {}).map(ofLiteral);
  // Such a record checks only the fields whose names fit its keys.
  if (type === "record" && def.mode === "loose") return [UNKNOWN];
  if (type === "literal") return (def.values ?? [def.literal ?? def.value]).map(ofLiteral);
  if (type === "number") return [{ type }];
  if (type === "date" || type === "bigint") return [{ type: type === "date" ? "Date" : type }];
  const { name } = def.class ?? Object(schema)._zod?.bag?.Class ?? {};
  if (name !== undefined) return [ofClass(name)];
  if (OTHERS.includes(type)) return [{ type: "other" }];
  const fields = def.items ?? def.entries ?? schema.shape ?? def.shape;
  const contents = [def.element, def.item, def.rest, def.catchall, def.valueType, def.value];
  const rest = [...contents, def.type].filter(isStandardSchema);
  return fields || rest.length > 0 ? [{ type: "other", fields: fields as never, rest }] : [UNKNOWN];
}

function ofLiteral(value: unknown): Input {
  return { type: ["string", "number", "bigint"].includes(typeof value) ? typeof value : "other" };
}

function ofClass(name: string): Input {
  return { type: keptTypeNamed(name) ? name : "other" };
}

function inArkType(node: unknown): Input[] {
  if (Array.isArray(node)) return node.flatMap(inArkType);
  const def: ArkNode & { in?: unknown; proto?: string } =
    typeof node === "string" ? { domain: node } : Object(node);
  if (def.morphs !== undefined) return inArkType(def.in ?? Object(def.morphs)[0]);
  // A bigint is described as "1n", and the string of that text has a second pair of quotes.
  if ("unit" in def) return [ofLiteral(/^-?\d+n$/.test(String(def.unit)) ? 0n : def.unit)];
  if (def.sequence !== undefined) {
    const sequence = Object(def.sequence);
    const { prefix = [], defaultables = [], optionals = [], postfix = [], variadic } = sequence;
    const fields = [...prefix, ...defaultables.map(([item]: unknown[]) => item), ...optionals];
    // A plain array is described by its item alone.
    const repeated = variadic ?? (fields.length === 0 ? def.sequence : undefined);
    const rest = repeated === undefined ? postfix : [repeated, ...postfix];
    return [{ type: "other", fields: fields as never, rest }];
  }
  const declared = [...(def.required ?? []), ...(def.optional ?? [])];
  if (declared.length > 0 || def.index !== undefined) {
    const fields = Object.fromEntries(declared.map(({ key, value }) => [key, value]));
    // A signature with a pattern leaves the other fields unchecked.
    const rest = def.index?.map((one) => (Object(one).signature === "string" ? one.value : {}));
    return [{ type: "other", fields, rest: rest ?? [] }];
  }
  // A class that ArkType does not know is named as in its registry, such as "$ark.PlainDate".
  const name = String(def.proto ?? def.domain).replace(/^\$ark\./, "");
  if (name === "string" || name === "number" || keptTypeNamed(name)) return [{ type: name }];
  return [name === "boolean" ? { type: "other" } : UNKNOWN];
}

/**
 * Finds and copies the defaults that a schema gives to indexed fields. They may differ with each record,
 * so only their paths are stored. A path is that of an indexed field, or of an object or array around it.
 */
import type { StandardSchema } from "@titan/kv-common";
import { isRecord } from "@titan/platform";

type Fields = Record<string, unknown>;

/** `"a.b[].c"` gives `"a"`, `"a.b"` and itself. */
export function pathsAlong(fields: readonly string[]): string[] {
  const along = (path: string): string[] =>
    Array.from(path.matchAll(/[^.[\]]+/g), (name) => path.slice(0, name.index + name[0].length));
  return [...new Set(fields.flatMap(along))];
}

/** `"a.b[].c"` gives `"a"`, `"b"`, `"[]"` and `"c"`. */
export const stepsOf = (path: string): string[] => path.match(/\[\]|[^.[\]]+/g) ?? [];

/** The last name of a path, and the objects in `data` to which it applies. */
function locate(data: unknown, path: string): [name: string, objects: Fields[]] {
  const steps = stepsOf(path);
  const name = steps.pop() as string;
  let values = [data];
  for (const step of steps) {
    values = step === "[]" ? values.flat() : values.filter(isRecord).map((object) => object[step]);
  }
  return [name, values.filter(isRecord)];
}

export function lacks(data: unknown, path: string): boolean {
  const [name, objects] = locate(data, path);
  return objects.some((object) => !Object.hasOwn(object, name));
}

/** Adds to `data` what it lacks at `path` and `asRead` has there. Returns whether it has changed. */
export function fillDefault(data: unknown, asRead: unknown, path: string): boolean {
  const [name, objects] = locate(data, path);
  const [, filled] = locate(asRead, path);
  let hasChanged = false;
  for (const [at, object] of objects.entries()) {
    const value = filled[at]?.[name];
    if (Object.hasOwn(object, name) || value === undefined || value === null) continue;
    object[name] = value;
    hasChanged = true;
  }
  return hasChanged;
}

/** Removes the values at `path` from `data`. */
export function remove(data: unknown, path: string): void {
  const [name, objects] = locate(data, path);
  for (const object of objects) Reflect.deleteProperty(object, name);
}

/** What a schema declares as Standard JSON Schema, which zod and ArkType offer. */
export class Description {
  readonly #input: unknown = {};
  readonly #output: unknown = {};

  constructor(schema: StandardSchema | undefined) {
    type Converters = Record<"input" | "output", (options: object) => unknown>;
    const options = { target: "draft-2020-12", libraryOptions: { unrepresentable: "any" } };
    try {
      const { jsonSchema } = Object(schema)["~standard"] as { jsonSchema: Converters };
      [this.#input, this.#output] = [jsonSchema.input(options), jsonSchema.output(options)];
    } catch {
      // The empty description leaves everything open.
    }
  }

  /** Whether the schema fills in a missing value; `undefined` if it does not say. */
  fills(path: string): boolean | undefined {
    const steps = stepsOf(path);
    const [name, parent] = [steps.at(-1), steps.slice(0, -1)];
    const [inputs, outputs] = [variantsAt(this.#input, parent), variantsAt(this.#output, parent)];
    const requiring = (objects: Fields[]): number =>
      objects.filter(({ required }) => Array.isArray(required) && required.includes(name)).length;
    const values = variantsAt(this.#output, steps);
    if (values.some((one) => (one["default"] ?? null) !== null)) return true;
    if ([...inputs, ...outputs].some(isOpen)) return undefined;
    if (requiring(outputs) <= requiring(inputs)) return false;
    // The result of a transform counts as required, although it may be `undefined`.
    return values.some(isOpen) ? undefined : true;
  }

  /** Whether some variant of the field has the type of `value`. */
  allows(path: string, value: unknown): boolean {
    const types = variantsAt(this.#output, stepsOf(path)).flatMap(({ type }) => type);
    return types.includes(typeof value) || (typeof value === "number" && types.includes("integer"));
  }
}

/** Such as the result of a transform, or a reference. */
function isOpen(node: Fields): boolean {
  return !["type", "anyOf", "oneOf", "allOf"].some((keyword) => keyword in node);
}

/** The nodes of a JSON Schema at a path, in all branches of its unions. An open node stands for its parts. */
function variantsAt(node: unknown, steps: readonly string[]): Fields[] {
  if (!isRecord(node)) return [];
  const { anyOf, oneOf, allOf, items, properties, additionalProperties } = node;
  const branches = [anyOf, oneOf, allOf].flat().flatMap((one) => variantsAt(one, steps));
  const [step, ...rest] = steps;
  if (step === undefined || isOpen(node)) return [step === undefined ? node : {}, ...branches];
  const part: unknown = step === "[]" ? items : (Object(properties)[step] ?? additionalProperties);
  return [...variantsAt(part, rest), ...branches];
}

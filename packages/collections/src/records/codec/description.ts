/** Reads the defaults of another library's schema from Standard JSON Schema, if it offers that. */
import type { StandardSchema } from "@titan/kv-common";
import { isRecord } from "@titan/platform";
import { stepsOf } from "../../format/path-steps.js";

type Fields = Record<string, unknown>;

/** The JSON Schemas of a schema's input and output. */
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
      // The schema offers no JSON Schema. Both descriptions stay `{}`, which says nothing.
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
}

/** Whether a node says nothing about its type, as for a transform's result or a `$ref`. */
function isOpen(node: Fields): boolean {
  return !["type", "anyOf", "oneOf", "allOf"].some((keyword) => keyword in node);
}

/**
 * The nodes of a JSON Schema that describe the value at a path, in all branches of its unions. If
 * the path leads through a node without a type, nothing is known below it, so that branch gives the
 * empty node `{}`. For example, `address.city` gives `{}` if `address` is the result of a
 * transform.
 */
function variantsAt(node: unknown, steps: readonly string[]): Fields[] {
  if (!isRecord(node)) return [];
  const { anyOf, oneOf, allOf, items, properties, additionalProperties } = node;
  const branches = [anyOf, oneOf, allOf].flat().flatMap((one) => variantsAt(one, steps));
  const [step, ...rest] = steps;
  if (step === undefined || isOpen(node)) return [step === undefined ? node : {}, ...branches];
  const part: unknown = step === "[]" ? items : (Object(properties)[step] ?? additionalProperties);
  return [...variantsAt(part, rest), ...branches];
}

/**
 * Tells from a schema's structure how it reads the parts of one stored value. A *fallback* is what a
 * schema returns in place of an invalid value, as zod's `catch` does. A *place* is a path without
 * its indexes, such as `.items[].sku`.
 */
import type { JsonPath } from "../values/json-path.js";
import { storedKindsAt } from "../values/libraries/stored-kinds.js";
import { featuresOf, fieldSchema } from "../values/libraries/structure.js";
import { declaresField, hasFallbackAt, usesFallbackAt } from "../values/schema-fields.js";
import type { StandardSchema } from "../values/standard-schema.js";
import { attempt, hasParts } from "../values/value-parts.js";
import { hiddenEncodedField } from "./encoded-fields.js";
import type { Effect } from "./json-merge.js";

export class StoredParts {
  readonly #schema: StandardSchema;
  readonly #stored: unknown;
  readonly #fallbacks = new Map<string, boolean>();

  constructor(schema: StandardSchema, stored: unknown) {
    this.#schema = schema;
    this.#stored = stored;
  }

  /** Whether a fallback replaces the value at the place of `path`, or an object or array around it. */
  hasFallback(path: JsonPath): boolean {
    const place = placeOf(path);
    const check = (): boolean =>
      hasFallbackAt(this.#schema, path) && usesFallbackAt(this.#schema, this.#stored, path);
    const found = this.#fallbacks.get(place) ?? attempt(check) === true;
    this.#fallbacks.set(place, found);
    return found;
  }

  /** Whether no other part affects how the schema reads the one at `path`. */
  isIndependent(path: JsonPath): boolean {
    return fieldSchema(this.#schema, stepsOf(path)) !== undefined;
  }

  /** Whether a transform of an enclosing object receives the field at `path`. */
  isTransformed(path: JsonPath): boolean {
    return storedKindsAt(this.#schema, stepsOf(path)).includes("derived");
  }

  /** Whether the stored part has data that the schema's output lacks. */
  isHidden(effect: Effect): boolean {
    const { kind, path, isShown } = effect;
    if (kind === "added") return false;
    if (kind === "omitted") return isShown !== true;
    if (kind === "stripped") return this.unknownPathIn(effect) !== undefined;
    const hasText = featuresOf(this.#schema).hasCodec && hiddenEncodedField(effect) !== undefined;
    return hasText || this.hasFallback(path);
  }

  /** Whether the stored part may affect how others are read, and the schema's output can replace it. */
  isCarried(effect: Effect): boolean {
    const { kind, path } = effect;
    if (kind === "added" || (kind === "replaced" && this.isIndependent(path))) return false;
    return !this.isHidden(effect);
  }

  /** The first field at or within a stripped one that the schema does not declare by its name. */
  unknownPathIn({ path, value }: Pick<Effect, "path" | "value">): JsonPath | undefined {
    const declares = (at: JsonPath): boolean => declaresField(this.#schema, this.#stored, at);
    // An object that takes fields of any name declares the empty name too.
    if (
      !declares(path) ||
      (typeof path.at(-1) === "string" && declares([...path.slice(0, -1), ""]))
    )
      return path;
    for (const [name, part] of hasParts(value) ? Object.entries(value) : []) {
      const step = Array.isArray(value) ? Number(name) : name;
      const found = this.unknownPathIn({ path: [...path, step], value: part });
      if (found) return found;
    }
    return undefined;
  }
}

function stepsOf(path: JsonPath): string[] {
  return path.map((step) => (typeof step === "string" ? step : "[]"));
}

export function placeOf(path: JsonPath): string {
  return path.map((step) => (typeof step === "string" ? `.${step}` : "[]")).join("");
}

/** Whether a place is at or below `path` in any item of its arrays. */
export function isWithin(place: string, path: JsonPath): boolean {
  const start = placeOf(path);
  return [".", "["].some((separator) => `${place}.`.startsWith(start + separator));
}

/** Finds the value of a default that is the same for every record, such as `.default("free")`. */
import {
  attempt,
  conform,
  contentOf,
  featuresOf,
  type StandardSchema,
  schemasAt,
} from "@titan/kv-common";
import { isIndependent, readMissing } from "./declared-defaults.js";
import { stepsOf } from "./defaults.js";
import { fieldSchema } from "./field-schemas.js";

/** zod hides whether a default is a function, so a default counts as constant after so many equal reads. */
const READS = 100;

interface ArkTypeObject extends StandardSchema {
  pick(name: string): StandardSchema;
}

/**
 * Whether a record that lacks `path` gets a constant there, for which `holds` is true. The result
 * is false if the value may depend on the record, as under a transform of the enclosing object.
 */
export function hasConstantDefault(
  schema: StandardSchema,
  path: string,
  holds: (value: unknown) => boolean,
): boolean {
  const isSuitable = (read: () => unknown): boolean => {
    const value = read();
    if (!holds(value)) return false;
    const content = contentOf(value);
    for (let count = 1; count < READS; count++) if (contentOf(read()) !== content) return false;
    return true;
  };
  const readers = attempt(() => readersOf(schema, path)) ?? [];
  return readers.length > 0 && attempt(() => readers.every(isSuitable)) === true;
}

/** Functions that read the default, one for each branch of a union. They run no other field's default. */
function readersOf(schema: StandardSchema, path: string): (() => unknown)[] {
  const steps = stepsOf(path);
  if (schema["~standard"].vendor === "arktype") {
    const name = steps.pop() as string;
    return schemasAt(schema, steps).map((parent) => {
      const alone = (parent as ArkTypeObject).pick(name);
      return () => Object(conform(alone, {}))[name];
    });
  }
  if (fieldSchema(schema, path) === undefined && !isIndependent(schema, path)) return [];
  const fields = schemasAt(schema, steps);
  // A codec's output is not what an index holds, and Valibot shows that a default is a function.
  const isUnsuitable = (field: StandardSchema): boolean =>
    featuresOf(field).hasCodec ||
    (field["~standard"].vendor === "valibot" && typeof Object(field).default === "function");
  return fields.some(isUnsuitable) ? [] : fields.map((field) => () => readMissing(field));
}

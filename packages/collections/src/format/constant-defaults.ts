/** Checks whether a default is the same for every record, such as `.default("free")`. */
import { attempt, contentOf, defaultReaders, type StandardSchema } from "@titan/kv-common";
import { stepsOf } from "./defaults.js";

/**
 * zod hides whether a default is a function, so a default counts as constant if this many reads
 * give the same value.
 */
const READS = 100;

/**
 * Whether the schema's default at `path` is a constant that satisfies `holds`. The result is false
 * if the value may depend on the record, as under a transform of the enclosing object.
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
  const readers = attempt(() => defaultReaders(schema, stepsOf(path))) ?? [];
  return readers.length > 0 && attempt(() => readers.every(isSuitable)) === true;
}

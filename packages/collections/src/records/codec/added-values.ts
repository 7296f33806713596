/** Finds the values that a schema adds to a stored record when it is read. */
import {
  hasFallbackAt,
  hasParts,
  type JsonPath,
  type StandardSchema,
  usesFallbackAt,
} from "@titan/kv-common";

/** The paths at which the schema's output has a value, and the stored record has nothing or `null`. */
export function addedPaths(
  stored: unknown,
  output: unknown,
  path: JsonPath = [],
  added: JsonPath[] = [],
): JsonPath[] {
  if (!hasParts(stored) || !hasParts(output)) return added;
  if (Array.isArray(stored) !== Array.isArray(output)) return added;
  for (const name of Array.isArray(stored) ? stored.keys() : Object.keys(output)) {
    const old: unknown = stored[name];
    const value = output[name];
    if (old === value || value === undefined) continue;
    path.push(name);
    if (old === null || !Object.hasOwn(stored, name)) added.push([...path]);
    else addedPaths(old, value, path, added);
    path.pop();
  }
  return added;
}

/**
 * Whether the schema shows a fallback in place of the stored value at `path`, or of an object
 * around it. The stored value is still the program's data, so nothing is added to it.
 */
export function isBehindFallback(
  schema: StandardSchema | undefined,
  stored: unknown,
  path: JsonPath,
): boolean {
  if (schema === undefined || !hasFallbackAt(schema, path)) return false;
  return (
    usesFallbackAt(schema, withItemsAt(stored, path), path) ||
    (path.length > 0 && isBehindFallback(schema, stored, path.slice(0, -1)))
  );
}

/** Reduces each array along `path` to the item on it, since `usesFallbackAt` looks at all items. */
function withItemsAt(value: unknown, [step, ...rest]: JsonPath): unknown {
  if (step === undefined || !hasParts(value) || !Object.hasOwn(value, step)) return value;
  const part = withItemsAt(value[step], rest);
  return Array.isArray(value) ? [part] : { ...value, [step]: part };
}

/** Counts the values in stored data, which shows whether a schema has added one to its argument. */
export function countValues(data: unknown): number {
  if (typeof data !== "object" || data === null) return data === null ? 0 : 1;
  let count = 1;
  if (Array.isArray(data)) for (const item of data) count += countValues(item);
  else if (hasParts(data)) for (const name in data) count += countValues(data[name]);
  return count;
}

export function valueAt(data: unknown, path: JsonPath): unknown {
  return path.reduce((part, step) => Object(part)[step], data);
}

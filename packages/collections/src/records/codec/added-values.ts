/** Finds the values that a schema adds to a stored record when it is read. */
import { hasParts, type JsonPath } from "@titan/kv-common";

type Parts = Record<string | number, unknown>;

/** A value of the schema's output at a place where the stored record has nothing, or `null`. */
export interface AddedValue {
  readonly path: JsonPath;
  readonly value: unknown;
}

export function addedValues(
  stored: unknown,
  output: unknown,
  path: JsonPath = [],
  added: AddedValue[] = [],
): AddedValue[] {
  if (!isParts(stored) || !hasParts(output)) return added;
  if (Array.isArray(stored) !== Array.isArray(output)) return added;
  for (const name of Array.isArray(stored) ? stored.keys() : Object.keys(output)) {
    const old = stored[name];
    const value = output[name];
    if (old === value || value === undefined) continue;
    path.push(name);
    if (old === null || !Object.hasOwn(stored, name)) added.push({ path: [...path], value });
    else addedValues(old, value, path, added);
    path.pop();
  }
  return added;
}

/** Counts the values in JSON data, which shows whether a schema has added one to its argument. */
export function countValues(data: unknown): number {
  if (!isParts(data)) return data === null ? 0 : 1;
  let count = 1;
  if (Array.isArray(data)) for (const item of data) count += countValues(item);
  else for (const name in data) count += countValues(data[name]);
  return count;
}

export function valueAt(data: unknown, path: JsonPath): unknown {
  return path.reduce((part, step) => Object(part)[step], data);
}

function isParts(value: unknown): value is Parts {
  return typeof value === "object" && value !== null;
}

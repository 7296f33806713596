/**
 * Finds and copies the defaults that a schema gives to indexed fields. They may differ with each record,
 * so only their paths are stored. A path is that of an indexed field, or of an object or array around it.
 */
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

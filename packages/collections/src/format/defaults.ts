/**
 * Finds and copies the defaults that a schema gives to indexed fields. A default may differ for
 * each record, so the definition stores only its path. That is the path of an indexed field, such
 * as `address.city`, or of an object or array around it, such as `address`.
 */
import { isRecord } from "@titan/platform";

type Fields = Record<string, unknown>;

/** The paths of the fields and of all their ancestors: `a.b[].c` gives `a`, `a.b` and `a.b[].c`. */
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

/** Whether an object in `data` lacks the last field of `path`. A missing parent does not count. */
export function lacks(data: unknown, path: string): boolean {
  const [name, objects] = locate(data, path);
  return objects.some((object) => !Object.hasOwn(object, name));
}

/**
 * Where `data` lacks the value at `path`, copies it from `asRead`, which is the schema's output for
 * `data`.
 * @returns whether `data` has changed
 */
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

/** Takes apart the paths of indexed fields, such as `address.city` or `items[].sku`. */
import { hasParts, type JsonPath } from "@titan/kv-common";

/** The paths of the fields and of all their ancestors: `a.b[].c` gives `a`, `a.b` and `a.b[].c`. */
export function pathsAlong(fields: readonly string[]): string[] {
  const along = (path: string): string[] =>
    Array.from(path.matchAll(/[^.[\]]+/g), (name) => path.slice(0, name.index + name[0].length));
  return [...new Set(fields.flatMap(along))];
}

/** `"a.b[].c"` gives `"a"`, `"b"`, `"[]"` and `"c"`. */
export const stepsOf = (path: string): string[] => path.match(/\[\]|[^.[\]]+/g) ?? [];

/** Converts a path to the notation of index fields: `["items", 2, "sku"]` gives `items[].sku`. */
export function toFieldPath(path: JsonPath): string {
  return path
    .map((step) => (typeof step === "number" ? "[]" : `.${step}`))
    .join("")
    .slice(1);
}

/** Whether `value` is an object with fields, and not an array or a single value such as a date. */
export function hasFields(value: unknown): value is Record<string, unknown> {
  return hasParts(value) && !Array.isArray(value);
}

/** Whether an object in `data` lacks the last field of `path`. A missing parent does not count. */
export function lacks(data: unknown, path: string): boolean {
  const steps = stepsOf(path);
  const name = steps.pop() as string;
  let values = [data];
  for (const step of steps) {
    values = step === "[]" ? values.flat() : values.filter(hasFields).map((object) => object[step]);
  }
  return values.filter(hasFields).some((object) => !Object.hasOwn(object, name));
}

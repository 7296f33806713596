/**
 * Combines what a migration has returned with the schema's output for it. The result keeps the fields
 * that the schema lacks, which may belong to another program, and gains the schema's defaults.
 */
import { isRecord } from "@titan/platform";
import { show } from "../../model/errors.js";

/** The rules for {@link combine}. Each function takes a path, such as `items[].sku`. */
export interface Combining {
  /** Whether the schema's output is stored at `path`, in place of what the migration returned. */
  converts(path: string): boolean;
  /** Whether the schema's defaults are added within the object at `path`. */
  addsDefaults(path: string): boolean;
  /** Whether the schema is known neither to reorder nor to filter the array at `path`. */
  keepsPlaces(path: string): boolean;
}

/**
 * Merges the schema's `output` into the value that a migration `returned`, following the rules in
 * `how`.
 * @throws TypeError if fields would be lost
 */
export function combine(
  returned: unknown,
  output: unknown,
  how: Combining,
  path: string = "",
): unknown {
  const converts = how.converts(path.replace(/(\[\])+$/, ""));
  if (!converts && !how.addsDefaults(path)) return returned;
  if (isRecord(returned) && isRecord(output)) {
    const fields = Object.entries(output).map(([name, value]) => {
      if (!Object.hasOwn(returned, name)) return [name, value];
      return [name, combine(returned[name], value, how, path === "" ? name : `${path}.${name}`)];
    });
    return { ...returned, ...Object.fromEntries(fields) };
  }
  if (Array.isArray(returned) && Array.isArray(output)) {
    if (returned.length === output.length && (how.keepsPlaces(path) || agree(returned, output)))
      return output.map((item, at) => combine(returned[at], item, how, `${path}[]`));
    // The schema may have sorted or filtered the items.
    const kept = new Set(fieldsIn(output, path));
    const lost = fieldsIn(returned, path).find((field) => !kept.has(field));
    if (converts && lost !== undefined) {
      throw new TypeError(
        `${show(lost)} would be lost, because the schema rearranges an indexed array; return its items as the schema gives them`,
      );
    }
  }
  return converts ? output : returned;
}

/** Whether two values are the same wherever both have a field. */
function agree(a: unknown, b: unknown): boolean {
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((item, at) => agree(item, b[at]));
  if (!isRecord(a) || !isRecord(b)) return a === b;
  return Object.keys(a).every((name) => !Object.hasOwn(b, name) || agree(a[name], b[name]));
}

/** The paths of all fields within a value. */
export function fieldsIn(value: unknown, path: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsIn(item, `${path}[]`));
  return Object.entries(isRecord(value) ? value : {}).flatMap(([name, part]) => [
    `${path}.${name}`,
    ...fieldsIn(part, `${path}.${name}`),
  ]);
}

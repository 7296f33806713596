/** Finds and removes the fields of a migration's result that the schema's output lacks. */
import type { JsonPath } from "@titan/kv-common";
import { isRecord } from "@titan/platform";
import { toJsonData } from "./json-data.js";

/** The outermost fields that `data` has and the schema's `output` lacks. */
export function strippedFields(data: unknown, output: unknown, path: JsonPath = []): JsonPath[] {
  if (Array.isArray(data) && Array.isArray(output))
    return data.flatMap((item, at) => strippedFields(item, output[at], [...path, at]));
  if (!isRecord(data) || !isRecord(output)) return [];
  return Object.entries(data).flatMap(([name, value]) =>
    Object.hasOwn(output, name)
      ? strippedFields(value, output[name], [...path, name])
      : [[...path, name]],
  );
}

/** Converts a path to the notation of index fields: `["items", 2, "sku"]` gives `items[].sku`. */
export function toFieldPath(path: JsonPath): string {
  return path
    .map((step) => (typeof step === "number" ? "[]" : `.${step}`))
    .join("")
    .slice(1);
}

/** A copy of `data` without the fields at `paths`. */
export function withoutFields(data: unknown, paths: readonly JsonPath[]): unknown {
  const copy = toJsonData(data);
  for (const path of paths) {
    const parent = path.slice(0, -1).reduce<unknown>((value, step) => Object(value)[step], copy);
    Reflect.deleteProperty(parent as object, path.at(-1) as string);
  }
  return copy;
}

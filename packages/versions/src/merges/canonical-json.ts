/** Canonical JSON text, by which values compare equal before and after serialization. */

import { kindOf } from "@titan/platform/portable-checks";

/**
 * Describes a value that JSON would drop or alter, making distinct elements equal. Returns
 * undefined for other values.
 */
function lossOf(holder: object, key: string, value: unknown): string | undefined {
  if (typeof value === "number") return Number.isFinite(value) ? undefined : String(value);
  if (value === undefined) return key === "" || Array.isArray(holder) ? "undefined" : undefined;
  if (value === null)
    return kindOf(Reflect.get(holder, key)) === "Date" ? "an invalid Date" : undefined;
  if (typeof value === "string" || typeof value === "boolean" || Array.isArray(value))
    return undefined;
  if (typeof value !== "object") return `a ${typeof value}`;
  const kind = kindOf(value);
  const isOpaque = !PLAIN_KINDS.has(kind) && Object.keys(value).length === 0;
  return isOpaque || Symbol.iterator in value ? `a ${kind}` : undefined;
}

const PLAIN_KINDS: ReadonlySet<string> = new Set(["Object", "Number", "Boolean"]);

function refuseLossy(this: object, key: string, value: unknown): unknown {
  const loss = lossOf(this, key, value);
  if (loss === undefined) return value;
  const place = key === "" ? "element" : `the field "${key}" of element`;
  throw new TypeError(`${place} must be a JSON value, but JSON cannot represent ${loss}`);
}

function sortProperties(_key: string, value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** JSON that does not depend on the order of properties. Refuses values that JSON would lose. */
export function canonicalJson(value: unknown): string {
  const text = JSON.stringify(value, refuseLossy);
  return typeof value === "object" ? JSON.stringify(JSON.parse(text, sortProperties)) : text;
}

/** Equality of values that survives serialization. */

function refuseLossy(_key: string, value: unknown): unknown {
  if (typeof value === "number" && !Number.isFinite(value)) {
    throw new TypeError(`JSON cannot represent ${value}`);
  }
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  if (Symbol.iterator in value)
    throw new TypeError(`JSON cannot represent a ${value.constructor.name}`);
  return value;
}

function sortProperties(_key: string, value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** JSON that does not depend on the order of properties. Refuses values that JSON would lose. */
export function canonicalJson(value: unknown): string {
  const text: string | undefined = JSON.stringify(value, refuseLossy);
  if (text === undefined)
    throw new TypeError(`JSON cannot represent a value of type ${typeof value}`);
  return typeof value === "object" ? JSON.stringify(JSON.parse(text, sortProperties)) : text;
}

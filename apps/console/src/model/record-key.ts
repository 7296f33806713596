/** The primary key of a record, in a URL and as text. */
import type { RecordKey } from "./api.js";
import { isJson } from "./json.js";

export function keyText(key: RecordKey): string {
  return typeof key === "object" ? key["#bigint"] : `${key}`;
}

/** The key as JSON, which tells the number 7 from the string "7". */
export function keyJson(key: RecordKey): string {
  return typeof key === "string" ? JSON.stringify(key) : keyText(key);
}

/** The inverse of {@link keyJson}. Any other text is a string. */
export function parseKey(text: string): RecordKey {
  const key: unknown = isJson(text) ? JSON.parse(text) : undefined;
  if (typeof key === "number" && /^-?\d+$/.test(text) && !Number.isSafeInteger(key))
    return { "#bigint": text };
  return typeof key === "string" || typeof key === "number" ? key : text;
}

/** Converts the scalars of MongoDB's Extended JSON, as `mongoexport` writes an `_id`, to keys. */
import { Buffer } from "node:buffer";
import { isRecord } from "@titan/platform";

const TEXT_WRAPPERS = new Set([
  "$oid",
  "$uuid",
  "$symbol",
  "$code",
  "$numberInt",
  "$numberLong",
  "$numberDouble",
  "$numberDecimal",
]);
const UUID_SUBTYPE = /^0?4$/;
const UUID_BYTES = 16;
/** No key is this long, so a longer object is not parsed. */
const MAX_LENGTH = 1024 * 1024;

interface Key {
  readonly text: string;
  readonly encoding: "utf8" | "base64";
}

/** Returns the key that a valid JSON object stands for, if it is the wrapper of a scalar. */
export function extendedJsonKey(json: string): Key | undefined {
  if (json.length > MAX_LENGTH) return undefined;
  const wrapper = JSON.parse(json) as Record<string, unknown>;
  const names = Object.keys(wrapper).toSorted().join();
  // Version 1 of the format has the subtype beside the data.
  if (names === "$binary,$type") return binaryKey(wrapper["$binary"], wrapper["$type"]);
  if (!Object.hasOwn(wrapper, names)) return undefined;
  const content = wrapper[names];
  if (names === "$binary" && isRecord(content)) {
    return binaryKey(content["base64"], content["subType"]);
  }
  const text = textOf(names, content);
  return text === undefined ? undefined : { text, encoding: "utf8" };
}

function textOf(name: string, content: unknown): string | undefined {
  if (name === "$date") return dateText(content);
  if (name === "$timestamp" && isRecord(content)) {
    const parts = [content["t"], content["i"]];
    return parts.every(Number.isSafeInteger) ? parts.join(":") : undefined;
  }
  return TEXT_WRAPPERS.has(name) && typeof content === "string" ? content : undefined;
}

/** A date has the same key whether it is written as text or as milliseconds. */
function dateText(content: unknown): string | undefined {
  const given = isRecord(content) ? content["$numberLong"] : content;
  const text = typeof given === "number" ? String(given) : given;
  if (typeof text !== "string") return undefined;
  const isMilliseconds = /^-?\d+$/.test(text);
  // Without an offset, the key would depend on this machine's time zone.
  if (!isMilliseconds && !/^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:?\d\d)$/.test(text))
    return undefined;
  const date = new Date(isMilliseconds ? Number(text) : text);
  return Number.isNaN(date.getTime()) ? undefined : date.toISOString();
}

function binaryKey(base64: unknown, subtype: unknown): Key | undefined {
  if (typeof base64 !== "string" || typeof subtype !== "string") return undefined;
  if (!UUID_SUBTYPE.test(subtype)) return { text: base64, encoding: "base64" };
  const bytes = Buffer.from(base64, "base64");
  if (bytes.length !== UUID_BYTES || bytes.toString("base64") !== base64) return undefined;
  const text = bytes.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  return { text, encoding: "utf8" };
}

/**
 * Encodes values as parts of keys, so that byte order is their natural order. Each part begins with
 * `#`, which sorts before everything within a part. See docs/formats/collections.md.
 *
 *   true → #b:true    42 → #n:b42    -42 → #n:Y57~    "New York" → #s:New%20York
 */
import { CollectionError, show } from "../model/errors.js";
import type { Scalar } from "../model/field-types.js";

export const SEPARATOR = "#";
/** Sorts after `#` and before everything within a part, so it ends the keys with equal parts. */
export const AFTER_PARTS = "$";
/** Stands for a missing or null value, and sorts before all others. */
export const NULL_PART = "#a:null";

const MAX_STRING_LENGTH = 1024;
// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are escaped
const ESCAPED = /[\x00-%{-\x7f]/g; // oxlint-disable-line no-control-regex
const PLAIN = /^[&-z]*$/;
const LONE_SURROGATE = /\p{Cs}/u;
/** The ISO form of a year that does not have four digits sorts out of order. */
const FAR_DATE = /^[+-]\d{6}-\d\d-\d\dT[\d:.]{12}Z$/;
/** Letters give the number of digits before the point. After the last one, three digits give it. */
const LENGTHS = "abcdefghijklmnopqrstuvwxyz";
const NEGATIVE_LENGTHS = "ZYXWVUTSRQPONMLKJIHGFEDCBA";

/**
 * @param subject names the value in an error
 * @throws CollectionError `COLLECTION_NOT_INDEXABLE`
 */
export function encodePart(value: unknown, subject: string, ignoreCase = false): string {
  if (typeof value === "string") return `#s:${encodeString(value, subject, ignoreCase)}`;
  if (typeof value === "number" && Number.isFinite(value)) return `#n:${encodeNumber(value)}`;
  if (typeof value === "boolean") return `#b:${value}`;
  const date = isDate(value) ? value.toJSON() : null;
  if (date !== null) return encodePart(date, subject, ignoreCase);
  const advice = Array.isArray(value) ? '; to index the elements of an array, add "[]"' : "";
  const reason = `must be a string, finite number, boolean or date, not ${kindOf(value)}${advice}`;
  throw notIndexable(subject, reason);
}

/** The values of consecutive parts. */
export function decodeParts(parts: string): Scalar[] {
  return parts.split(SEPARATOR).slice(1).map(decodeValue);
}

/** Compares by code point, which is the byte order of UTF-8. */
export function compareKeys(a: string, b: string): number {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at += 1;
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1);
}

export function notIndexable(subject: string, reason: string): CollectionError {
  return new CollectionError("COLLECTION_NOT_INDEXABLE", `${subject} ${reason}`);
}

export function kindOf(value: unknown): string {
  if (Array.isArray(value)) return "an array";
  if (isDate(value)) return Number.isNaN(value.getTime()) ? "an invalid date" : "a date";
  if (typeof value === "bigint" || typeof value === "function") return `a ${typeof value}`;
  return typeof value === "object" && value !== null ? "an object" : show(value);
}

function isDate(value: unknown): value is Date {
  return Object.prototype.toString.call(value) === "[object Date]";
}

/**
 * The detour through upper case equates "ß" with "ss". It would also equate the Turkish "ı" with "i",
 * which are different letters. A final sigma is replaced, so that `startsWith` can match it.
 */
function foldCase(text: string): string {
  const fold = (run: string): string => run.toUpperCase().toLowerCase();
  return text.toLowerCase().replace(/[^ı]+/g, fold).replaceAll("ς", "σ");
}

function encodeString(given: string, subject: string, ignoreCase: boolean): string {
  if (given.length > MAX_STRING_LENGTH) {
    throw notIndexable(
      subject,
      `has ${given.length} characters; the limit is ${MAX_STRING_LENGTH}`,
    );
  }
  if (given.length === 27 && FAR_DATE.test(given)) {
    throw notIndexable(subject, `is a date outside the years 0 to 9999: ${given}`);
  }
  const text = ignoreCase ? foldCase(given) : given;
  if (PLAIN.test(text)) return text;
  if (LONE_SURROGATE.test(text)) throw notIndexable(subject, "has a lone surrogate");
  // Each of the two escape characters lies in the range that it replaces, which keeps the order.
  return text.replace(ESCAPED, (character) => {
    const hex = character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0");
    return `${character <= "%" ? "%" : "|"}${hex}`;
  });
}

function encodeNumber(value: number): string {
  if (value >= 0 && Number.isSafeInteger(value)) {
    const integer = `${value}`;
    return LENGTHS[integer.length - 1] + integer;
  }
  const digits = plainDecimal(Math.abs(value));
  const point = digits.indexOf(".");
  const length = point < 0 ? digits.length : point;
  const letter = Math.min(length, LENGTHS.length) - 1;
  const rest = length < LENGTHS.length ? digits : `${String(length).padStart(3, "0")}${digits}`;
  // The final "~" makes -1 sort after -1.5.
  return value < 0 ? `${NEGATIVE_LENGTHS[letter]}${invert(rest)}~` : `${LENGTHS[letter]}${rest}`;
}

/** The shortest digits that identify a positive number, without an exponent. */
function plainDecimal(value: number): string {
  const text = String(value);
  if (!text.includes("e")) return text;
  const [mantissa = "", exponent] = text.split("e");
  const [digits, shift] = [mantissa.replace(".", ""), Number(exponent)];
  return shift > 0 ? digits.padEnd(shift + 1, "0") : `0.${"0".repeat(-shift - 1)}${digits}`;
}

function invert(digits: string): string {
  return digits.replace(/\d/g, (digit) => String(9 - Number(digit)));
}

function decodeValue(part: string): Scalar {
  const body = part.slice(2);
  if (part.startsWith("b:")) return body === "true";
  if (!part.startsWith("n:")) {
    return body.replace(/[%|]([\dA-F]{2})/g, (_, hex: string) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    );
  }
  const digits = body.slice(/^[zA]/.test(body) ? 4 : 1);
  return body.endsWith("~") ? -Number(invert(digits.slice(0, -1))) : Number(digits);
}

/**
 * Encodes values as parts of keys, so that byte order is their natural order. Each part begins with
 * `#`, which sorts before everything within a part. Collections store these forms, so they must not
 * change. See docs/formats/collections.md.
 *
 *   true → #b:true    42 → #n:b42    -42 → #n:Y57~    "New York" → #s:New%20York
 */

// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are escaped
const ESCAPED = /[\x00-%{-\x7f]/g; // oxlint-disable-line no-control-regex
const PLAIN = /^[&-z]*$/;
const LONE_SURROGATE = /\p{Cs}/u;
/**
 * A number begins with a letter for its count of digits before the point, so that 9 (`a9`) sorts
 * before 10 (`b10`). From 26 digits on, the letter is `z`, followed by the count in three digits.
 */
const LENGTHS = "abcdefghijklmnopqrstuvwxyz";
const NEGATIVE_LENGTHS = "ZYXWVUTSRQPONMLKJIHGFEDCBA";
/** What precedes the digits of a positive number, by the index of its letter. */
const POSITIVE_HEADS = /* @__PURE__ */ Array.from(LENGTHS, (letter) => `#n:${letter}`);

/** @returns `undefined` unless the value is a well-formed string, a finite number or a boolean */
export function encodeScalar(value: unknown): string | undefined {
  if (typeof value === "string") return encodeString(value);
  if (typeof value === "number" && Number.isFinite(value)) return encodeNumber(value);
  return typeof value === "boolean" ? `#b:${value}` : undefined;
}

export function isDate(value: unknown): value is Date {
  return Object.prototype.toString.call(value) === "[object Date]";
}

function encodeString(text: string): string | undefined {
  if (PLAIN.test(text)) return `#s:${text}`;
  if (LONE_SURROGATE.test(text)) return undefined;
  // `%` escapes the characters up to `%`, and `|` those from `{` on. Each escape character lies in
  // the range that it replaces, so escaping keeps the sort order.
  const escaped = text.replace(ESCAPED, (character) => {
    const hex = character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0");
    return `${character <= "%" ? "%" : "|"}${hex}`;
  });
  return `#s:${escaped}`;
}

function encodeNumber(value: number): string {
  if (value >= 0 && Number.isSafeInteger(value)) {
    const integer = `${value}`;
    return POSITIVE_HEADS[integer.length - 1] + integer;
  }
  return encodeDecimal(plainDecimal(Math.abs(value)), value < 0);
}

/**
 * Encodes a bigint so that it sorts among the numbers, and equals the number of the same value. The
 * digits of a large number only approximate its value. So a bigint is written as the nearest number
 * towards zero, with the difference as a fraction, which no number of that size has.
 * @returns `undefined` if it has more than 999 digits
 */
export function encodeBigint(value: bigint): string | undefined {
  const size = value < 0n ? -value : value;
  if (size <= Number.MAX_SAFE_INTEGER) return encodeNumber(Number(value));
  const shift = BigInt(size.toString(2).length - 53);
  const rest = BigInt.asUintN(Number(shift), size);
  const nearest = Number(size - rest);
  if (!Number.isFinite(nearest))
    return size < 10n ** 999n ? encodeDecimal(`${size}`, value < 0n) : undefined;
  const fraction = rest === 0n ? "" : `.${`${rest}`.padStart(`${1n << shift}`.length, "0")}`;
  return encodeDecimal(plainDecimal(nearest) + fraction, value < 0n);
}

/**
 * The inverse of {@link encodeBigint}. @param part without its leading `#`
 * @returns `undefined` if a number has the same part
 */
export function decodeBigint(part: string): bigint | undefined {
  if (!part.startsWith("n:") || part.length < 18) return undefined;
  const [whole = "", rest] = digitsOf(part.slice(2)).split(".");
  const nearest = Number(whole);
  const isNumber = nearest <= Number.MAX_SAFE_INTEGER || rest === undefined;
  if (Number.isFinite(nearest) && isNumber) return undefined;
  const size = rest === undefined ? BigInt(whole) : BigInt(nearest) + BigInt(rest);
  return part.endsWith("~") ? -size : size;
}

function encodeDecimal(digits: string, isNegative: boolean): string {
  const point = digits.indexOf(".");
  const length = point < 0 ? digits.length : point;
  const letter = Math.min(length, LENGTHS.length) - 1;
  const rest = length < LENGTHS.length ? digits : `${String(length).padStart(3, "0")}${digits}`;
  // The final "~" makes -1 sort after -1.5.
  if (isNegative) return `#n:${NEGATIVE_LENGTHS[letter]}${invert(rest)}~`;
  return POSITIVE_HEADS[letter] + rest;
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

/** The inverse of {@link encodeScalar}. @param part without its leading `#` */
export function decodeScalar(part: string): string | number | boolean {
  const body = part.slice(2);
  if (part.startsWith("b:")) return body === "true";
  if (!part.startsWith("n:")) {
    return body.replace(/[%|]([\dA-F]{2})/g, (_, hex: string) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    );
  }
  return body.endsWith("~") ? -Number(digitsOf(body)) : Number(digitsOf(body));
}

/** The absolute value of an encoded number, as text. */
function digitsOf(body: string): string {
  const digits = body.slice(/^[zA]/.test(body) ? 4 : 1);
  return body.endsWith("~") ? invert(digits.slice(0, -1)) : digits;
}

/**
 * Compares JSON as text, since `JSON.parse` rounds numbers and takes many times the text's memory.
 * Nothing here recurses, so no result depends on a replica's stack size.
 */

type Token = "{" | "}" | "name" | "string" | "number" | "space";

/** `sign` × 0.`digits` × 10^`exponent`. The digits neither begin nor end with a zero. */
export interface Decimal {
  readonly sign: number;
  readonly digits: string;
  readonly exponent: bigint;
}

/** Which numbers are rounded to doubles before they are compared. */
export type Rounding = "all" | "fractions" | "none";

interface Part {
  readonly name: string;
  text: string;
}

const NUMBER = /[-+.\deE]+/y;
/** A number of this form, with at most `PLAIN_LENGTH` characters, is already canonical. */
const PLAIN_NUMBER = /^(?:0|-?[1-9]\d*(?:\.\d*[1-9])?)$/;
const PLAIN_LENGTH = 15;
/** `%.17g` prints this many digits, and uses an exponent for numbers that have more. */
const DOUBLE_DIGITS = 17;

/** Visits the tokens of valid JSON, except for brackets, commas and words. A name includes its colon. */
function scan(text: string, visit: (token: Token, start: number, end: number) => void): void {
  for (let start = 0, end = 1; start < text.length; start = end, end += 1) {
    const char = text[start] as string;
    if (char === "{" || char === "}") visit(char, start, end);
    else if (char === '"') {
      while (text[end] !== '"') end += text[end] === "\\" ? 2 : 1;
      end += 1;
      const next = skipSpace(text, end);
      if (text[next] === ":") visit("name", start, (end = next + 1));
      else visit("string", start, end);
    } else if (char === "-" || (char >= "0" && char <= "9")) {
      NUMBER.lastIndex = start;
      NUMBER.test(text);
      visit("number", start, (end = NUMBER.lastIndex));
    } else if (char <= " ") visit("space", start, (end = skipSpace(text, end)));
  }
}

function skipSpace(text: string, start: number): number {
  let end = start;
  while (end < text.length && text.charCodeAt(end) <= 0x20) end += 1;
  return end;
}

export function toDecimal(number: string): Decimal {
  const [mantissa = "", power = "0"] = number.split(/e/i);
  const [whole = "", fraction = ""] = mantissa.split(".");
  const all = whole + fraction;
  const start = all.search(/[1-9]/);
  if (start < 0) return { sign: 0, digits: "", exponent: 0n };
  let end = all.length;
  while (all[end - 1] === "0") end -= 1;
  const exponent = BigInt(power) + BigInt(whole.length - start);
  return { sign: number[0] === "-" ? -1 : 1, digits: all.slice(start, end), exponent };
}

export function compareDecimals(a: Decimal, b: Decimal): number {
  if (a.sign !== b.sign) return a.sign - b.sign;
  if (a.exponent !== b.exponent) return a.exponent < b.exponent ? -a.sign : a.sign;
  if (a.digits === b.digits) return 0;
  return a.digits < b.digits ? -a.sign : a.sign;
}

/** Whether `JSON.parse` and `JSON.stringify` turn this JSON number into another. */
export function isRounded(number: string): boolean {
  const double = Number(number);
  if (!Number.isFinite(double)) return true;
  if (double === 0) return /^[-0.]*[1-9]/.test(number);
  // Doubles keep 15 digits, except near their smallest values.
  if (number.length <= PLAIN_LENGTH && Math.abs(double) > 1e-300) return false;
  const printed = String(double);
  return printed !== number && compareDecimals(toDecimal(printed), toDecimal(number)) !== 0;
}

/**
 * Whether a JSON number has a fractional part, or is a large double in the exponent form that
 * `%.17g` prints.
 */
export function isFraction(number: string): boolean {
  if (!Number.isFinite(Number(number))) return false;
  const { digits, exponent } = toDecimal(number);
  if (digits.length > exponent) return true;
  return /e/i.test(number) && digits.length <= DOUBLE_DIGITS && exponent > DOUBLE_DIGITS;
}

/** The numbers in valid JSON that pass a test, as doubles. */
export function findNumbers(text: string, test: (number: string) => boolean): Set<number> {
  const found = new Set<number>();
  scan(text, (token, start, end) => {
    const number = text.slice(start, end);
    if (token === "number" && test(number)) found.add(Number(number));
  });
  return found;
}

/**
 * Returns a canonical form of valid JSON, which is the same for texts that differ only in
 * formatting and field order. As in `JSON.parse`, the last of several fields with one name wins.
 */
export function canonicalJson(text: string, rounding: Rounding): string {
  /**
   * A stack. For each unclosed object it holds the text before the object, an unnamed part that
   * marks the opening brace, and one part for each finished field.
   */
  const parts: Part[] = [];
  let part: Part = { name: "", text: "" };
  let copied = 0;
  scan(text, (token, start, end) => {
    const given = text.slice(start, end);
    let canonical = "";
    if (token === "number") canonical = canonicalNumber(given, rounding);
    else if (token === "string") canonical = canonicalString(given);
    if (canonical === given) return;
    part.text += text.slice(copied, start) + canonical;
    copied = end;
    if (token === "{" || token === "name") {
      parts.push(part);
      part = { name: token === "{" ? "" : canonicalName(given), text: "" };
    } else if (token === "}") part = closeObject(parts, part);
  });
  return part.text + text.slice(copied);
}

/** Appends an object's sorted fields to the part that precedes it, and returns that part. */
function closeObject(parts: Part[], last: Part): Part {
  const fields: Part[] = [];
  // The last field gets a comma like the others, so that their original order leaves no trace.
  last.text += ",";
  for (let part = last; part.name !== ""; part = parts.pop() as Part) fields.push(part);
  fields.sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name));
  const outer = parts.pop() as Part;
  let object = "{";
  for (const [at, { name, text }] of fields.entries()) {
    // Unlike `join`, concatenation does not copy a nested object again at each level.
    if (name !== fields[at - 1]?.name) object += name + text;
  }
  outer.text += `${object}}`;
  return outer;
}

function canonicalString(string: string): string {
  return string.includes("\\") ? JSON.stringify(JSON.parse(string)) : string;
}

function canonicalName(name: string): string {
  return canonicalString(name.slice(0, -1).trimEnd());
}

function canonicalNumber(number: string, rounding: Rounding): string {
  if (number.length <= PLAIN_LENGTH && PLAIN_NUMBER.test(number)) return number;
  if (rounding === "all" || !isRounded(number)) return String(Number(number));
  if (rounding === "fractions" && isFraction(number)) return String(Number(number));
  const { sign, digits, exponent } = toDecimal(number);
  return `${sign}*${digits}^${exponent.toString(16)}`;
}

/**
 * Reads the `if` list from the valid JSON text of a transaction, to recover what `JSON.parse`
 * loses: exact numbers and repeated fields.
 * @returns the text of each condition's numeric `value`, by the condition's index
 * @throws what `invalid` returns, for a repeated field or a revision that is rounded
 */
export function checkConditionText(
  text: string,
  invalid: (field: string, problem: string) => Error,
): ReadonlyMap<number, string> {
  const values = new Map<number, string>();
  const names: string[] = [];
  const seen = new Set<string>();
  let index = -1;
  scan(text, (token, start, end) => {
    const given = text.slice(start, end);
    if (token === "{") names.push("");
    else if (token === "}") names.pop();
    else if (token === "name") names[names.length - 1] = canonicalName(given).slice(1, -1);
    if (names[0] !== "if" || names.length > 2) return;
    if (token === "{") index += 1;
    const field = names.length === 1 ? "if" : `if[${index}].${names[1]?.slice(0, 64)}`;
    if (token === "name") {
      if (seen.has(field)) throw invalid(field, "is given twice");
      seen.add(field);
    } else if (token === "number" && names[1] === "value") values.set(index, given);
    else if (token === "number" && isRounded(given)) throw invalid(field, "is not a safe integer");
  });
  return values;
}

/**
 * Checks that `JSON.parse` drops nothing from the valid JSON of a batch or transaction, since it
 * keeps only the last of repeated fields.
 * @throws what `invalid` returns, for a repeated field
 */
export function checkOperationText(
  text: string,
  invalid: (field: string, problem: string) => Error,
): void {
  /** For each open object, the names of its fields so far. */
  const objects: Set<string>[] = [];
  scan(text, (token, start, end) => {
    if (token === "{") objects.push(new Set());
    else if (token === "}") objects.pop();
    if (token !== "name") return;
    const name = canonicalName(text.slice(start, end)).slice(1, -1);
    if (objects.at(-1)?.has(name)) {
      const shown = name.slice(0, 64);
      if (objects.length === 1) throw invalid(shown, "is given twice");
      throw invalid("body", `has an object in which "${shown}" is given twice`);
    }
    objects.at(-1)?.add(name);
  });
}

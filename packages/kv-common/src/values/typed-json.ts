/**
 * The stored text of a value. It is always JSON, and the types that JSON lacks are noted in white
 * space. With `→` for a tab and `·` for a space, a date and a bigint are stored as
 *
 *     →·→·→{"id":1,"sent":→·"2030-01-05T00:00:00.000Z","cents":→··"1250"}
 *
 * The *mark* at the start says that the text has *notes*. Each note is a tab, followed by as many
 * spaces as its type's position in `KEPT_TYPES`. No serialized string or field name can imitate
 * either, since JSON escapes tabs. Other programs, including earlier releases, read plain JSON, and
 * drop the notes when they write it again. So a note is never stale.
 *
 * *Data* is what such a text holds: JSON data whose leaves may also have kept types.
 */
import { findNumbers, isFraction, isRounded } from "./exact-json.js";
import { isUnavailable, KEPT_TYPES, type KeptType, keptTypeOf, toKeptType } from "./kept-types.js";

const MARK = "\t \t \t";
const TAB = 9;
/**
 * A note and its part, which is a string, the JSON of a `Buffer`, or a whole value's integer. The
 * white space before a field's name is no note.
 */
const NOTED = /\t( +)("[^"\\\t]*"(?!\s*:)|\{"type":"Buffer","data":\[[\d,]*\]\}|-?\d+$)/g;
/** The start of the notes after those of the types that every runtime has. */
const LATER_NOTE = "\t     ";
/** A number holds every integer with fewer digits. */
const LONG_DIGITS = 16;
/** Matches each text with a number that parses as `Infinity`, and some others. */
const MAY_OVERFLOW = /\d[eE]\+?\d{3}|\d{200}/;
const NUMBER = /-?\d[\d.eE+-]*/y;

export function hasNotes(text: string): boolean {
  return text.charCodeAt(0) === TAB && text.startsWith(MARK);
}

export function hasBigintOrInstant(text: string): boolean {
  return hasNotes(text) && (text.includes('\t  "') || text.includes('\t     "'));
}

/** Writes data that has kept types or `-0`, which `JSON.stringify` would change. */
export function writeData(data: unknown): string {
  let isMarked = false as boolean;
  const write = (part: unknown): string => {
    if (typeof part === "number") return Object.is(part, -0) ? "-0" : `${part}`;
    if (Array.isArray(part)) return `[${part.map(write).join()}]`;
    const type = keptTypeOf(part);
    if (type !== undefined) {
      isMarked = true;
      // Conditions compare a whole value, so a bigint that is one has to be a JSON number.
      const isNumber = typeof data === "bigint";
      const json = isNumber ? `${data}` : JSON.stringify(type.write(part as never));
      return `\t${" ".repeat(KEPT_TYPES.indexOf(type) + 1)}${json}`;
    }
    if (typeof part !== "object" || part === null) return JSON.stringify(part);
    let fields = "";
    for (const [name, field] of Object.entries(part))
      fields += `${fields && ","}${JSON.stringify(name)}:${write(field)}`;
    return `{${fields}}`;
  };
  const text = write(data);
  return isMarked ? MARK + text : text;
}

/**
 * Parses a stored text for a read.
 * @throws SyntaxError, or as {@link checkReadable}
 */
export function readJson(text: string): unknown {
  const data = parseJson(text);
  checkReadable(text);
  return data;
}

/** Parses a stored text. Call {@link checkReadable} before the data is returned or stored again. */
export function parseJson(text: string): unknown {
  if (!hasNotes(text)) return JSON.parse(text);
  // Each noted part is parsed as `[Infinity, its number]`, which no written data contains.
  const values: unknown[] = [];
  const numbered = text.slice(MARK.length).replace(NOTED, (noted, spaces: string, json: string) => {
    const type = KEPT_TYPES[spaces.length - 1];
    const value = type && toKeptType(type, parsePart(json));
    // Somebody may have edited the text by hand.
    return value === undefined ? noted : `[1e999,${values.push(value) - 1}]`;
  });
  let missing = values.length;
  // Another program's text may contain it. Unlike a noted part, that is an array in plain JSON too.
  const restore = (part: unknown, plain: unknown): unknown => {
    if (typeof part !== "object" || part === null || missing === 0) return part;
    if (Array.isArray(part) && part[0] === Number.POSITIVE_INFINITY && !Array.isArray(plain)) {
      missing -= 1;
      return values[part[1] as number];
    }
    const parts = part as Record<string, unknown>;
    for (const name of Object.keys(parts))
      if (typeof parts[name] === "object")
        parts[name] = restore(parts[name], (plain as typeof parts | undefined)?.[name]);
    return part;
  };
  return restore(JSON.parse(numbered), MAY_OVERFLOW.test(text) ? JSON.parse(text) : undefined);
}

function parsePart(json: string): unknown {
  if (json.startsWith('"')) return json.slice(1, -1);
  return json.startsWith("{") ? JSON.parse(json) : json;
}

/**
 * Checks that parsing gives all that a valid text holds.
 * @param takesPlaceholders whether the caller only shows and copies values, and so needs no Temporal
 * @throws TypeError for a type that this runtime lacks, or an integer that a number would round
 */
export function checkReadable(text: string, takesPlaceholders = false): void {
  if (hasNotes(text)) {
    if (text.includes(LATER_NOTE))
      for (const [, spaces = ""] of text.matchAll(NOTED))
        checkAvailable(KEPT_TYPES[spaces.length - 1], takesPlaceholders);
    // A noted whole value is no number, even if it is written as one.
    if (text.charCodeAt(MARK.length) === TAB) return;
  }
  if (!mayRound(text)) return;
  // The digits may lie within a string.
  findNumbers(text, (number) => {
    if (!isRoundedInteger(number)) return false;
    throw new TypeError(
      `a number would round the stored integer ${number.slice(0, 40)}; read the text through a view with values: "string"`,
    );
  });
}

function checkAvailable(type: KeptType | undefined, takesPlaceholders: boolean): void {
  if (type === undefined) throw new TypeError("it has a type of a later release; upgrade Titan");
  if (takesPlaceholders || !isUnavailable(type)) return;
  throw new TypeError(
    `it has a Temporal.${type.name}, and this runtime has no Temporal; install a polyfill as the global Temporal`,
  );
}

function isRoundedInteger(number: string): boolean {
  return isRounded(number) && !isFraction(number);
}

/** Every read comes here, so it looks only at each sixteenth character, unless that is a digit. */
function mayRound(text: string): boolean {
  for (let at = LONG_DIGITS - 1; at < text.length; at += LONG_DIGITS) {
    if (!isDigit(text, at)) continue;
    if (!isDigit(text, at - LONG_DIGITS / 2) && !isDigit(text, at + LONG_DIGITS / 2)) continue;
    let start = at;
    while (start > 0 && isDigit(text, start - 1)) start -= 1;
    while (at < text.length && isDigit(text, at)) at += 1;
    if (at - start < LONG_DIGITS || text[start - 1] === "." || text[start - 1] === '"') continue;
    NUMBER.lastIndex = start;
    const [number = ""] = NUMBER.exec(text) ?? [];
    if (isRounded(number)) return true;
  }
  return false;
}

function isDigit(text: string, at: number): boolean {
  const code = at < text.length ? text.charCodeAt(at) : 0;
  return code >= 0x30 && code <= 0x39;
}

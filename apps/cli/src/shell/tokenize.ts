/**
 * Splits a line of the shell into words. It follows `sh`, but refuses the quotes and backslashes that
 * `sh` would drop from a word such as `{"a":1}` or `C:\dir`.
 *
 *     PUT  user:1  "Ada \"the\" first"  'as is: \n'  "\xff"
 *
 * - Words are separated by blanks, which are spaces and tabs. Quotes enclose a whole word, or the value of `--option=`.
 * - Single quotes: everything up to the next single quote, as it is.
 * - Double quotes: `\\ \" \' \n \r \t \0 \xNN` (a byte) `\u{H…}` (a character); any other backslash is refused.
 * - Outside quotes, a backslash is refused.
 * - A line whose first character is `#` is a comment. There are no variables and no globs.
 */

import { escapedByte } from "../encoding.js";
import { UsageError } from "../errors.js";

/** A word of a line. */
export interface Token {
  /** The word after unquoting. Bytes from `\xNN` are represented as in {@link escapedByte}. */
  readonly text: string;
  /** The word's position in the line, in UTF-16 units. `end` is exclusive. */
  readonly start: number;
  readonly end: number;
}

const BLANK = /[ \t]/;
const OPTION_NAME = /^--[a-z][a-z0-9-]*=$/;
const SIMPLE_ESCAPES: Readonly<Record<string, string>> = {
  "\\": "\\",
  '"': '"',
  "'": "'",
  n: "\n",
  r: "\r",
  t: "\t",
  0: "\0",
};

/** @throws UsageError for a misplaced quote or backslash, or an escape that means nothing */
export function tokenize(line: string): Token[] {
  const tokens: Token[] = [];
  if (line.trimStart().startsWith("#")) return tokens;
  for (let at = 0; at < line.length; at += 1) {
    const start = at;
    let text = "";
    while (at < line.length && !BLANK.test(line.charAt(at))) {
      const part = readPart(line, at);
      if (`'"`.includes(line.charAt(at))) {
        const isAtStart = at === start || OPTION_NAME.test(text);
        const isAtEnd = part.end === line.length || BLANK.test(line.charAt(part.end));
        if (!isAtStart || !isAtEnd)
          throw misplaced("quote within a word", isAtStart ? part.end - 1 : at);
      }
      text += part.text;
      at = part.end;
    }
    if (at > start) tokens.push({ text, start, end: at });
  }
  return tokens;
}

type Part = Omit<Token, "start">;

function readPart(line: string, at: number): Part {
  switch (line.charAt(at)) {
    case "'":
      return readSingleQuoted(line, at);
    case '"':
      return readDoubleQuoted(line, at);
    case "\\":
      throw misplaced("backslash outside quotes", at);
    default:
      return { text: line.charAt(at), end: at + 1 };
  }
}

function misplaced(what: string, at: number): UsageError {
  return new UsageError(
    `column ${at + 1}: a ${what} would not be kept; quote the whole word, as in '{"a":1}', 'C:\\dir' or "it's"`,
  );
}

function neverClosed(quote: string, at: number): UsageError {
  return new UsageError(
    `the ${quote} in column ${at + 1} is never closed; inside double quotes \\n is a line break`,
  );
}

function readSingleQuoted(line: string, opening: number): Part {
  const closing = line.indexOf("'", opening + 1);
  if (closing < 0) throw neverClosed("'", opening);
  return { text: line.slice(opening + 1, closing), end: closing + 1 };
}

function readDoubleQuoted(line: string, opening: number): Part {
  let text = "";
  let at = opening + 1;
  while (at < line.length) {
    const character = line.charAt(at);
    if (character === '"') return { text, end: at + 1 };
    const part = character === "\\" ? readEscape(line, at) : { text: character, end: at + 1 };
    text += part.text;
    at = part.end;
  }
  throw neverClosed('"', opening);
}

function readEscape(line: string, at: number): Part {
  const simple = SIMPLE_ESCAPES[line.charAt(at + 1)];
  if (simple !== undefined) return { text: simple, end: at + 2 };
  const rest = line.slice(at, at + 12);
  const byte = /^\\x([0-9a-f]{2})/i.exec(rest);
  if (byte !== null) return { text: escapedByte(Number.parseInt(byte[1] ?? "", 16)), end: at + 4 };
  const point = /^\\u\{([0-9a-f]{1,6})\}/i.exec(rest);
  const code = Number.parseInt(point?.[1] ?? "", 16);
  if (point !== null && code <= 0x10ffff && !(code >= 0xd800 && code <= 0xdfff)) {
    return { text: String.fromCodePoint(code), end: at + point[0].length };
  }
  throw new UsageError(
    `column ${at + 1}: inside double quotes a backslash begins one of \\\\ \\" \\' \\n \\r \\t \\0 ` +
      "\\xNN \\u{H}; single quotes disable escapes",
  );
}

/** Indents JSON token by token, so that numbers, escapes and duplicate names stay as written. */
import { createScanner } from "jsonc-parser";

export interface JsonToken {
  readonly text: string;
  readonly kind?: "name" | "string" | "literal";
}

/** Without a limit, the output would grow with the square of the nesting depth. */
const MAX_INDENT = 32;

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Whether a stored value notes types, such as dates, in its white space. Laying it out drops them. */
export function hasTypeNotes(text: string): boolean {
  return text.startsWith("\t \t \t");
}

/** Lays out the tokens that begin in the first `limit` characters of valid JSON. */
export function layOutJson(json: string, limit = json.length): JsonToken[] {
  const scanner = createScanner(json, true);
  const words: string[] = [];
  for (scanner.scan(); scanner.getTokenOffset() < Math.min(limit, json.length); scanner.scan()) {
    words.push(json.slice(scanner.getTokenOffset(), Math.min(limit, scanner.getPosition())));
  }
  const newline = (depth: number): string => `\n${"  ".repeat(Math.min(depth, MAX_INDENT))}`;
  const opens = (at: number): boolean => words[at] === "{" || words[at] === "[";
  const closes = (at: number): boolean => words[at] === "}" || words[at] === "]";
  let depth = 0;
  return words.map((text, at) => {
    if (opens(at)) return { text: closes(at + 1) ? text : text + newline(++depth) };
    if (closes(at)) return { text: opens(at - 1) ? text : newline(--depth) + text };
    if (text === ",") return { text: text + newline(depth) };
    if (text === ":") return { text: ": " };
    if (!text.startsWith('"')) return { text, kind: "literal" };
    return { text, kind: words[at + 1] === ":" ? "name" : "string" };
  });
}

export function indentJson(json: string): string {
  return layOutJson(json)
    .map(({ text }) => text)
    .join("");
}

/** Removes the white space between the tokens of valid JSON. */
export function compactJson(json: string): string {
  return layOutJson(json)
    .map(({ text }) => text.trim())
    .join("");
}

/** Reads a request's target. Keys are bytes, so nothing here normalizes a path or assumes UTF-8. */

import { invalidField } from "../model/kv/kv-error.js";

/** The scheme and authority of a target in absolute form (RFC 9112, section 3.2.2). */
const ORIGIN = /^https?:\/\/[^/?]*/i;
const ESCAPE = /%([\da-f]{2})?/gi;

export function splitTarget(target: string): { readonly path: string; readonly search: string } {
  const relative = target.startsWith("/") ? target : target.replace(ORIGIN, "");
  const mark = relative.indexOf("?");
  if (mark < 0) return { path: relative, search: "" };
  return { path: relative.slice(0, mark), search: relative.slice(mark + 1) };
}

/** @returns one character for each byte, as Node gives the URL @throws KvError `FIELD_INVALID` */
export function percentDecode(field: string, text: string): string {
  if (!text.includes("%")) return text;
  return text.replace(ESCAPE, (_escape, digits: string | undefined) => {
    if (digits !== undefined) return String.fromCharCode(Number.parseInt(digits, 16));
    throw invalidField(
      field,
      "% must be followed by two hexadecimal digits: write % itself as %25",
    );
  });
}

/** The decoded names and values of a query. As in a form, `+` is a space. */
export function* queryPairs(search: string): Generator<readonly [string, string], void> {
  for (const pair of search.replaceAll("+", " ").split("&")) {
    if (pair === "") continue;
    const mark = pair.includes("=") ? pair.indexOf("=") : pair.length;
    const name = percentDecode("query", pair.slice(0, mark));
    yield [name, percentDecode("query", pair.slice(mark + 1))];
  }
}

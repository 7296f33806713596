/** Sizes, counts, times and tables for people. */

import { stripVTControlCharacters } from "node:util";
import { escapeControls, formatCount } from "@titan/platform";
import { MARKS } from "./printable.js";
import type { Colors } from "./printer.js";

export { counted, formatCount, formatDuration, formatSize } from "@titan/platform";

/** `a`, `a or b`, `a, b or c`. */
export function oneOf(choices: readonly string[]): string {
  const allButLast = choices.length > 1 ? `${choices.slice(0, -1).join(", ")} or ` : "";
  return `${allButLast}${choices.at(-1)}`;
}

/** `1 key`, `1,200 keys`. */
export function keyCount(count: number): string {
  return `${formatCount(count)} key${count === 1 ? "" : "s"}`;
}

/** A time since the Unix epoch in UTC, to the second. One that no date can hold stays a number. */
export function formatTime(ms: number): string {
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? String(ms) : date.toISOString().replace(/\.\d+/, "");
}

/** Each column is as wide as its widest cell, not counting colour codes. A row is one line. */
export function table(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  { dim }: Colors,
): string {
  const widthOf = (text: string): number => stripVTControlCharacters(text).length;
  // Escape sequences stay, since they may be colours. The printer escapes those of users, and for a
  // terminal the marks.
  const lines = rows.map((row) => row.map((cell) => escapeControls(cell, `\u001b${MARKS}`)));
  const widths = head.map((title, at) =>
    Math.max(title.length, ...lines.map((row) => widthOf(row[at] ?? ""))),
  );
  const lineOf = (cells: readonly string[]): string =>
    cells
      .map((cell, at) => cell + " ".repeat(Math.max(0, (widths[at] ?? 0) - widthOf(cell))))
      .join("  ")
      .trimEnd();
  return [dim(lineOf(head)), ...lines.map(lineOf)].map((line) => `${line}\n`).join("");
}

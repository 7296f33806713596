/** Sizes, counts, times and tables for people. */

import { escapeControls, formatCount } from "@titan/platform";
import stringWidth from "fast-string-width";
import type { Colors } from "./printer.js";

export { counted, formatCount, formatDuration, formatSize } from "@titan/platform";

/** `a`, `a or b`, `a, b or c`. */
export function oneOf(choices: readonly string[]): string {
  const allButLast = choices.length > 1 ? `${choices.slice(0, -1).join(", ")} or ` : "";
  return `${allButLast}${choices.at(-1)}`;
}

/** `1 record`, `1,200 records`. */
export function countOf(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;
}

export function keyCount(count: number): string {
  return countOf(count, "key");
}

/** A time since the Unix epoch in UTC, to the second. One that no date can hold stays a number. */
export function formatTime(ms: number): string {
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? String(ms) : date.toISOString().replace(/\.\d+/, "");
}

/** Each column is as wide as its widest cell is on a terminal. A row is one line. */
export function table(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  { dim }: Colors,
): string {
  // Escape sequences stay, since they may be colours. The printer escapes those of users.
  const lines = rows.map((row) => row.map((cell) => escapeControls(cell, "\u001b")));
  const widths = head.map((title, at) =>
    Math.max(title.length, ...lines.map((row) => stringWidth(row[at] ?? ""))),
  );
  const lineOf = (cells: readonly string[]): string =>
    cells
      .map((cell, at) => cell + " ".repeat(Math.max(0, (widths[at] ?? 0) - stringWidth(cell))))
      .join("  ")
      .trimEnd();
  return [dim(lineOf(head)), ...lines.map(lineOf)].map((line) => `${line}\n`).join("");
}

/** Sizes, counts, times and tables for people. */

import { stripVTControlCharacters } from "node:util";
import { UNIT_MS } from "../quantities.js";
import type { Colors } from "./printer.js";

const SIZE_UNITS = ["bytes", "KiB", "MiB", "GiB", "TiB", "PiB"] as const;

/** `512 bytes`, `1.5 KiB`, `64 MiB`. */
export function formatSize(bytes: number): string {
  let size = bytes;
  let unit = 0;
  while (size >= 1024 && unit < SIZE_UNITS.length - 1) {
    size /= 1024;
    unit += 1;
  }
  const shown = unit === 0 || Number.isInteger(size) ? size.toFixed(0) : size.toFixed(1);
  return `${shown} ${SIZE_UNITS[unit] ?? ""}`;
}

/** `1,234,567`, whatever the locale. */
export function formatCount(count: number): string {
  return count.toLocaleString("en-US");
}

/** `1 replica`, `3 replicas`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** `a`, `a or b`, `a, b or c`. */
export function oneOf(choices: readonly string[]): string {
  const allButLast = choices.length > 1 ? `${choices.slice(0, -1).join(", ")} or ` : "";
  return `${allButLast}${choices.at(-1)}`;
}

/** `1 key`, `1,200 keys`. */
export function keyCount(count: number): string {
  return `${formatCount(count)} key${count === 1 ? "" : "s"}`;
}

/** The two largest units of a duration: `3d 4h`, `5m 2s`, `850ms`. */
export function formatDuration(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)}ms`;
  const parts = [
    [Math.floor(ms / UNIT_MS.d), "d"],
    [Math.floor(ms / UNIT_MS.h) % 24, "h"],
    [Math.floor(ms / UNIT_MS.m) % 60, "m"],
    [Math.floor(ms / UNIT_MS.s) % 60, "s"],
  ] as const;
  const first = parts.findIndex(([count]) => count > 0);
  const shown = parts.slice(first, first + 2).filter(([count]) => count > 0);
  return shown.map(([count, unit]) => `${count}${unit}`).join(" ");
}

/** A time since the Unix epoch in UTC, to the second. */
export function formatTime(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+/, "");
}

/** Each column is as wide as its widest cell, not counting colour codes. */
export function table(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  { dim }: Colors,
): string {
  const widthOf = (text: string): number => stripVTControlCharacters(text).length;
  const widths = head.map((title, at) =>
    Math.max(title.length, ...rows.map((row) => widthOf(row[at] ?? ""))),
  );
  const lineOf = (cells: readonly string[]): string =>
    cells
      .map((cell, at) => cell + " ".repeat(Math.max(0, (widths[at] ?? 0) - widthOf(cell))))
      .join("  ")
      .trimEnd();
  return [dim(lineOf(head)), ...rows.map(lineOf)].map((line) => `${line}\n`).join("");
}

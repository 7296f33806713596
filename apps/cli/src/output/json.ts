/** Keys and values in JSON output. */

import { jsonBytes, type LineEntry } from "@titan/kv-common/import";
import { escapeControls } from "@titan/platform";

export { formatEntryLine, jsonBytes } from "@titan/kv-common/import";

/** What is printed of an entry of a scan, or of a change in a watch. */
export interface ShownEntry {
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  readonly revision: number;
  readonly ttlMs?: number | undefined;
}

export function jsonLine(object: object, isTerminal: boolean): string {
  return shownJson(`${JSON.stringify(object)}\n`, isTerminal);
}

/**
 * Escapes lines of JSON for a terminal. A pipe or file gets them unchanged, because programs compare
 * and search those bytes.
 */
export function shownJson(lines: string, isTerminal: boolean): string {
  return isTerminal ? escapeControls(lines, "\n") : lines;
}

export function jsonEntry({ key, value, revision, ttlMs }: ShownEntry): object {
  return { key: jsonBytes(key), value: value && jsonBytes(value), revision, ttlMs };
}

export type ExportedEntry = ShownEntry & LineEntry;

/** Keys and values in JSON output. */
import { jsonBytes, type LineEntry } from "@titan/kv-common/import";

export { formatEntryLine, jsonBytes } from "@titan/kv-common/import";

/** What is printed of an entry of a scan, or of a change in a watch. */
export interface ShownEntry {
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
  readonly revision: number;
  readonly ttlMs?: number | undefined;
}

export function jsonLine(object: object): string {
  return `${JSON.stringify(object)}\n`;
}

/** As `jsonLine`, but also escapes the characters that JSON allows and that a terminal would obey. */
export function printableJsonLine(object: object): string {
  return jsonLine(object).replace(
    /[\u007f-\u009f\u2028-\u202e\u2066-\u2069]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

export function jsonEntry({ key, value, revision, ttlMs }: ShownEntry): object {
  return { key: jsonBytes(key), value: value && jsonBytes(value), revision, ttlMs };
}

export type ExportedEntry = ShownEntry & LineEntry;

/** Stored values as bytes. `json-data.ts` encodes them, and `typed-json.ts` describes their text. */

import { TextDecoder } from "node:util";
import { stringifyJson } from "./json-data.js";
import { checkJson } from "./json-syntax.js";
import { readJson } from "./typed-json.js";

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function decodeJson(bytes: Uint8Array): unknown {
  return readJson(decoder.decode(bytes));
}

/** @returns undefined unless the bytes are JSON */
export function jsonText(bytes: Uint8Array): string | undefined {
  try {
    const text = decoder.decode(bytes);
    return checkJson(text).faultAt === undefined ? text : undefined;
  } catch {
    return undefined;
  }
}

/** @throws TypeError with the path of the first part that would not read back */
export function encodeJson(value: unknown): Uint8Array {
  return Buffer.from(stringifyJson(value), "utf8");
}

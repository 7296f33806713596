/** The entry point for reading and writing import files. Start at `entry-reader.ts`. */

export { checkJson } from "../values/json-syntax.js";
export { bufferOf, formatEntryLine, jsonBytes, type LineEntry } from "./entry-line.js";
export { EntryReader, lastCompleteLine } from "./entry-reader.js";
export { excerpt, InputError, type Position, positionText } from "./input-error.js";
export { type DirectWrite, LiveCollections } from "./live-collections.js";
export { MAX_RECORD_LENGTH } from "./record-limit.js";
export { decodeBytes, type ImportEntry, type ImportOptions, JSON_FORMATS } from "./records.js";
export { decodeText } from "./text.js";

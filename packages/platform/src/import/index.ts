export { checkImportOptions, EntryReader, lastCompleteLine } from "./entry-reader.js";
export { excerpt, InputError, type Position, positionText } from "./input-error.js";
export { MAX_RECORD_LENGTH } from "./json-scanner.js";
export {
  decodeBytes,
  type Field,
  type ImportEntry,
  type ImportOptions,
  JSON_FORMATS,
  normalizeName,
  type RecordDecoder,
} from "./records.js";
export { decodeText, peek } from "./text.js";

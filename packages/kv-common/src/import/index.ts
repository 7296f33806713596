/** The entry point for reading and writing import files. Start at `entry-reader.ts`. */

export { checkJson } from "../values/json-syntax.js";
export { CollectionGuard, isCollectionKey } from "./collection-guard.js";
export { bufferOf, formatEntryLine, jsonBytes, type LineEntry } from "./entry-line.js";
export { type EntryReader, type ImportTarget, SIBLINGS_LOST } from "./entry-reader.js";
export {
  excerpt,
  InputError,
  lastCompleteLine,
  lossError,
  type Position,
  positionText,
} from "./input-error.js";
export { KeyMemory } from "./key-memory.js";
export {
  findOwners,
  type KeyReader,
  type Owner,
  ownerInRange,
  ownerOfKey,
  rawWriteRefusal,
} from "./key-owners.js";
export { type DirectWrite, LiveCollections } from "./live-collections.js";
export { MAX_RECORD_LENGTH } from "./record-limit.js";
export {
  decodeBytes,
  IMPORT_FORMATS,
  type ImportEntry,
  type ImportOptions,
  normalizeName,
} from "./records.js";
export { readStoreKeys } from "./store-keys.js";
export { decodeText } from "./text.js";
export { TextMemory } from "./text-memory.js";

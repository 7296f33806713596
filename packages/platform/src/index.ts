export { isBytes, isError, isRangeError, posixCode, reasonOf } from "./any-realm.js";
export { bootId } from "./boot-id.js";
export { ByteReader, ByteWriter, MalformedBytes } from "./bytes.js";
export { DirectoryInUse, DirectoryLock } from "./directory-lock.js";
export { availableBytes, isUnableToSync, syncNames } from "./disk-limits.js";
export { type DirectoryHold, HeldDirectory, holdOnDisk } from "./held-directory.js";
export {
  checkOptions,
  misnamedOptionCheck,
  type OptionNames,
  unknownOption,
} from "./option-names.js";
export { MachineProcesses } from "./process-table.js";
export { isAbortSignal, onAbort } from "./shared-abort.js";
export {
  createSyncedFile,
  readSmallFile,
  replaceFile,
  unlinkIfPresent,
} from "./small-file.js";
export type { StandardSchema } from "./standard-schema.js";
export { monotonicMs, nextTick, pause, schedule, turnOfEventLoop } from "./timers.js";
export { utf8ToBytes } from "./utf-8.js";
export {
  bytesValues,
  type Change,
  checkUntouched,
  type InputOf,
  type JsonInput,
  type JsonValue,
  jsonValues,
  REMOVE,
  type Remove,
  resolveValues,
  stringValues,
  type ValueCodec,
  type ValueOf,
  type ValuesOption,
} from "./values.js";

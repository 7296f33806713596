export { isBytes, isError, isRangeError, posixCode, reasonOf } from "./any-realm.js";
export { ByteReader, ByteWriter, MalformedBytes } from "./bytes.js";
export { ChurnMap, ChurnSet } from "./churn-map.js";
export { type ConditionContext, casCondition, parseCondition } from "./condition-arguments.js";
export {
  type ComparedEntry,
  type Comparison,
  type Condition,
  conditionHolds,
  isOrdering,
  jsonOperandProblem,
} from "./conditions.js";
export { DirectoryInUse, DirectoryLock } from "./directory/directory-lock.js";
export { HeldDirectory } from "./directory/held-directory.js";
export { counted, formatCount, formatDuration, formatSize } from "./format.js";
export { HoldIndex } from "./hold-index.js";
export { allowPingsWhileDraining } from "./http2-drain.js";
export { isRecord } from "./json-values.js";
export { isWithin, type KeyBounds, type KeySpan, spanOf } from "./key-span.js";
export { KeyTurns } from "./key-turns.js";
export {
  fromEntry,
  fromRead,
  fromTxnResult,
  type TxnStepResult,
  toCondition,
} from "./kv-messages.js";
export { guardListener, guardRejection, warnOfFailure } from "./listeners.js";
export { NodeFileSystem } from "./node/node-file-system.js";
export { NodeProcessTable } from "./node/process-table.js";
export {
  checkOptions,
  misnamedOptionCheck,
  type OptionNames,
  unknownOption,
} from "./option-names.js";
export type {
  BasicClock,
  BasicFileHandle,
  BasicFileStat,
  BasicFileSystem,
  Clock,
  DirectoryGuard,
  DirectoryHold,
  FileHandle,
  FileStat,
  FileSystem,
  OpenMode,
  ProcessIdentity,
  ProcessTable,
  Random,
  Uptime,
} from "./ports.js";
export { isAbortSignal, onAbort } from "./shared-abort.js";
export { AFTER_ALL_KEYS, SortedMap, type TextSpan } from "./sorted-map.js";
export { SpanTree } from "./span-tree.js";
export type { StandardSchema } from "./standard-schema.js";
export { SystemClock, SystemRandom } from "./system/clock-and-random.js";
export { availableBytes, isHeldOpen, isUnableToSync, syncNames } from "./system/disk-limits.js";
export { AddressPool, freeAddress, freeAddresses } from "./system/free-addresses.js";
export { memoryLimit } from "./system/memory-limit.js";
export { bootId } from "./system/process-identity.js";
export {
  createSyncedFile,
  readSmallFile,
  replaceFile,
  unlinkIfPresent,
} from "./system/small-file.js";
export { monotonicMs, nextTick, pause, schedule, turnOfEventLoop } from "./system/timers.js";
export type {
  ActiveTransaction,
  ActiveTransactionCallback,
  Transaction,
  TransactionCallback,
  TransactionEntry,
  TransactionOptions,
  TransactionPutOptions,
  TransactionRange,
} from "./transaction/api.js";
export type {
  BufferedWrite,
  CommitRequest,
  CommitResult,
  KeyRead,
  PageRequest,
  RangePage,
  RangeRead,
  TransactionBackend,
  TransactionCall,
  TransactionCoding,
  TransactionLimits,
} from "./transaction/backend.js";
export { outsideTransactions } from "./transaction/nesting.js";
export { TransactionRunner } from "./transaction/runner.js";
export { type RawEntry, SKIPPED, skippingErrors, takeDecodable } from "./undecodable.js";
export { checkCounter, completeUpdate, constrainsCounters, counterSum } from "./value-changes.js";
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
  type ResolvedCodec,
  resolveValues,
  stringValues,
  utf8ToBytes,
  type ValueCodec,
  type ValueOf,
  type ValuesOption,
} from "./values.js";

export { continuingScan } from "./api/continuing-scan.js";
export { classifyError, type ErrorKind } from "./api/errors.js";
export type { KeyValueStore } from "./api/key-value-store.js";
export type * from "./api/requests.js";
export type { TitanStore } from "./api/titan-store.js";
export type * from "./api/watch.js";
export * from "./call-options.js";
export {
  boundToBytes,
  CLIENT_ERROR_MARK,
  copyOf,
  MAX_KEY_BYTES,
  OWNER_DIGITS,
  OWNER_MARK,
} from "./client-rules.js";
export {
  AS_JSON_VIEW,
  type ConditionContext,
  casCondition,
  parseCondition,
} from "./condition-arguments.js";
export {
  type ComparedEntry,
  ComparedValue,
  type Condition,
  conditionHolds,
  conditionTest,
  isOrdering,
  jsonOperandProblem,
  needsExactNumbers,
} from "./conditions.js";
export { checkConditionText, checkOperationText } from "./exact-json.js";
export { HoldIndex } from "./hold-index.js";
export { type ItemPlaces, placesIn } from "./item-identity.js";
export { isSameJson } from "./json-merge.js";
export { formatPath, type JsonPath } from "./json-path.js";
export { decodeScalar, encodeScalar, isDate } from "./key-parts.js";
export {
  isWithin,
  type KeyBounds,
  type KeySpan,
  keyAfter,
  nameInKeyspace,
  prefixEnd,
  spanOf,
  toLatin1,
} from "./key-span.js";
export { KeyTurns, type Turn } from "./key-turns.js";
export {
  fromEntry,
  fromRead,
  fromTxnResult,
  type TxnStepResult,
  toCondition,
} from "./kv-messages.js";
export { mapList } from "./map-list.js";
export { mergeUpdate, type Update } from "./merge-update.js";
export {
  PART_OF,
  type PartOptions,
  statedTimeoutMs,
  type WholeCall,
  withTimeLeft,
} from "./partial-call.js";
export { listEntries } from "./put-entries.js";
export {
  boundedPage,
  type FetchedPage,
  type FetchedRow,
  type FetchOptions,
  type FetchOutcome,
  type FetchRequest,
  fetchedBytes,
  fillPage,
  offerScanAndFetch,
  type ScanAndFetch,
  scanAndFetchOf,
} from "./scan-and-fetch.js";
export { type Admission, MAX_WAITING_CALLS } from "./scheduling/admission.js";
export { LeaderTurns, type TurnAnswer, type TurnTerms } from "./scheduling/leader-turns.js";
export { Lines } from "./scheduling/lines.js";
export { TRANSACTION_SLOTS } from "./scheduling/slot-limit.js";
export type { Applicant, Ticket } from "./scheduling/ticket.js";
export { SchemaEncoder } from "./schema-encoder.js";
export { codecsAt, featuresOf, mapFields, outputOf, unwrapped } from "./schema-fields.js";
export { AFTER_ALL_KEYS, SortedMap, type TextSpan } from "./sorted-map.js";
export { SpanTree } from "./span-tree.js";
export { conform, isStandardSchema, type StandardSchema } from "./standard-schema.js";
export type {
  ActiveTransaction,
  ActiveTransactionCallback,
  SchedulingOptions,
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
  RemoteTurn,
  SnapshotBackend,
  TransactionBackend,
  TransactionCall,
  TransactionCoding,
  TransactionLimits,
} from "./transaction/backend.js";
export { Priority } from "./transaction/priority.js";
export {
  AFTER,
  COLLECTION,
  COUNT,
  type Counting,
  EXPECT,
  type Expectation,
  type Expecting,
  KEYS_ONLY,
  ONLY_PREFIX,
  ORIGIN,
  type Origin,
  READ_ONLY,
  RECORD_WRITE,
  type RecordWrite,
  type RunOptions,
} from "./transaction/record-write.js";
export { TransactionRunner } from "./transaction/runner.js";
export { decodeKey, encodeKey, type KeyPart, keyPrefix } from "./tuple-keys.js";
export { type RawEntry, SKIPPED, skippingErrors, takeDecodable } from "./undecodable.js";
export { applyChange, isThenable, retryConflicts, type UpdateCoding } from "./update.js";
export { checkCounter, completeUpdate, constrainsCounters, counterSum } from "./value-changes.js";
export { attempt, contentOf, hasParts } from "./value-parts.js";
export {
  bytesValues,
  type Change,
  type CodecOption,
  type InputOf,
  type JsonInput,
  type JsonValue,
  jsonValues,
  REMOVE,
  type Remove,
  type ResolvedCodec,
  resolveValues,
  stringValues,
  type UncheckedValues,
  utf8ToBytes,
  type ValueCodec,
  type ValueOf,
  type ValuesOption,
} from "./values.js";
export { WaitingTake } from "./waiting-take.js";
export { reverse, storedForm } from "./zod-codecs.js";

/** `txn`: checks conditions and writes one of two lists as a batch. `cas` is a special case. */
import { checkOptions, type OptionNames } from "@titan/platform";
import { keyBytes, toBytes } from "../bytes.js";
import { batchRecords, toList } from "../call-arguments.js";
import type { SyncMode } from "../options.js";
import type { Store } from "../store.js";
import type { QueuedRecord } from "../write/write-backlog.js";
import { type Decision, type LatestState, toKeyText, type Version } from "./latest-state.js";
import type {
  CasRequest,
  Comparison,
  Key,
  TxnAnswer,
  TxnCompare,
  TxnOperation,
  TxnRequest,
  TxnResult,
} from "./requests.js";

const TXN_FIELDS: OptionNames<TxnRequest<unknown>> = { if: true, then: true, otherwise: true };
const CAS_FIELDS = { expected: true, value: true, remove: true, ttlMs: true };
const COMPARISONS: Readonly<Record<Comparison, (order: number) => boolean>> = {
  equal: (order) => order === 0,
  "not-equal": (order) => order !== 0,
  less: (order) => order < 0,
  greater: (order) => order > 0,
};

type Encode<W> = (value: W) => Uint8Array;
type ByteResult = TxnResult<Uint8Array, Uint8Array>;

interface Condition {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
  holdsFor(version: Version | undefined): boolean;
}

interface Operation extends QueuedRecord {
  readonly type: "put" | "delete" | "get";
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

export function transact<W>(
  state: LatestState,
  request: TxnRequest<W>,
  encode: Encode<W>,
  sync: SyncMode,
): Promise<ByteResult> {
  const { store } = state;
  checkOptions(request, TXN_FIELDS, "txn()");
  const conditions = toList(request.if, "if").map((one) => toCondition(store, one, encode));
  const onSuccess = toOperations(store, toList(request.then, "then"), encode);
  const onFailure = toOperations(store, toList(request.otherwise, "otherwise"), encode);
  const bytes = [...conditions, ...onSuccess, ...onFailure].reduce(
    (sum, { key, value }) => sum + key.length + (value?.length ?? 0),
    0,
  );
  return state.change(bytes, sync, () => {
    const succeeded = conditions.every((one) => one.holdsFor(state.find(one.key)));
    return perform(state, succeeded ? onSuccess : onFailure, succeeded);
  });
}

/** The transaction that does a `cas`, and reads the key if it is not as expected. */
export function casTransaction<W>(key: Key, request: CasRequest<W>): TxnRequest<W> {
  checkOptions(request, CAS_FIELDS, "cas()");
  const { expected, value, ttlMs } = request;
  const removes = request.remove === true;
  if (removes ? value !== undefined || ttlMs !== undefined : value === undefined) {
    throw new TypeError("cas() takes either a value (and perhaps ttlMs) or remove: true");
  }
  let condition: TxnCompare<W>;
  if (expected === "absent" || expected === "present") {
    condition = { key, exists: expected === "present" };
  } else if (expected?.value === undefined) {
    throw new TypeError('expected must be "absent", "present" or { value }');
  } else {
    checkOptions(expected, { value: true }, "expected");
    condition = { key, value: expected.value };
  }
  return {
    if: [condition],
    then: [value === undefined ? { type: "delete", key } : { type: "put", key, value, ttlMs }],
    otherwise: [{ type: "get", key }],
  };
}

function toCondition<W>(store: Store, compare: TxnCompare<W>, encode: Encode<W>): Condition {
  const key = keyBytes(compare.key, store.options.maxKeyBytes);
  if ("exists" in compare && typeof compare.exists === "boolean") {
    checkOptions(compare, { key: true, exists: true }, "a condition with exists");
    const { exists } = compare;
    return { key, value: undefined, holdsFor: (version) => (version !== undefined) === exists };
  }
  if (!("value" in compare)) throw new TypeError("a condition has a value or a boolean exists");
  checkOptions(compare, { key: true, value: true, is: true }, "a condition with a value");
  const { is = "equal" } = compare;
  if (!Object.hasOwn(COMPARISONS, is)) {
    throw new TypeError(`is must be one of ${Object.keys(COMPARISONS).join(", ")}: ${is}`);
  }
  const value = encode(compare.value);
  const holdsFor = (version: Version | undefined): boolean =>
    version ? COMPARISONS[is](Buffer.compare(version.read(), value)) : is === "not-equal";
  return { key, value, holdsFor };
}

function toOperations<W>(
  store: Store,
  given: readonly TxnOperation<W>[],
  encode: Encode<W>,
): Operation[] {
  const writes = given
    .filter((one) => one.type !== "get")
    .map((one) => (one.type === "put" ? { ...one, value: encode(one.value) } : one));
  const records = batchRecords(store, writes);
  let next = 0;
  return given.map((operation) => {
    const { type } = operation;
    const key = keyBytes(operation.key, store.options.maxKeyBytes);
    if (type === "get") {
      checkOptions(operation, { type: true, key: true }, "a get of txn()");
      return { type, key, value: undefined, expiresAt: 0 };
    }
    const { value, expiresAt } = records[next++] as QueuedRecord;
    return { type, key, value: value === undefined ? value : toBytes(value, "value"), expiresAt };
  });
}

/** Each operation sees the writes of those before it. */
function perform(
  state: LatestState,
  operations: readonly Operation[],
  succeeded: boolean,
): Decision<ByteResult> {
  const written = new Map<string, Operation>();
  const find = (key: Uint8Array): Version | undefined => {
    const own = written.get(toKeyText(key));
    if (own === undefined) return state.find(key);
    const { value, expiresAt } = own;
    if (value === undefined || state.store.time.hasExpired(expiresAt)) return undefined;
    return { key, expiresAt, read: () => new Uint8Array(value) };
  };
  const answers = operations.map((operation): TxnAnswer<Uint8Array, Uint8Array> => {
    const { type, key } = operation;
    const old = type === "put" ? undefined : find(key);
    if (type === "get") return { type, entry: old && state.entryOf(old) };
    written.set(toKeyText(key), operation);
    return type === "put" ? { type } : { type, existed: old !== undefined };
  });
  return { records: [...written.values()], result: { succeeded, answers } };
}

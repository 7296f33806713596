/** Converts callers' arguments into gRPC messages, and responses into results. */

import { isDeepStrictEqual } from "node:util";
import {
  bytesValues,
  type Condition,
  type ConditionContext,
  casCondition,
  checkTxnFields,
  parseCondition,
  type RawEntry,
  type ResolvedCodec,
  SKIPPED,
  skippingErrors,
} from "@titan/kv-common";
import { checkOptions, isBytes, reasonOf } from "@titan/platform";
import {
  type BatchRequest,
  type Compare,
  type CompareAndSetRequest,
  type CompareAndSetResponse,
  CompareOperator,
  Consistency,
  type GetResponse,
  type IncrementRequest,
  type KeyValue,
  type PutRequest,
  type TxnRequest as TxnMessage,
  type TxnResponse,
  type ReadOptions as WireReadOptions,
} from "@titan/proto";
import { afterCall, ClientError, type DecodeOptions, notApplied } from "./errors.js";
import { asCondition, ReturnedEntry } from "./expectations.js";
import {
  copyOf,
  type Key,
  type KeysOption,
  keyFromBytes,
  keyToBytes,
  NO_BYTES,
  toLatin1,
} from "./keys.js";
import { checkInteger, checkOptional } from "./options.js";
import { isQuorumLevel } from "./quorum-options.js";
import type {
  BatchOperation,
  CasRequest,
  CasResult,
  Entry,
  GetOptions,
  IncrementOptions,
  KeyEntry,
  TxnAnswer,
  TxnCompare,
  TxnOperation,
  TxnRequest,
  TxnResult,
} from "./requests.js";

const NO_RESULT = "the server returned no result for an operation of the transaction";
const OPERATORS = {
  equal: CompareOperator.EQUAL,
  "not-equal": CompareOperator.NOT_EQUAL,
  less: CompareOperator.LESS,
  greater: CompareOperator.GREATER,
} as const;

/**
 * The allowed fields of an entry. The last three let the result of a read or watch be written back.
 */
export const ENTRY_FIELDS = {
  key: true,
  value: true,
  ttlMs: true,
  revision: true,
  shard: true,
  siblings: true,
};
/** A delete may have a put's fields too, so that watch events can be written back. */
const OPERATION_FIELDS = { type: true, ...ENTRY_FIELDS } as const;
const GET_FIELDS = { type: true, key: true } as const;

export type KeyCondition = Condition & { readonly key: Uint8Array };

/** A checked and encoded `TxnRequest`. */
export interface Transaction extends Pick<TxnMessage, "then" | "otherwise"> {
  readonly conditions: readonly KeyCondition[];
}

export class MessageCodec<V, K extends Key> {
  readonly values: ResolvedCodec<V>;
  /** Set in the views of collections and queues. */
  readonly skipDefaultTtl: true | undefined;
  readonly #keys: KeysOption;
  readonly #maxMessageBytes: number;
  /** "" is the default keyspace. */
  readonly #keyspace: string;
  readonly #conditionContext: ConditionContext;

  constructor(
    values: ResolvedCodec<V>,
    keys: KeysOption,
    maxMessageBytes: number,
    keyspace: string,
    skipsDefaultTtl = false,
  ) {
    this.values = values;
    this.skipDefaultTtl = skipsDefaultTtl || undefined;
    this.#keys = keys;
    this.#maxMessageBytes = maxMessageBytes;
    this.#keyspace = keyspace;
    const encode = (value: V) => this.value(value);
    this.#conditionContext = { codec: values, hasRevisions: true, encode };
  }

  withValues<T>(values: ResolvedCodec<T>, skipsDefaultTtl = false): MessageCodec<T, K> {
    const skips = skipsDefaultTtl || this.skipDefaultTtl;
    return new MessageCodec(values, this.#keys, this.#maxMessageBytes, this.#keyspace, skips);
  }

  /** @throws TypeError if the codec refuses the value, RangeError if no message could hold it */
  value(value: V): Uint8Array {
    let bytes: Uint8Array;
    try {
      bytes = this.values.encode(value);
    } catch (cause) {
      const why = reasonOf(cause);
      throw new TypeError(`the value cannot be stored as ${this.values.name}: ${why}`, { cause });
    }
    if (!isBytes(bytes)) {
      throw new TypeError(`the ${this.values.name} codec did not return a Uint8Array`);
    }
    if (bytes.length > this.#maxMessageBytes) {
      throw new RangeError(
        `the value has ${bytes.length} bytes, more than maxMessageBytes (${this.#maxMessageBytes})`,
      );
    }
    return bytes === value ? copyOf(bytes) : bytes;
  }

  /** Decodes a stored value. @throws ClientError `CLIENT_DECODE_FAILED` */
  decode(bytes: Uint8Array, key: Uint8Array): V {
    try {
      return this.values.decode(bytes);
    } catch (cause) {
      const problem = `the value of ${printable(key)} is not ${this.values.name}`;
      const message = `${problem}; read it as "bytes" (${reasonOf(cause)})`;
      throw notApplied("CLIENT_DECODE_FAILED", message, { cause, key });
    }
  }

  /** Decodes the results of `getMany`. A value that goes to `onError` counts as missing. */
  resultDecoder({ onError }: DecodeOptions): (key: Uint8Array, read: GetResponse) => V | undefined {
    const decode = skippingErrors(({ key, value }: RawEntry) => this.decode(value, key), onError);
    return (key, { found, value }) => {
      const decoded = found ? decode({ key, value }) : undefined;
      return decoded === SKIPPED ? undefined : decoded;
    };
  }

  /** Whether keys and values are returned as bytes, so that every entry decodes. */
  get isRaw(): boolean {
    return this.#keys === "bytes" && this.values.decode === bytesValues.decode;
  }

  entry({ key, value, revision, ttlMs, versions }: KeyValue): Entry<V, K> {
    const entry = { key: this.key(key), value: this.decode(value, key), revision };
    const result = ttlMs === undefined ? entry : { ...entry, ttlMs };
    return ReturnedEntry.mark(
      versions === undefined ? result : { ...result, siblings: versions.count },
    );
  }

  keyEntry({ key, revision, ttlMs }: KeyValue): KeyEntry<K> {
    const entry = { key: this.key(key), revision };
    return ttlMs === undefined ? entry : { ...entry, ttlMs };
  }

  put(key: Key, value: V, ttlMs: number | undefined, quorum?: PutRequest["quorum"]): PutRequest {
    return {
      key: keyToBytes(key),
      value: this.value(value),
      keyspace: this.#keyspace,
      ttlMs: checkOptional(ttlMs, "ttlMs"),
      writeId: undefined,
      quorum,
    };
  }

  batch(operations: readonly BatchOperation<V>[], allowNonAtomic = false): BatchRequest {
    if (!Array.isArray(operations)) throw new TypeError("a batch must be an array of operations");
    const messages = convertEach(operations, "operations", (operation) => ({
      operation: this.#writeOperation(operation),
    }));
    return { operations: messages, keyspace: this.#keyspace, writeId: undefined, allowNonAtomic };
  }

  /** The message expects only the first of the conditions, and compares a value as bytes. */
  compareAndSet(
    givenKey: Key,
    request: CasRequest<V>,
  ): { message: CompareAndSetRequest; conditions: KeyCondition[] } {
    const key = keyToBytes(givenKey);
    const context = this.#conditionContext;
    const isWritten = (value: unknown): boolean => isSameValue(value, request.value);
    const checked = request?.expected
      ? { ...request, expected: asCondition(request.expected, this.values, isWritten) }
      : request;
    const expectations = parseCondition(casCondition(checked, context), context);
    const named = (request.expected as { readonly key?: Key }).key;
    if (named !== undefined && nameOf(named) !== nameOf(key)) {
      throw new TypeError("the option expected is an entry of another key");
    }
    const message: CompareAndSetRequest = {
      key,
      expected: expectations.map(toExpected)[0],
      update:
        request.remove === true
          ? { $case: "remove", value: true }
          : { $case: "newValue", value: this.value(request.value) },
      keyspace: this.#keyspace,
      ttlMs: checkOptional(request.ttlMs, "ttlMs"),
      writeId: undefined,
    };
    return { message, conditions: expectations.map((one) => ({ ...one, key })) };
  }

  increment(key: Key, delta: number, { ttlMs, initialTtlMs }: IncrementOptions): IncrementRequest {
    const request = {
      key: keyToBytes(key),
      delta: checkInteger(delta, "delta", Number.MIN_SAFE_INTEGER),
      keyspace: this.#keyspace,
      ttlMs: checkOptional(ttlMs, "ttlMs"),
      writeId: undefined,
    };
    if (initialTtlMs === undefined) return request;
    if (ttlMs !== undefined) throw new TypeError("specify ttlMs or initialTtlMs, not both");
    return { ...request, ttlMs: checkOptional(initialTtlMs, "initialTtlMs"), keepTtl: true };
  }

  casResult({ applied, revision, current }: CompareAndSetResponse): CasResult<V, K> {
    if (applied) return { applied, revision };
    return { applied, current: current === undefined ? undefined : this.entry(current) };
  }

  txn(request: TxnRequest<V>): Transaction {
    checkTxnFields(request, "the request of txn()");
    const { if: conditions = [], then = [], otherwise = [] } = request;
    const operation = (one: TxnOperation<V>) => ({ operation: this.#txnOperation(one) });
    const steps = {
      then: convertEach(then, "then", operation),
      otherwise: convertEach(otherwise, "otherwise", operation),
    };
    let written: Map<string, unknown> | undefined;
    const parse = (given: TxnCompare<V>): KeyCondition[] => {
      const isWritten = (value: unknown): boolean => {
        written ??= new Map(
          then.flatMap((one) => (one.type === "put" ? [[nameOf(one.key), one.value]] : [])),
        );
        return isSameValue(value, written.get(nameOf(given.key)));
      };
      const condition = asCondition(given, this.values, isWritten);
      return parseCondition(condition, this.#conditionContext).map((one) => ({
        ...one,
        key: keyToBytes(given.key),
      }));
    };
    return { conditions: convertEach(conditions, "if", parse).flat(), ...steps };
  }

  txnResult(response: TxnResponse, { then, otherwise }: Transaction): TxnResult<V, K> {
    const { succeeded, results, revision } = response;
    const done = succeeded ? then : otherwise;
    const answers = results.map(({ result }, index): TxnAnswer<Uint8Array, Uint8Array> => {
      switch (result?.$case) {
        case "put":
          return { type: "put" };
        case "delete":
          return { type: "delete", existed: result.value.existed };
        case "get": {
          const { found, value, revision: version, ttlMs } = result.value;
          const key = done[index]?.operation?.value.key ?? NO_BYTES;
          const entry = { key, value, revision: version, ...(ttlMs !== undefined && { ttlMs }) };
          return { type: "get", entry: found ? entry : undefined };
        }
        case undefined:
          throw new ClientError({
            code: "CLIENT_PROTOCOL",
            outcome: "unknown",
            message: NO_RESULT,
          });
      }
    });
    const result = { succeeded, answers, revision, ...revisionsOf(response) };
    try {
      const decoded = answers.map((answer) =>
        answer.type === "get"
          ? { ...answer, entry: answer.entry && this.entry(answer.entry) }
          : answer,
      );
      return { ...result, answers: decoded };
    } catch (error) {
      const hasWritten = answers.some(({ type }) => type !== "get");
      const effect = `the transaction ${hasWritten ? "was applied" : "wrote nothing"}: see \`result\``;
      throw afterCall(error, effect, { outcome: hasWritten ? "unknown" : "not-applied", result });
    }
  }

  key(bytes: Uint8Array): K {
    return keyFromBytes(bytes, this.#keys) as K;
  }

  #txnOperation(operation: TxnOperation<V>) {
    if (operation.type === "get") {
      checkOptions(operation, GET_FIELDS, "a get");
      return { $case: "get", value: { key: keyToBytes(operation.key) } } as const;
    }
    return this.#writeOperation(operation);
  }

  #writeOperation(operation: BatchOperation<V>) {
    checkOptions(operation, OPERATION_FIELDS, "an operation");
    switch (operation.type) {
      case "put": {
        const { key, value, ttlMs } = operation;
        const put = {
          key: keyToBytes(key),
          value: this.value(value),
          ttlMs: checkOptional(ttlMs, "ttlMs"),
          skipDefaultTtl: this.skipDefaultTtl,
        };
        return { $case: "put", value: put } as const;
      }
      case "delete":
        return { $case: "delete", value: { key: keyToBytes(operation.key) } } as const;
      default:
        throw new TypeError('an operation must have the type "put" or "delete"');
    }
  }
}

function nameOf(key: Key): string {
  return toLatin1(keyToBytes(key));
}

function revisionsOf({ results, shard }: TxnResponse): Pick<TxnResult<unknown>, "revisions"> {
  if (results.every(({ result }) => result?.value.shard === shard)) return {};
  const revisions = results.map(({ result }) =>
    result?.$case === "get" ? result.value.shardRevision : (result?.value.revision ?? 0),
  );
  return { revisions };
}

export function toCompare(condition: KeyCondition): Compare {
  const common = { key: condition.key, operator: OPERATORS[condition.operator] };
  switch (condition.type) {
    case "exists":
      return { ...common, target: { $case: "exists", value: condition.exists } };
    case "revision":
      return { ...common, target: { $case: "revision", value: condition.revision } };
    case "value":
      if (!condition.json) return { ...common, target: { $case: "value", value: condition.value } };
      return {
        ...common,
        target: undefined,
        jsonValue: condition.value,
        roundFractions: condition.roundsFractions || undefined,
      };
  }
}

function toExpected(condition: Condition): CompareAndSetRequest["expected"] {
  switch (condition.type) {
    case "exists":
      return { $case: "absent", value: !condition.exists };
    case "revision":
      return { $case: "revision", value: condition.revision };
    case "value":
      return { $case: "value", value: condition.value };
  }
}

/** Converts the freshness that a read asks for. */
export function freshness(options: GetOptions, keyspace: string): WireReadOptions | undefined {
  const { consistency, maxStalenessMs } = options;
  if (!isQuorumLevel(consistency) && consistency !== "linearizable" && consistency !== "stale") {
    throw new TypeError(
      'consistency must be "linearizable" or "stale", or in a quorum keyspace "one", "quorum" or "all"',
    );
  }
  if (maxStalenessMs !== undefined && consistency !== "stale") {
    throw new TypeError('maxStalenessMs requires consistency "stale"');
  }
  // A quorum keyspace has to know that this was asked for, in order to refuse it.
  if (consistency === "linearizable" && keyspace !== "") {
    return { consistency: Consistency.LINEARIZABLE, maxStalenessMs: 0, atLeast: [] };
  }
  if (consistency !== "stale") return undefined;
  const boundMs = checkOptional(maxStalenessMs, "maxStalenessMs");
  return { consistency: Consistency.STALE, maxStalenessMs: boundMs, atLeast: [] };
}

/** Converts each item of a list. An error says which item is wrong. */
function convertEach<Item, Message>(
  list: readonly Item[],
  name: string,
  convert: (item: Item) => Message,
): Message[] {
  if (!Array.isArray(list)) throw new TypeError(`${name} must be an array`);
  return Array.from(list, (item: Item, index) => {
    try {
      return convert(item);
    } catch (cause) {
      const Kind = cause instanceof RangeError ? RangeError : TypeError;
      throw new Kind(`${name}[${index}]: ${reasonOf(cause)}`, { cause });
    }
  });
}

/** Shows at most 64 bytes of a key in an error message. */
function printable(key: Uint8Array): string {
  return JSON.stringify(Buffer.from(key.subarray(0, 64)).toString("utf8"));
}

function isSameValue(a: unknown, b: unknown): boolean {
  return isBytes(a) && isBytes(b) ? Buffer.compare(a, b) === 0 : isDeepStrictEqual(a, b);
}

/** Converts what callers say into the contract's messages, and answers into results. */

import {
  checkOptions,
  isBytes,
  type OptionNames,
  reasonOf,
  type ValueCodec,
} from "@titan/platform";
import {
  type BatchRequest,
  type Compare,
  type CompareAndSetRequest,
  type CompareAndSetResponse,
  CompareOperator,
  Consistency,
  type IncrementRequest,
  type KeyValue,
  type TxnRequest as TxnMessage,
  type TxnResponse,
  type ReadOptions as WireReadOptions,
} from "@titan/proto";
import type {
  BatchOperation,
  CasRequest,
  CasResult,
  Entry,
  Expected,
  IncrementOptions,
  KeyEntry,
  ReadOptions,
  TxnAnswer,
  TxnCompare,
  TxnOperation,
  TxnRequest,
  TxnResult,
} from "./api.js";
import { ClientError, notApplied } from "./errors.js";
import { type Key, type KeysOption, keyFromBytes, keyToBytes, NO_BYTES } from "./keys.js";
import { checkInteger, checkOptional } from "./options.js";

const NO_RESULT = "the server answers a part of the transaction with nothing";
const OPERATORS = {
  equal: CompareOperator.EQUAL,
  "not-equal": CompareOperator.NOT_EQUAL,
  less: CompareOperator.LESS,
  greater: CompareOperator.GREATER,
} as const;

/** `revision` and `shard` are allowed so that what a read or watch gave can be written back. */
export const ENTRY_FIELDS = { key: true, value: true, ttlMs: true, revision: true, shard: true };
/** A delete may have a put's fields too, so that watch events can be written back. */
const OPERATION_FIELDS = { type: true, ...ENTRY_FIELDS } as const;
const CAS_FIELDS = { expected: true, value: true, remove: true, ttlMs: true } as const;
const TXN_FIELDS: OptionNames<TxnRequest<unknown>> = { if: true, then: true, otherwise: true };

export class MessageCodec<V, K extends Key> {
  readonly #values: ValueCodec<V>;
  readonly #keys: KeysOption;
  readonly #maxMessageBytes: number;
  /** "" is the default keyspace. */
  readonly #keyspace: string;

  constructor(values: ValueCodec<V>, keys: KeysOption, maxMessageBytes: number, keyspace: string) {
    this.#values = values;
    this.#keys = keys;
    this.#maxMessageBytes = maxMessageBytes;
    this.#keyspace = keyspace;
  }

  /** @throws TypeError if the codec refuses the value, RangeError if no message could hold it */
  value(value: V): Uint8Array {
    let bytes: Uint8Array;
    try {
      bytes = this.#values.encode(value);
    } catch (cause) {
      const why = reasonOf(cause);
      throw new TypeError(`the value cannot be stored as ${this.#values.name}: ${why}`, { cause });
    }
    if (!isBytes(bytes)) {
      throw new TypeError(`the ${this.#values.name} codec made something other than a Uint8Array`);
    }
    if (bytes.length > this.#maxMessageBytes) {
      throw new RangeError(
        `the value has ${bytes.length} bytes, more than maxMessageBytes (${this.#maxMessageBytes})`,
      );
    }
    return bytes;
  }

  /** Decodes a stored value. @throws ClientError `CLIENT_DECODE_FAILED` */
  decode(bytes: Uint8Array, key: Uint8Array): V {
    try {
      return this.#values.decode(bytes);
    } catch (cause) {
      const problem = `the value of ${printable(key)} is not ${this.#values.name}`;
      const message = `${problem}; read it as "bytes" (${reasonOf(cause)})`;
      throw notApplied("CLIENT_DECODE_FAILED", message, { cause });
    }
  }

  entry({ key, value, revision, ttlMs }: KeyValue): Entry<V, K> {
    const entry = { key: this.key(key), value: this.decode(value, key), revision };
    return ttlMs === undefined ? entry : { ...entry, ttlMs };
  }

  keyEntry({ key, revision, ttlMs }: KeyValue): KeyEntry<K> {
    const entry = { key: this.key(key), revision };
    return ttlMs === undefined ? entry : { ...entry, ttlMs };
  }

  batch(operations: readonly BatchOperation<V>[], allowNonAtomic = false): BatchRequest {
    if (!Array.isArray(operations)) throw new TypeError("a batch is a list of operations");
    const messages = convertEach(operations, "operations", (operation) => ({
      operation: this.#writeOperation(operation),
    }));
    return { operations: messages, keyspace: this.#keyspace, writeId: undefined, allowNonAtomic };
  }

  compareAndSet(key: Key, request: CasRequest<V>): CompareAndSetRequest {
    checkOptions(request, CAS_FIELDS, "the request of cas()");
    return {
      key: keyToBytes(key),
      expected: this.#expected(request.expected),
      update:
        request.remove === true
          ? { $case: "remove", value: true }
          : { $case: "newValue", value: this.value(request.value) },
      keyspace: this.#keyspace,
      ttlMs: checkOptional(request.ttlMs, "ttlMs"),
      writeId: undefined,
    };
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
    if (ttlMs !== undefined) throw new TypeError("give ttlMs or initialTtlMs, not both");
    return { ...request, ttlMs: checkOptional(initialTtlMs, "initialTtlMs"), keepTtl: true };
  }

  casResult({ applied, revision, current }: CompareAndSetResponse): CasResult<V, K> {
    if (applied) return { applied, revision };
    return { applied, current: current === undefined ? undefined : this.entry(current) };
  }

  txn(request: TxnRequest<V>): TxnMessage {
    checkOptions(request, TXN_FIELDS, "the request of txn()");
    const { if: conditions = [], then = [], otherwise = [] } = request;
    const operation = (one: TxnOperation<V>) => ({ operation: this.#txnOperation(one) });
    return {
      compares: convertEach(conditions, "if", (condition) => this.#compare(condition)),
      then: convertEach(then, "then", operation),
      otherwise: convertEach(otherwise, "otherwise", operation),
      keyspace: this.#keyspace,
      writeId: undefined,
    };
  }

  txnResult(
    { succeeded, results, revision }: TxnResponse,
    { then, otherwise }: TxnMessage,
  ): TxnResult<V, K> {
    const done = succeeded ? then : otherwise;
    const answers = results.map(({ result }, index): TxnAnswer<V, K> => {
      switch (result?.$case) {
        case "put":
          return { type: "put" };
        case "delete":
          return { type: "delete", existed: result.value.existed };
        case "get": {
          const { found, value, revision: version, ttlMs } = result.value;
          const key = done[index]?.operation?.value.key ?? NO_BYTES;
          const entry = found ? this.entry({ key, value, revision: version, ttlMs }) : undefined;
          return { type: "get", entry };
        }
        case undefined:
          throw new ClientError({
            code: "CLIENT_PROTOCOL",
            outcome: "unknown",
            message: NO_RESULT,
          });
      }
    });
    return { succeeded, answers, revision };
  }

  key(bytes: Uint8Array): K {
    return keyFromBytes(bytes, this.#keys) as K;
  }

  #compare(condition: TxnCompare<V>): Compare {
    const key = keyToBytes(condition.key);
    if ("exists" in condition) {
      if (typeof condition.exists !== "boolean") throw new TypeError("exists is true or false");
      const target = { $case: "exists", value: condition.exists } as const;
      return { key, operator: CompareOperator.EQUAL, target };
    }
    const { is = "equal" } = condition;
    if (!Object.hasOwn(OPERATORS, is)) {
      throw new TypeError(`is: one of ${Object.keys(OPERATORS).join(", ")}`);
    }
    const operator = OPERATORS[is];
    if ("revision" in condition) {
      const value = checkInteger(condition.revision, "revision", 0);
      return { key, operator, target: { $case: "revision", value } };
    }
    if (!("value" in condition)) {
      throw new TypeError("a condition has a value, a revision or exists");
    }
    return { key, operator, target: { $case: "value", value: this.value(condition.value) } };
  }

  #txnOperation(operation: TxnOperation<V>) {
    if (operation.type === "get") {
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
        };
        return { $case: "put", value: put } as const;
      }
      case "delete":
        return { $case: "delete", value: { key: keyToBytes(operation.key) } } as const;
      default:
        throw new TypeError('an operation has the type "put" or "delete"');
    }
  }

  #expected(expected: Expected<V>): CompareAndSetRequest["expected"] {
    if (expected === "absent") return { $case: "absent", value: true };
    if (expected === "present") return { $case: "absent", value: false };
    if (typeof expected === "object" && expected !== null) {
      if ("revision" in expected) {
        return { $case: "revision", value: checkInteger(expected.revision, "revision", 0) };
      }
      if ("value" in expected) return { $case: "value", value: this.value(expected.value) };
    }
    throw new TypeError('expected is { value }, { revision }, "absent" or "present"');
  }
}

/** Converts the freshness that a read asks for. A linearizable read sends no options. */
export function freshness(options: ReadOptions): WireReadOptions | undefined {
  const { consistency, maxStalenessMs } = options;
  if (consistency !== undefined && consistency !== "linearizable" && consistency !== "stale") {
    throw new TypeError('consistency is "linearizable" or "stale"');
  }
  if (maxStalenessMs !== undefined && consistency !== "stale") {
    throw new TypeError('maxStalenessMs goes with consistency "stale"');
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
  if (!Array.isArray(list)) throw new TypeError(`${name} is a list`);
  return list.map((item, index) => {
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

/** The command of a conditional transaction. */

import { conditionHolds, type TxnStepResult } from "@titan/platform";
import { toStoreKey } from "../../model/kv/keyspace.js";
import { KvError } from "../../model/kv/kv-error.js";
import { checkTxn } from "../../model/kv/limits.js";
import type { Entry, Txn, TxnOperation, TxnResult } from "../../model/kv/requests.js";
import { FEATURE_LEVELS } from "../../model/map/feature-level.js";
import {
  expiryAfter,
  growthBy,
  type KeyWrite,
  keysPutBy,
  type WritableState,
} from "./definition.js";
import {
  readCompare,
  readKeyspace,
  readList,
  readRevision,
  readStepResult,
  readSteps,
  writeCompare,
  writeStepResult,
  writeSteps,
} from "./fields.js";

/** What a write leaves under a key. Without a `value` it removes the key. */
interface Change {
  readonly storeKey: Buffer;
  readonly value: Uint8Array | undefined;
  readonly ttlMs: number;
}

/** Bytes that an entry takes in an answer beside its value; an upper bound. */
const RESULT_OVERHEAD_BYTES = 48;
const MIN_COMPARE_BYTES = 4;

/** A transaction is refused if the values that it reads have more than `responseBytes` together. */
export const TXN: KeyWrite<
  { readonly type: "txn"; readonly responseBytes: number } & Txn,
  { readonly type: "txn"; readonly nowMs: number } & TxnResult
> = {
  kind: 6,
  freesSpace: false,
  levelOfFields: ({ compares }) =>
    compares.some((compare) => compare.type === "value" && compare.json)
      ? FEATURE_LEVELS.exactResults
      : FEATURE_LEVELS.first,
  startsTimer: () => true,
  check: checkTxn,
  keysPut: ({ then, otherwise }) => keysPutBy([...then, ...otherwise]),
  growth({ then, otherwise }, sizeOf) {
    // Conditions are not evaluated, so the larger branch counts.
    const [one, other] = [growthBy(then, sizeOf), growthBy(otherwise, sizeOf)];
    return { keys: Math.max(one.keys, other.keys), bytes: Math.max(one.bytes, other.bytes) };
  },
  writeBody(writer, body) {
    writer.varint(body.keyspace);
    writer.varint(body.responseBytes);
    writer.varint(body.compares.length);
    for (const compare of body.compares) writeCompare(writer, compare);
    writeSteps(writer, body.then);
    writeSteps(writer, body.otherwise);
  },
  readBody: (reader) => ({
    type: "txn",
    keyspace: readKeyspace(reader),
    responseBytes: reader.varint(),
    compares: readList(reader, MIN_COMPARE_BYTES, readCompare),
    then: readSteps(reader),
    otherwise: readSteps(reader),
  }),
  apply(state, body) {
    const { succeeded, results, changes } = new TxnRun(state, body).decide();
    for (const { storeKey, value, ttlMs } of changes) {
      if (value !== undefined) state.put(storeKey, value, expiryAfter(state, ttlMs));
      // The key may have existed only within the transaction.
      else if (state.exists(storeKey)) state.remove(storeKey, "delete");
    }
    return { type: "txn", succeeded, results, revision: state.revision, nowMs: state.nowMs() };
  },
  writeResult(writer, result) {
    writer.flag(result.succeeded);
    writer.varint(result.revision);
    writer.varint(result.nowMs);
    writer.varint(result.results.length);
    for (const step of result.results) writeStepResult(writer, step);
  },
  readResult: (reader) => ({
    type: "txn",
    succeeded: reader.flag(),
    revision: readRevision(reader),
    nowMs: reader.varint(),
    results: readList(reader, 1, readStepResult),
  }),
};

/** Decides one transaction by reading the state, and gathers the changes that it is to make. */
class TxnRun {
  readonly #state: WritableState;
  readonly #request: Txn & { readonly responseBytes: number };
  readonly #changes = new Map<string, Change>();
  #responseBytes = 0;

  constructor(state: WritableState, request: Txn & { readonly responseBytes: number }) {
    this.#state = state;
    this.#request = request;
  }

  /**
   * The outcome on the state as it is. Call once.
   * @throws KvError `RESPONSE_TOO_LARGE`
   */
  decide() {
    const { compares, then, otherwise } = this.#request;
    const succeeded = compares.every((compare) =>
      conditionHolds(compare, this.#stored(compare.key)),
    );
    const results = (succeeded ? then : otherwise).map((operation) => this.#step(operation));
    return { succeeded, results, changes: [...this.#changes.values()] };
  }

  #step(operation: TxnOperation): TxnStepResult<Entry> {
    const storeKey = this.#storeKey(operation.key);
    switch (operation.type) {
      case "get":
        return { type: "get", entry: this.#metered(this.#seen(operation.key)) };
      case "put": {
        const { value, ttlMs } = operation;
        this.#changes.set(storeKey.toString("latin1"), { storeKey, value, ttlMs });
        return { type: "put" };
      }
      case "delete": {
        const existed = this.#seen(operation.key) !== undefined;
        const mapKey = storeKey.toString("latin1");
        if (existed) this.#changes.set(mapKey, { storeKey, value: undefined, ttlMs: 0 });
        return { type: "delete", existed };
      }
    }
  }

  /** What a step sees: the transaction's own writes before it, else what is stored. */
  #seen(key: Uint8Array): Entry | undefined {
    const own = this.#changes.get(this.#storeKey(key).toString("latin1"));
    if (own === undefined) return this.#stored(key);
    if (own.value === undefined) return undefined;
    const expiresAtMs = own.ttlMs > 0 ? this.#state.nowMs() + own.ttlMs : undefined;
    return { value: own.value, revision: this.#state.revision, expiresAtMs };
  }

  #stored(key: Uint8Array): Entry | undefined {
    return this.#state.entry(this.#storeKey(key));
  }

  #storeKey(key: Uint8Array): Buffer {
    return toStoreKey(this.#request.keyspace, key);
  }

  #metered(entry: Entry | undefined): Entry | undefined {
    this.#responseBytes += RESULT_OVERHEAD_BYTES + (entry?.value.length ?? 0);
    if (this.#responseBytes <= this.#request.responseBytes) return entry;
    throw new KvError({
      code: "RESPONSE_TOO_LARGE",
      message: `the values read are more than ${this.#request.responseBytes} bytes together`,
      metadata: { limit: String(this.#request.responseBytes) },
    });
  }
}

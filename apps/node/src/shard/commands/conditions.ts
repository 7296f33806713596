/** Decides conditional writes: it only reads the state, and returns the changes to make. */

import type { Entry } from "../../kv/entry.js";
import { toStoreKey } from "../../kv/keyspace.js";
import { KvError } from "../../kv/kv-error.js";
import type {
  Compare,
  CompareOperator,
  Expectation,
  Txn,
  TxnOperation,
  TxnStepResult,
} from "../../kv/requests.js";
import type { WritableState } from "./definition.js";

/** What a write leaves under a key. `value` undefined: nothing. `ttlMs` 0: does not expire. */
interface Change {
  readonly storeKey: Buffer;
  readonly value: Uint8Array | undefined;
  readonly ttlMs: number;
}

type State = Pick<WritableState, "entry" | "nowMs" | "revision">;

/** What a transaction will do. */
interface TxnDecision {
  readonly succeeded: boolean;
  readonly results: readonly TxnStepResult[];
  /** At most one for each key. */
  readonly changes: readonly Change[];
}

/** Bytes that an entry takes in an answer beside its value; an upper bound. */
const RESULT_OVERHEAD_BYTES = 48;

export class TxnRun {
  readonly #state: State;
  readonly #request: Txn & { readonly responseBytes: number };
  readonly #changes = new Map<string, Change>();
  #responseBytes = 0;

  constructor(state: State, request: Txn & { readonly responseBytes: number }) {
    this.#state = state;
    this.#request = request;
  }

  /**
   * The outcome on the state as it is. Call once.
   * @throws KvError `RESPONSE_TOO_LARGE`
   */
  decide(): TxnDecision {
    const { compares, then, otherwise } = this.#request;
    const succeeded = compares.every((compare) => holds(compare, this.#stored(compare.key)));
    const results = (succeeded ? then : otherwise).map((operation) => this.#step(operation));
    return { succeeded, results, changes: [...this.#changes.values()] };
  }

  #step(operation: TxnOperation): TxnStepResult {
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

function holds(compare: Compare, entry: Entry | undefined): boolean {
  switch (compare.type) {
    case "exists":
      return (entry !== undefined) === compare.exists;
    case "revision":
      return relates((entry?.revision ?? 0) - compare.revision, compare.operator);
    case "value":
      if (entry === undefined) return compare.operator === "not-equal";
      return relates(Buffer.compare(entry.value, compare.value), compare.operator);
  }
}

function relates(difference: number, operator: CompareOperator): boolean {
  switch (operator) {
    case "equal":
      return difference === 0;
    case "not-equal":
      return difference !== 0;
    case "less":
      return difference < 0;
    case "greater":
      return difference > 0;
  }
}

/** Whether a key's state is as a conditional write expects it. */
export function meets(entry: Entry | undefined, expected: Expectation): boolean {
  switch (expected.type) {
    case "absent":
      return (entry === undefined) === expected.absent;
    case "revision":
      return (entry?.revision ?? 0) === expected.revision;
    case "value":
      return entry !== undefined && Buffer.compare(entry.value, expected.value) === 0;
  }
}

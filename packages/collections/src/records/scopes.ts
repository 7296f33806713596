/** Runs operations in transactions of their own, or in the caller's. */
import { classifyError, type KeyValueStore } from "@titan/kv-common";
import { checkOptions, type OptionNames } from "@titan/platform";
import type { RecordOptions } from "../model/api.js";
import type { TextTransaction } from "./context.js";

const SNAPSHOT_ATTEMPTS = 3;

export const CALL_OPTIONS: OptionNames<RecordOptions> = {
  timeoutMs: true,
  signal: true,
  independent: true,
};

export function checkCall(options: unknown, call: string): void {
  checkOptions(options, CALL_OPTIONS, call);
}

type Work<R> = (tx: TextTransaction) => Promise<R>;

export interface Scope {
  /** Whether it is the caller's transaction, which cannot be split. */
  readonly isShared: boolean;
  /** For reads of known keys. */
  get(key: string, options?: RecordOptions): Promise<string | undefined>;
  getMany(keys: string[], options?: RecordOptions): Promise<(string | undefined)[]>;
  /** For reads of ranges, which have to finish while others write to them. */
  snapshot<R>(work: Work<R>, options: RecordOptions): Promise<R>;
  /** For writes, and for reads of a few keys. It may run `work` again. */
  transaction<R>(work: Work<R>, options: RecordOptions | undefined): Promise<R>;
  /** Keeps other calls on the transaction from running between the reads and writes of `work`. */
  exclusively<R>(work: () => Promise<R>): Promise<R>;
}

export function storeScope(store: KeyValueStore<string>): Scope {
  const plain = (options?: RecordOptions): RecordOptions | undefined =>
    options && { timeoutMs: options.timeoutMs, signal: options.signal };
  return {
    isShared: false,
    get: (key, options) => store.get(key, plain(options)),
    getMany: (keys, options) => store.getMany(keys, plain(options)),
    async snapshot(work, options) {
      for (let attempt = 1; ; attempt++) {
        try {
          return await store.transaction(work, { ...options, readOnly: true });
        } catch (error) {
          // A snapshot ends with the owner of a shared store, or with the replicas that have it.
          const isLost = classifyError(error).kind === "compacted";
          if (!isLost || attempt === SNAPSHOT_ATTEMPTS) throw error;
        }
      }
    },
    transaction: (work, options) => store.transaction(work, options),
    exclusively: (work) => work(),
  };
}

/** The last call that each transaction has started and not finished. */
const running = new WeakMap<object, Promise<unknown>>();

/** @param given the caller's object, which identifies the transaction */
export function transactionScope(given: object, tx: TextTransaction): Scope {
  const exclusively = <R>(work: () => Promise<R>): Promise<R> => {
    // The first call starts at once, so that the transaction notices if it is not awaited.
    const result = running.get(given)?.then(work) ?? work();
    const forget = (): void => {
      if (running.get(given) === settled) running.delete(given);
    };
    const settled: Promise<unknown> = result.then(forget, forget);
    running.set(given, settled);
    return result;
  };
  return {
    isShared: true,
    get: (key) => exclusively(() => tx.get(key)),
    getMany: (keys) => exclusively(() => tx.getMany(keys)),
    snapshot: (work) => exclusively(() => work(tx)),
    transaction: (work) => work(tx),
    exclusively,
  };
}

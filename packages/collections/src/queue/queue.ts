/** The methods of an open queue. */
import {
  CALL_OPTIONS,
  COLLECTION,
  classifyError,
  EXPECT,
  type Expecting,
  type Key,
  type RunOptions,
  type Transaction,
} from "@titan/kv-common";
import { checkOptions, type OptionNames } from "@titan/platform";
import { kindOf, wrongType } from "@titan/platform/portable-checks";
import type { RecordOptions } from "../model/api.js";
import type { AddOptions, StoredQueue } from "./api.js";
import { listDeadLetters, removeDeadLetter } from "./dead-letters.js";
import { checkDefaultTtl, checkFormat, explainDenial, type QueueContext } from "./queue-context.js";
import { toDelayMs, toWorkOptions } from "./queue-options.js";
import { countJobs, readStats } from "./stats.js";
import { Worker } from "./worker.js";

type ByteTransaction = Transaction<Uint8Array, Key> & Expecting;

const WRITE_OPTIONS: OptionNames<RecordOptions> = { ...CALL_OPTIONS, independent: true };
const ADD_OPTIONS: OptionNames<AddOptions> = { delayMs: true, ...WRITE_OPTIONS };

export function createQueue(context: QueueContext): StoredQueue {
  // `checkWritable` runs once per transaction, however many jobs it adds.
  const checks = new WeakMap<object, Promise<void>>();
  return {
    name: context.name,
    async add(job, options) {
      checkOptions(options, ADD_OPTIONS, "add()");
      const { id, key, value } = newJob(context, job, options);
      await transact(context, options, (tx) => tx.put(key, value));
      return id;
    },
    in(given) {
      if (typeof given?.view !== "function" || !("attempt" in given)) {
        throw new TypeError("in() requires the argument of a transaction's callback");
      }
      const tx = given.view({ values: "bytes" });
      return {
        async add(job, options) {
          checkOptions(options, { delayMs: true }, "in(tx).add()");
          const { id, key, value } = newJob(context, job, options);
          // Put the job before the first `await`, so that the commit includes it even if the caller
          // does not await this call.
          tx.put(key, value);
          if (!checks.has(given)) checks.set(given, checkWritable(context, tx));
          try {
            await checks.get(given);
          } catch (error) {
            tx.delete(key);
            throw explainDenial(context, error);
          }
          return id;
        },
      };
    },
    async work(handler, options) {
      if (typeof handler !== "function") throw wrongType("the handler", "a function", handler);
      if (kindOf(handler).endsWith("GeneratorFunction"))
        throw new TypeError(
          "the handler must not be a generator, since calling one does not run its body",
        );
      const worker = new Worker(context, handler, toWorkOptions(options));
      await checkOutsideTransaction(context);
      await worker.run();
    },
    async count(options) {
      checkOptions(options, CALL_OPTIONS, "count()");
      return countJobs(context, options);
    },
    async stats(options) {
      checkOptions(options, CALL_OPTIONS, "stats()");
      return readStats(context, options);
    },
    deadLetters(options) {
      checkOptions(options, CALL_OPTIONS, "deadLetters()");
      return listDeadLetters(context, options);
    },
    retry: (id, options) => resolveDeadLetter(context, "retry", id, options),
    discard: (id, options) => resolveDeadLetter(context, "discard", id, options),
  };
}

async function resolveDeadLetter(
  context: QueueContext,
  action: "retry" | "discard",
  id: string,
  options: RecordOptions | undefined,
): Promise<boolean> {
  checkOptions(options, WRITE_OPTIONS, `${action}()`);
  if (typeof id !== "string") throw wrongType("the ID of a dead letter", "a string", id);
  return transact(context, options, async (tx) => {
    const job = await removeDeadLetter(context, tx, id);
    if (job === undefined) return false;
    if (action === "retry") tx.put(context.keys.newJobKey(id, 0, 0), job);
    return true;
  });
}

function newJob(
  { keys, codec }: QueueContext,
  job: unknown,
  options: AddOptions | undefined,
): { id: string; key: string; value: Uint8Array } {
  const id = keys.newId();
  return { id, key: keys.newJobKey(id, 0, toDelayMs(options)), value: codec.encode(job) };
}

/**
 * Runs a write in a transaction. Unlike a plain write, a transaction is queued during a burst of
 * calls, and is refused within another transaction.
 */
async function transact<R>(
  context: QueueContext,
  options: RecordOptions | undefined,
  write: (tx: ByteTransaction) => R | Promise<R>,
): Promise<R> {
  const { timeoutMs, signal, independent } = options ?? {};
  const call: RunOptions = { timeoutMs, signal, independent, [COLLECTION]: context.keys.root };
  try {
    return await context.store.transaction(async (tx) => {
      await checkWritable(context, tx);
      return write(tx);
    }, call);
  } catch (error) {
    throw explainDenial(context, error);
  }
}

async function checkWritable(context: QueueContext, tx: ByteTransaction): Promise<void> {
  const { formatKey } = context.keys;
  tx[EXPECT]?.([formatKey], "unchanged");
  checkFormat(context, await tx.get(formatKey));
  await checkDefaultTtl(context);
}

/**
 * Refuses `work()` within a transaction's callback, because a retry of the callback would start a
 * second worker. It detects that case by starting an empty transaction. Other failures are ignored
 * here, since the worker's own calls handle them.
 */
async function checkOutsideTransaction({ store, keys }: QueueContext): Promise<void> {
  const call: RunOptions = { [COLLECTION]: `${keys.root}#work` };
  try {
    await store.transaction(() => {}, call);
  } catch (cause) {
    if (classifyError(cause).kind !== "transaction-misused") return;
    throw new TypeError("work() cannot be called within a transaction", { cause });
  }
}

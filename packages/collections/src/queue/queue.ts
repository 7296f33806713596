/** The methods of an open queue. */

import {
  CALL_OPTIONS,
  COLLECTION,
  classifyError,
  EXPECT,
  RECORD_WRITE,
  type RecordWrite,
  type RunOptions,
  SKIP_DEFAULT_TTL,
  type Transaction,
} from "@titan/kv-common";
import { checkOptions, type OptionNames } from "@titan/platform";
import { kindOf, wrongType } from "@titan/platform/portable-checks";
import type { AnyTransaction, RecordOptions } from "../model/api.js";
import { CollectionError } from "../model/errors.js";
import { guardSteps } from "../records/context/escapes.js";
import type {
  AddOptions,
  Queue,
  RemoveOptions,
  RetryAllOptions,
  RetryOptions,
  ScheduleOptions,
} from "./api.js";
import { parseTiming } from "./cron.js";
import {
  deadLetterBatches,
  discardDeadLetter,
  listDeadLetters,
  retryDeadLetter,
  retryDeadLetters,
} from "./dead-letters.js";
import { describeFailure } from "./failures.js";
import { findJob, getJob, listJobs, removeJob } from "./job-list.js";
import {
  addKeyedJob,
  cancelKeyedJob,
  cancelKeyedJobs,
  type KeyUse,
  type NewJob,
  readKeyUse,
} from "./keyed-jobs.js";
import {
  type ByteTransaction,
  checkFormat,
  explainDenial,
  type QueueContext,
} from "./queue-context.js";
import { toText } from "./queue-keys.js";
import {
  checkId,
  checkKey,
  checkKeyOptions,
  checkRemoval,
  toDelayMs,
  toListOptions,
  toTiming,
  toWorkOptions,
} from "./queue-options.js";
import { listSchedules, putSchedule, removeSchedule } from "./schedules.js";
import { countJobs, readStats } from "./stats.js";
import { Worker } from "./worker.js";

const WRITE_OPTIONS: OptionNames<RecordOptions> = { ...CALL_OPTIONS, independent: true };
const JOB_OPTIONS = { delayMs: true, key: true, replace: true } as const;
const ADD_OPTIONS: OptionNames<AddOptions> = { ...JOB_OPTIONS, ...WRITE_OPTIONS };
const SCHEDULE_OPTIONS: OptionNames<ScheduleOptions> = {
  cron: true,
  timeZone: true,
  ...WRITE_OPTIONS,
};
const REMOVE_OPTIONS: OptionNames<RemoveOptions> = { dueAt: true, ...WRITE_OPTIONS };
const RETRY_OPTIONS: OptionNames<RetryOptions> = { force: true, ...WRITE_OPTIONS };
const RETRY_ALL_OPTIONS: OptionNames<RetryAllOptions> = { onProgress: true, ...WRITE_OPTIONS };
/** A job that moves this often while `remove` looks for it is being run. */
const MAX_SEARCHES = 3;

/** For each transaction of a caller, the latest unfinished call on each pointer or flag. */
const callsOnKeys = new WeakMap<object, Map<string, Promise<unknown>>>();

export function createQueue(context: QueueContext): Queue {
  const checks = new WeakMap<object, Promise<void>>();
  const guarded = <T>(listing: AsyncIterableIterator<T>) => guardSteps(listing, "collections");
  return {
    name: context.name,
    async add(job, options) {
      checkOptions(options, ADD_OPTIONS, "add()");
      const added = newJob(context, job, options);
      const { key, replace = false } = options ?? {};
      if (key === undefined) {
        await transact(context, options, (tx) => tx.put(added.key, added.value));
        return added.id;
      }
      return transactOnKey(context, options, { key, bytes: added.value.length }, (tx, use) =>
        addKeyedJob(context, tx, use, added, replace),
      );
    },
    in: (given) => inTransaction(context, given, checks),
    ...cancelling(context),
    schedule: (key, job, options) => schedule(context, key, job, options),
    schedules: (options) => guarded(listSchedules(context, toListOptions("schedules", options))),
    async get(key, options) {
      checkOptions(options, CALL_OPTIONS, "get()");
      checkKey(key);
      return getJob(context, key, options);
    },
    jobs: (options) => guarded(listJobs(context, toListOptions("jobs", options))),
    remove: (id, options) => remove(context, id, options),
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
    deadLetters: (options) =>
      guarded(listDeadLetters(context, toListOptions("deadLetters", options))),
    retryAll: (options) => retryAll(context, options),
    retry: (id, options) => retry(context, id, options),
    async discard(id, options) {
      checkOptions(options, WRITE_OPTIONS, "discard()");
      checkId(id, "a dead letter");
      return transact(context, options, (tx) => discardDeadLetter(context, tx, id));
    },
  };
}

function cancelling(context: QueueContext): Pick<Queue, "cancel" | "cancelJob" | "cancelSchedule"> {
  const onKey = async (
    method: string,
    key: string,
    options: RecordOptions | undefined,
    write: (tx: ByteTransaction, use: KeyUse) => boolean | Promise<boolean>,
  ): Promise<boolean> => {
    checkOptions(options, WRITE_OPTIONS, method);
    checkKey(key);
    return transactOnKey(context, options, { key, bytes: 0 }, write);
  };
  return {
    cancel: (key, options) =>
      onKey("cancel()", key, options, (tx, use) => cancel(context, tx, use)),
    async cancelJob(key, id, options) {
      checkId(id, "a job");
      return onKey("cancelJob()", key, options, (tx, use) => cancelKeyedJob(context, tx, use, id));
    },
    cancelSchedule: (key, options) =>
      onKey("cancelSchedule()", key, options, async (tx, use) => {
        if (use.schedule !== undefined) await removeSchedule(context, tx, use);
        return use.schedule !== undefined;
      }),
  };
}

/** @param checks the result of `checkWritable` for each transaction, so that it runs only once */
function inTransaction(
  context: QueueContext,
  given: AnyTransaction,
  checks: WeakMap<object, Promise<void>>,
): ReturnType<Queue["in"]> {
  if (typeof given?.view !== "function" || !("attempt" in given)) {
    throw new TypeError("in() requires the argument of a transaction's callback");
  }
  const asBytes = { values: "bytes", [SKIP_DEFAULT_TTL]: true } as const;
  const tx = (given as Transaction<unknown>).view(asBytes);
  const check = (): Promise<void> | undefined => {
    if (!checks.has(given)) checks.set(given, checkWritable(context, tx));
    return checks.get(given);
  };
  const withKey = <R>(key: string, write: (use: KeyUse) => R | Promise<R>): Promise<R> =>
    inTurn(given, context.keys.pointerKey(key), async () => {
      try {
        const [, use] = await Promise.all([check(), readKeyUse(context, tx, key)]);
        return await write(use);
      } catch (error) {
        throw explainDenial(context, error);
      }
    });
  return {
    async add(job, options) {
      checkOptions(options, JOB_OPTIONS, "in(tx).add()");
      const added = newJob(context, job, options);
      if (options?.key !== undefined) {
        const { replace = false } = options;
        return withKey(options.key, (use) => addKeyedJob(context, tx, use, added, replace));
      }
      const { id, key, value } = added;
      const isTimeKnown = context.clusterTime?.isKnown !== false;
      // Put the job before the first `await`, so that the commit includes it even if the caller
      // does not await this call.
      tx.put(key, value);
      try {
        await check();
        if (isTimeKnown) return id;
        await context.clusterTime?.update();
        tx.delete(key);
        tx.put(context.keys.newJobKey(id, 0, toDelayMs(options)), value);
      } catch (error) {
        tx.delete(key);
        throw explainDenial(context, error);
      }
      return id;
    },
    async cancel(key) {
      checkKey(key);
      return withKey(key, (use) =>
        use.schedule === undefined
          ? cancel(context, tx, use)
          : inTurn(given, context.keys.schedulesFlag, () => cancel(context, tx, use)),
      );
    },
  };
}

/** Runs the calls of one transaction on one key in their order, so that each sees the one before. */
async function inTurn<R>(tx: object, storedKey: string, call: () => Promise<R>): Promise<R> {
  const calls = callsOnKeys.get(tx) ?? new Map<string, Promise<unknown>>();
  callsOnKeys.set(tx, calls);
  const result = calls.get(storedKey)?.then(call, call) ?? call();
  calls.set(storedKey, result);
  try {
    return await result;
  } finally {
    if (calls.get(storedKey) === result) calls.delete(storedKey);
  }
}

async function cancel(context: QueueContext, tx: ByteTransaction, use: KeyUse): Promise<boolean> {
  if (use.schedule !== undefined) await removeSchedule(context, tx, use);
  return cancelKeyedJobs(context, tx, use) || use.schedule !== undefined;
}

async function remove(
  context: QueueContext,
  id: string,
  options?: RemoveOptions,
): Promise<boolean> {
  checkOptions(options, REMOVE_OPTIONS, "remove()");
  checkRemoval(id, options);
  const { dueAt, timeoutMs, signal } = options ?? {};
  for (let searches = 0; searches < MAX_SEARCHES; searches++) {
    const jobKey = await findJob(context, id, dueAt, { timeoutMs, signal });
    if (jobKey === undefined) return false;
    const result = await transact(context, options, (tx) => removeJob(context, tx, jobKey));
    if (result !== "moved") return result === "removed";
  }
  return false;
}

async function retryAll(context: QueueContext, options?: RetryAllOptions): Promise<number> {
  checkOptions(options, RETRY_ALL_OPTIONS, "retryAll()");
  const { onProgress, timeoutMs, signal } = options ?? {};
  if (onProgress !== undefined && typeof onProgress !== "function") {
    throw wrongType("onProgress", "a function", onProgress);
  }
  let written = 0;
  let outdated = 0;
  try {
    for await (const batch of deadLetterBatches(context, { timeoutMs, signal })) {
      const step = await transact(context, options, (tx) => retryDeadLetters(context, tx, batch));
      written += step.retried;
      outdated += step.outdated;
      onProgress?.(written, outdated);
    }
  } catch (cause) {
    if (written === 0) throw cause;
    const message = `retryAll() failed after ${written} dead letters; call it again for the rest: ${describeFailure(cause)}`;
    throw new CollectionError("COLLECTION_PARTLY_WRITTEN", message, { written, cause });
  }
  return written;
}

async function schedule(
  context: QueueContext,
  key: string,
  job: unknown,
  options: ScheduleOptions,
): Promise<void> {
  checkOptions(options, SCHEDULE_OPTIONS, "schedule()");
  checkKey(key);
  const definition = { ...toTiming(options), json: toText(context.codec.encode(job)) };
  const parsed = parseTiming(definition).then((nextAfter) => {
    // This refuses an expression that never occurs, also where a missed occurrence would be kept.
    nextAfter(context.clock.wallMs());
    return nextAfter;
  });
  const write = async (tx: ByteTransaction, use: KeyUse): Promise<void> => {
    const nextAfter = await parsed;
    putSchedule(context, tx, use, definition, nextAfter);
  };
  // The call takes its turn on the key now, but a wrong expression is refused without waiting for it.
  const written = transactOnKey(context, options, { key, bytes: definition.json.length }, write);
  await Promise.all([parsed, written]);
}

async function retry(context: QueueContext, id: string, options?: RetryOptions): Promise<boolean> {
  checkOptions(options, RETRY_OPTIONS, "retry()");
  checkId(id, "a dead letter");
  const { force = false } = options ?? {};
  if (typeof force !== "boolean") throw wrongType("force", "true or false", force);
  return transact(context, options, (tx) => retryDeadLetter(context, tx, id, force));
}

function newJob(
  { keys, codec, clusterTime }: QueueContext,
  job: unknown,
  options: AddOptions | undefined,
): NewJob {
  checkKeyOptions(options);
  const id = keys.newId(options?.key !== undefined);
  const delayMs = toDelayMs(options);
  const value = codec.encode(job);
  if (clusterTime?.isKnown !== false) return { id, key: keys.newJobKey(id, 0, delayMs), value };
  // The due time is computed at its first use, which follows `checkWritable`.
  let key: string | undefined;
  return {
    id,
    value,
    get key() {
      return (key ??= keys.newJobKey(id, 0, delayMs));
    },
  };
}

/**
 * Runs a write in a transaction. Unlike a plain write, a transaction is queued during a burst of
 * calls, and is refused within another transaction.
 */
async function transact<R>(
  context: QueueContext,
  options: RecordOptions | undefined,
  write: (tx: ByteTransaction) => R | Promise<R>,
  order?: RecordWrite,
): Promise<R> {
  const { timeoutMs, signal, independent } = options ?? {};
  const call: RunOptions = { timeoutMs, signal, independent, [COLLECTION]: context.keys.root };
  try {
    return await context.store.transaction(
      async (tx) => {
        await checkWritable(context, tx);
        return write(tx);
      },
      order === undefined ? call : { ...call, [RECORD_WRITE]: order },
    );
  } catch (error) {
    throw explainDenial(context, error);
  }
}

/** As with the writes of a record, the calls on one key take effect in the order in which they were made. */
async function transactOnKey<R>(
  context: QueueContext,
  options: RecordOptions | undefined,
  { key, bytes }: { readonly key: string; readonly bytes: number },
  write: (tx: ByteTransaction, use: KeyUse) => R | Promise<R>,
): Promise<R> {
  const { keys } = context;
  const order: RecordWrite = {
    group: keys.root,
    keys: [keys.pointerKey(key)],
    bytes,
    isOneStep: true,
  };
  const readAndWrite = async (tx: ByteTransaction): Promise<R> =>
    write(tx, await readKeyUse(context, tx, key));
  try {
    return await transact(context, options, readAndWrite, order);
  } finally {
    order.turn?.end();
  }
}

async function checkWritable(context: QueueContext, tx: ByteTransaction): Promise<void> {
  const { formatKey } = context.keys;
  tx[EXPECT]?.([formatKey], "unchanged");
  checkFormat(context, await tx.get(formatKey));
  const refusal = await context.defaultTtl.start();
  if (refusal !== undefined) throw refusal;
  if (context.clusterTime !== undefined) await context.clusterTime.update();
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

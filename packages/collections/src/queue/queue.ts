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
import type { AddOptions, Queue, ScheduleOptions } from "./api.js";
import { parseTiming } from "./cron.js";
import { listDeadLetters, removeDeadLetter } from "./dead-letters.js";
import { addKeyedJob, type KeyUse, type NewJob, readKeyUse, removeKeyedJob } from "./keyed-jobs.js";
import {
  type ByteTransaction,
  checkFormat,
  explainDenial,
  type QueueContext,
} from "./queue-context.js";
import { toText } from "./queue-keys.js";
import { checkKey, checkKeyOptions, toDelayMs, toTiming, toWorkOptions } from "./queue-options.js";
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

/** For each transaction of a caller, the latest unfinished call on each pointer or flag. */
const callsOnKeys = new WeakMap<object, Map<string, Promise<unknown>>>();

export function createQueue(context: QueueContext): Queue {
  const checks = new WeakMap<object, Promise<void>>();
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
    async cancel(key, options) {
      checkOptions(options, WRITE_OPTIONS, "cancel()");
      checkKey(key);
      return transactOnKey(context, options, { key, bytes: 0 }, (tx, use) =>
        cancel(context, tx, use),
      );
    },
    schedule: (key, job, options) => schedule(context, key, job, options),
    schedules(options) {
      checkOptions(options, CALL_OPTIONS, "schedules()");
      return listSchedules(context, options);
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
      // Put the job before the first `await`, so that the commit includes it even if the caller
      // does not await this call.
      tx.put(key, value);
      try {
        await check();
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
  removeKeyedJob(context, tx, use);
  return use.schedule !== undefined || use.isWaiting;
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
): NewJob {
  checkKeyOptions(options);
  const id = keys.newId(options?.key !== undefined);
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

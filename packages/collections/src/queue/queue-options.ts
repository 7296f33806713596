/** Checks the arguments of a queue's calls, and fills in the defaults. */
import { CALL_OPTIONS, isStandardSchema } from "@titan/kv-common";
import { checkOptions, isAbortSignal, type OptionNames } from "@titan/platform";
import { kindOf, wrongType } from "@titan/platform/portable-checks";
import type {
  AddOptions,
  JobListOptions,
  JobState,
  QueueOptions,
  RemoveOptions,
  ScheduleOptions,
  WorkOptions,
} from "./api.js";
import type { Timing } from "./cron.js";
import { acceptTiming } from "./cron-rules.js";
import type { QueueContext } from "./queue-context.js";

/** No name contains `~` or `#`, so the keys of one queue never begin with the prefix of another. */
const QUEUE_NAME = /^(\{[\p{L}\p{N}_.:/@-]{1,128}\})?[\p{L}\p{N}_.:/@-]{1,128}$/u;
const LONE_SURROGATE = /\p{Surrogate}/u;
const DAY_MS = 86_400_000;
/** The limit is ten years, so that a timestamp passed as a delay by mistake is refused. */
const MAX_DELAY_MS = 3_653 * DAY_MS;
const MIN_LEASE_MS = 100;
const MAX_RETRIES = 1_000;
const MAX_CONCURRENCY = 1_000;

const QUEUE_OPTIONS: OptionNames<QueueOptions> = {
  schema: true,
  leaseMs: true,
  backoffMs: true,
  countInterruptions: true,
  ...CALL_OPTIONS,
};
const WORK_OPTIONS: OptionNames<WorkOptions> = { concurrency: true, signal: true, onError: true };
const LIST_OPTIONS = { limit: true, after: true, ...CALL_OPTIONS } as const;
const JOB_LIST_OPTIONS: OptionNames<JobListOptions> = {
  state: true,
  onSkip: true,
  ...LIST_OPTIONS,
};
const JOB_STATES: readonly JobState[] = ["due", "delayed", "retrying", "blocked", "running"];

export function checkName(name: unknown): void {
  if (typeof name === "string" && QUEUE_NAME.test(name)) return;
  const wanted =
    '1 to 128 letters, digits or any of _.:/@-, after an optional tag as in "{shop}mails"';
  throw wrongType("a queue's name", wanted, name);
}

export function toSettings(
  options?: QueueOptions,
): Pick<QueueContext, "leaseMs" | "backoffMs" | "countInterruptions"> {
  checkOptions(options, QUEUE_OPTIONS, "openQueue()");
  const { schema, leaseMs = 30_000, backoffMs = [1_000, 10_000, 60_000] } = options ?? {};
  if (schema !== undefined && !isStandardSchema(schema)) {
    throw wrongType("schema", "a Standard Schema, such as one of zod, valibot or arktype", schema);
  }
  if (!Array.isArray(backoffMs)) {
    throw wrongType("backoffMs", "an array with the pause before each retry", backoffMs);
  }
  const { countInterruptions = true } = options ?? {};
  if (typeof countInterruptions !== "boolean") {
    throw wrongType("countInterruptions", "true or false", countInterruptions);
  }
  toNumber("the length of backoffMs", backoffMs.length, 0, MAX_RETRIES);
  return {
    leaseMs: Math.ceil(toNumber("leaseMs", leaseMs, MIN_LEASE_MS, DAY_MS)),
    backoffMs: Array.from(backoffMs, (ms, at) => toNumber(`backoffMs[${at}]`, ms, 0, MAX_DELAY_MS)),
    countInterruptions,
  };
}

/** A delay that is computed from a time in the past is negative, and means now. */
export function toDelayMs(options: AddOptions | undefined): number {
  const { delayMs = 0 } = options ?? {};
  if (Number.isFinite(delayMs) && delayMs < 0) return 0;
  return toNumber("delayMs", delayMs, 0, MAX_DELAY_MS);
}

/** UTF-8 has no lone surrogates, so two keys with them could be stored as one. */
export function checkKey(key: unknown): void {
  if (typeof key === "string" && key !== "" && !LONE_SURROGATE.test(key)) return;
  throw wrongType("a key", "a string that is not empty and has no lone surrogate", key);
}

export function checkKeyOptions(options: AddOptions | undefined): void {
  const { key, replace = false } = options ?? {};
  if (typeof replace !== "boolean") throw wrongType("replace", "true or false", replace);
  if (key !== undefined) checkKey(key);
  else if (replace) throw new TypeError("replace needs the key of the job to replace");
}

export function toListOptions(
  method: "jobs" | "deadLetters" | "schedules",
  options: JobListOptions | undefined,
): JobListOptions {
  checkOptions(options, method === "jobs" ? JOB_LIST_OPTIONS : LIST_OPTIONS, `${method}()`);
  const { limit, after, state, onSkip } = options ?? {};
  if (limit !== undefined && !Number.isInteger(toNumber("limit", limit, 1, 2 ** 30))) {
    throw new RangeError(`limit must be an integer, not ${limit}`);
  }
  if (after !== undefined && typeof after !== "string") throw wrongType("after", "a string", after);
  if (state !== undefined && !JOB_STATES.includes(state)) {
    throw wrongType("state", `one of ${JOB_STATES.join(", ")}`, state);
  }
  if (onSkip !== undefined && typeof onSkip !== "function") {
    throw wrongType("onSkip", "a function", onSkip);
  }
  return options ?? {};
}

export function checkId(id: unknown, owner: "a job" | "a dead letter"): void {
  if (typeof id !== "string") throw wrongType(`the ID of ${owner}`, "a string", id);
}

export function checkRemoval(id: unknown, { dueAt }: RemoveOptions = {}): void {
  checkId(id, "a job");
  if (dueAt !== undefined && !(kindOf(dueAt) === "Date" && dueAt.getTime() >= 0)) {
    throw wrongType("dueAt", "the Date of a listed job", dueAt);
  }
}

export function toTiming(options: ScheduleOptions | undefined): Timing {
  const { cron, timeZone = "UTC" } = options ?? {};
  if (typeof cron !== "string") throw wrongType("cron", 'a string such as "30 2 * * *"', cron);
  if (typeof timeZone !== "string") {
    throw wrongType("timeZone", 'a string such as "Europe/Berlin"', timeZone);
  }
  return acceptTiming({ cron, timeZone });
}

export function toWorkOptions(options: WorkOptions | undefined): WorkOptions {
  checkOptions(options, WORK_OPTIONS, "work()");
  const { concurrency = 1, signal, onError } = options ?? {};
  if (!Number.isInteger(toNumber("concurrency", concurrency, 1, MAX_CONCURRENCY))) {
    throw new RangeError(`concurrency must be an integer, not ${concurrency}`);
  }
  if (signal !== undefined && !isAbortSignal(signal)) {
    throw wrongType("signal", "an AbortSignal", signal);
  }
  if (onError !== undefined && typeof onError !== "function") {
    throw wrongType("onError", "a function", onError);
  }
  return { concurrency, signal, onError };
}

function toNumber(name: string, value: unknown, min: number, max: number): number {
  if (typeof value !== "number") throw wrongType(name, "a number", value);
  if (value >= min && value <= max) return value;
  throw new RangeError(`${name} must be from ${min} to ${max}, not ${value}`);
}

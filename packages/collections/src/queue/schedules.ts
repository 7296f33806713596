/**
 * A schedule is a record with its job and its next occurrence, and a *timer*, whose key sorts by that
 * time. Both are outside the range of jobs, so no attempt of a job can end a series.
 *
 * Invariant: a job is added in the transaction that moves the timer past its occurrence, and a timer
 * never returns to an occurrence that has had a job.
 *
 * A *plan* records when the timer was set. If the clock is earlier than that, it has been set back
 * since, and the timer is set again.
 */
import { attempt } from "@titan/kv-common";
import { CollectionError } from "../model/errors.js";
import type { ListOptions, Schedule } from "./api.js";
import { hasFixedTimes, localTimeOf, type NextAfter, parseTiming, type Timing } from "./cron.js";
import { type KeyUse, keyInUse, waitingId } from "./keyed-jobs.js";
import type { ByteTransaction, QueueContext } from "./queue-context.js";
import { toBytes, toText } from "./queue-keys.js";
import {
  firstUnserved,
  isServed,
  MAX_RANGES,
  type Served,
  withOccurrence,
} from "./served-ranges.js";

export interface Definition extends Timing {
  /** The job, as JSON. */
  readonly json: string;
}

interface StoredSchedule extends Definition {
  /** The occurrences of the expression count from this time. */
  readonly definedAtMs: number;
  readonly nextMs: number;
  /** What the clock showed when `nextMs` was computed. */
  readonly plannedAtMs: number;
  readonly served: Served;
  /**
   * `nextMs`, and its local time by the zone's rules in the runtime that computed it. UTC needs none.
   * Earlier releases leave this as it is when they move `nextMs`.
   */
  readonly local?: readonly [nextMs: number, localMs: number] | undefined;
}

/** The length of a range in JSON. A record has room for all of them, so it never outgrows a limit. */
const RANGE_LENGTH = 30;

const EMPTY = new Uint8Array();

/** Creates or changes a schedule. It writes nothing if the schedule is already as wanted. */
export function putSchedule(
  context: QueueContext,
  tx: ByteTransaction,
  use: KeyUse,
  definition: Definition,
  nextAfter: NextAfter,
): void {
  if (waitingId(use) !== undefined && use.schedule === undefined) {
    throw keyInUse(context, use.key, "a job that is waiting");
  }
  const nowMs = Math.floor(context.clock.wallMs());
  const old = decode(use.schedule);
  if (old === undefined) {
    const plan = { definedAtMs: nowMs, nextMs: nextAfter(nowMs), plannedAtMs: nowMs, served: [] };
    tx.put(context.keys.schedulesFlag, EMPTY);
    return writePlan(context, tx, use.key, undefined, { ...definition, ...plan });
  }
  const hasSameTiming = old.cron === definition.cron && old.timeZone === definition.timeZone;
  const schedule = { ...old, ...definition };
  if (!hasSameTiming) {
    // Of the time that the schedule has missed, only the occurrences of the new expression count.
    const definedAtMs = Math.min(nowMs, old.nextMs - 1);
    const nextMs = firstUnserved(old.served, nextAfter, definedAtMs);
    const plan = { definedAtMs, nextMs, plannedAtMs: nowMs };
    writePlan(context, tx, use.key, old, { ...schedule, ...plan });
  } else if (old.json !== definition.json) {
    tx.put(context.keys.scheduleKey(use.key), encode(schedule));
  }
}

/** The calls of one transaction must not overlap, or none would see that it removes the last schedule. */
export async function removeSchedule(
  { keys }: QueueContext,
  tx: ByteTransaction,
  { key, schedule }: KeyUse,
): Promise<void> {
  let count = 0;
  for await (const _ of tx.entries({ prefix: keys.schedulePrefix, limit: 2 })) count += 1;
  if (count === 1) tx.delete(keys.schedulesFlag);
  tx.delete(keys.scheduleKey(key));
  // Release 0.8.0 has stored this key with a TTL, which can be as long as the period.
  tx.delete(`${keys.root}#countdown#${key}`);
  const old = decode(schedule);
  if (old === undefined) return;
  tx.delete(keys.timerKey(old.nextMs, key));
  tx.delete(keys.planKey(old.plannedAtMs, key));
}

/**
 * Adds the job of a due timer, and sets the timer to the first occurrence that is still to come. It
 * adds nothing if another worker, or an earlier try with an unknown outcome, has done so.
 */
export async function fireTimer(
  context: QueueContext,
  tx: ByteTransaction,
  timer: Uint8Array,
): Promise<void> {
  const { keys, clock } = context;
  const { key, timeMs } = keys.parseTimer(timer) ?? {};
  if (key === undefined || timeMs === undefined) return tx.delete(timer);
  const old = decode(await tx.get(keys.scheduleKey(key)));
  if (old?.nextMs !== timeMs) return tx.delete(timer);
  const nextAfter = await parseTiming(old);
  const nowMs = Math.floor(clock.wallMs());
  tx.put(keys.newOccurrenceKey(timeMs), toBytes(old.json));
  let served = withOccurrence(old.served, nextAfter, timeMs);
  const ownMs = await byOwnRules(old);
  if (ownMs > timeMs) served = withOccurrence(served, nextAfter, ownMs);
  const nextMs = firstUnserved(served, nextAfter, ownMs > timeMs ? Math.max(nowMs, ownMs) : nowMs);
  writePlan(context, tx, key, old, { ...old, nextMs, plannedAtMs: nowMs, served });
}

/** Runtimes differ in their time zone data, so this one may have the planned local time yet to come. */
async function byOwnRules(schedule: StoredSchedule): Promise<number> {
  const { nextMs, local } = schedule;
  if (local?.[0] !== nextMs || !(await hasFixedTimes(schedule))) return nextMs;
  return nextMs + local[1] - localTimeOf(schedule, nextMs);
}

/** Sets a timer again, if it was set when the clock was ahead. */
export async function correctPlan(
  context: QueueContext,
  tx: ByteTransaction,
  plan: Uint8Array,
): Promise<void> {
  const { keys, clock } = context;
  const { key, timeMs } = keys.parsePlan(plan) ?? {};
  if (key === undefined || timeMs === undefined) return tx.delete(plan);
  const old = decode(await tx.get(keys.scheduleKey(key)));
  if (old?.plannedAtMs !== timeMs) return tx.delete(plan);
  const nowMs = Math.floor(clock.wallMs());
  // A timer only moves back, so a clock that is now behind cannot drop an occurrence.
  const nextMs = Math.min(old.nextMs, correctedNextMs(old, await parseTiming(old), nowMs));
  const definedAtMs = Math.min(old.definedAtMs, nowMs);
  writePlan(context, tx, key, old, { ...old, definedAtMs, nextMs, plannedAtMs: nowMs });
}

/** Returns an occurrence that has been missed since the wrong plan was made, or else the next one. */
function correctedNextMs(old: StoredSchedule, nextAfter: NextAfter, nowMs: number): number {
  const { served, definedAtMs } = old;
  const nextMs = firstUnserved(served, nextAfter, nowMs);
  // If the wrong clock has skipped the present, downtime may have hidden the start of that gap.
  if (nextMs >= old.nextMs || nextMs !== nextAfter(nowMs)) return nextMs;
  const lastServedMs = served.filter(([, lastMs]) => lastMs <= nowMs).at(-1)?.[1] ?? definedAtMs;
  return Math.min(nextMs, firstUnserved(served, nextAfter, Math.max(lastServedMs, definedAtMs)));
}

export async function* listSchedules(
  { name, store, keys, codec }: QueueContext,
  { after = "", ...options }: ListOptions,
): AsyncIterableIterator<Schedule<unknown>> {
  const prefix = keys.schedulePrefix;
  const range = { ...options, prefix, gt: prefix + after, consistent: false } as const;
  for await (const entry of store.entries(range)) {
    const key = toText(entry.key).slice(keys.schedulePrefix.length);
    const schedule = decode(entry.value);
    if (schedule === undefined) {
      const message = `in the queue ${name}, the schedule ${JSON.stringify(key)} is damaged; call schedule() or cancel() with its key`;
      throw new CollectionError("COLLECTION_INCONSISTENT", message);
    }
    const { cron, timeZone, json, nextMs } = schedule;
    const job = attempt(() => codec.decode(toBytes(json)));
    yield { key, job, json, cron, timeZone, nextAt: new Date(nextMs) };
  }
}

function writePlan(
  { keys }: QueueContext,
  tx: ByteTransaction,
  key: string,
  old: StoredSchedule | undefined,
  schedule: StoredSchedule,
): void {
  if (old !== undefined) {
    tx.delete(keys.timerKey(old.nextMs, key));
    tx.delete(keys.planKey(old.plannedAtMs, key));
  }
  tx.put(keys.timerKey(schedule.nextMs, key), EMPTY);
  tx.put(keys.planKey(schedule.plannedAtMs, key), EMPTY);
  tx.put(keys.scheduleKey(key), encode({ ...schedule, local: localOf(old, schedule) }));
}

function localOf(
  old: StoredSchedule | undefined,
  schedule: StoredSchedule,
): StoredSchedule["local"] {
  const { nextMs, timeZone } = schedule;
  if (timeZone === "UTC") return undefined;
  const isSamePlan = old?.local?.[0] === nextMs && old.timeZone === timeZone;
  return isSamePlan ? old.local : [nextMs, localTimeOf(schedule, nextMs)];
}

function encode({ json, ...header }: StoredSchedule): Uint8Array {
  const room = " ".repeat(Math.max(0, MAX_RANGES - header.served.length) * RANGE_LENGTH);
  return toBytes(`${JSON.stringify(header)}${room}\n${json}`);
}

/** @returns undefined for a value that is missing, or that no queue wrote */
function decode(value: Uint8Array | undefined): StoredSchedule | undefined {
  if (value === undefined) return undefined;
  const [line = "", json] = toText(value).split("\n");
  const header = Object(attempt(() => JSON.parse(line))) as Omit<StoredSchedule, "json">;
  const { cron, timeZone, definedAtMs, nextMs, plannedAtMs, served } = header;
  const hasTexts = typeof cron === "string" && typeof timeZone === "string";
  const hasTimes =
    [definedAtMs, nextMs, plannedAtMs].every(Number.isSafeInteger) && isServed(served);
  return hasTexts && hasTimes && json !== undefined ? { ...header, json } : undefined;
}

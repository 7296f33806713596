/** Load generators for the benchmarks, and the keys and values that they use. */
import { setTimeout as sleep } from "node:timers/promises";
import { ascending, quantile } from "./figures.js";

export const VALUE = Buffer.alloc(100, "v");
export const KEYS: readonly Buffer[] = Array.from({ length: 3_000 }, (_, at) => keyOf(at, 3_000));
export const BATCH_PUTS = 1_000;

const RETRY_PAUSE_MS = 5;
const PROBE_DEADLINE_MS = 250;
/** An open loop with more calls in flight has overrun the store, and would measure nothing. */
const MAX_IN_FLIGHT = 20_000;

/** One call to a store. `sequence` grows with each call. */
export type Call = (sequence: number) => Promise<unknown>;

/** A store as its callers see it. */
export interface Store {
  put(key: Buffer, value: Buffer): Promise<unknown>;
  get(key: Buffer): Promise<unknown>;
}

/** The further calls with which Titan and etcd are compared. */
export interface Client extends Store {
  putMany(entries: readonly { key: Buffer; value: Buffer }[]): Promise<unknown>;
  /** Reads keys and values, and returns their number. */
  readonly list: (prefix: string, limit?: number) => Promise<number>;
  /** Resolves once the watch has started. It ends with its client. */
  watch(prefix: string, onPut: () => void): Promise<void>;
}

export type Measurement = Readonly<Record<"calls" | "opsPerSecond" | "p50Ms" | "p99Ms", number>>;

/** Maps the numbers below `count` to distinct 16-byte keys, in scattered order. */
export function keyOf(number: number, count: number): Buffer {
  return Buffer.from(`key-${String((number * 7919) % count).padStart(12, "0")}`);
}

/** The puts of one of the batches that load `count` keys. */
export function batchOf(batch: number, count: number) {
  const putOf = (at: number) => ({ type: "put", key: keyOf(at, count), value: VALUE }) as const;
  return Array.from({ length: BATCH_PUTS }, (_, at) => putOf(batch * BATCH_PUTS + at));
}

/** Takes the items of a list in turn. */
export function pick<Item>(list: readonly Item[], sequence: number): Item {
  return list[sequence % list.length] as Item;
}

/** The calls of each kind of work on {@link KEYS}. One call in 20 of a mix is a put. */
export function worksOf(store: Store): Readonly<Record<"put" | "get" | "mix", Call>> {
  const put: Call = (sequence) => store.put(pick(KEYS, sequence), VALUE);
  const get: Call = (sequence) => store.get(pick(KEYS, sequence));
  return { put, get, mix: (sequence) => (sequence % 20 === 0 ? put : get)(sequence) };
}

/** Each kind of work with each number of callers. */
export function loadsOf<Work extends string>(works: readonly Work[], callerCounts: number[]) {
  return works.flatMap((work) =>
    callerCounts.map((callers) => ({ work, callers, name: `${work} ${callers}` })),
  );
}

/** Makes `count` calls, `callers` at a time. */
export async function repeat(call: Call, callers: number, count: number): Promise<void> {
  let next = 0;
  const loop = async (): Promise<void> => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: callers }, loop));
}

/**
 * Closed loop: each caller asks again as soon as it is answered.
 * @param timeEvery times only one call in so many, for calls that cost little more than the clock
 */
export async function measure(
  call: Call,
  callers: number,
  durationMs: number,
  timeEvery = 1,
): Promise<Measurement> {
  const latencies: number[] = [];
  const start = performance.now();
  let [calls, now] = [0, start];
  const loop = async (): Promise<void> => {
    while (now < start + durationMs) {
      const askedAt = calls % timeEvery === 0 ? performance.now() : undefined;
      await call(calls++);
      if (askedAt === undefined) continue;
      now = performance.now();
      latencies.push(now - askedAt);
    }
  };
  await Promise.all(Array.from({ length: callers }, loop));
  const opsPerSecond = (calls / (performance.now() - start)) * 1_000;
  const sorted = ascending(latencies);
  return { calls, opsPerSecond, p50Ms: quantile(sorted, 0.5), p99Ms: quantile(sorted, 0.99) };
}

/**
 * Open loop: calls begin on a schedule, and their latency counts from when they were due. A stall
 * thus shows in every call that was due meanwhile (G. Tene's "coordinated omission").
 * @throws Error when the store cannot keep up
 */
export async function measureOpen(
  call: Call,
  perSecond: number,
  durationMs: number,
  maxInFlight = MAX_IN_FLIGHT,
) {
  const latencies: number[] = [];
  const calls: Promise<void>[] = [];
  const total = Math.floor((perSecond * durationMs) / 1_000);
  const start = performance.now();
  let failed = 0;
  const begin = async (sequence: number): Promise<void> => {
    await call(sequence).catch(() => {
      failed += 1;
    });
    latencies.push(performance.now() - start - (sequence * 1_000) / perSecond);
  };
  while (calls.length < total) {
    const due = Math.min(total, ((performance.now() - start) * perSecond) / 1_000);
    while (calls.length < due) calls.push(begin(calls.length));
    if (calls.length - latencies.length > maxInFlight)
      throw new Error(`the store cannot sustain ${perSecond} calls per second`);
    // Spinning would take a processor away from the stores.
    await sleep(1);
  }
  await Promise.all(calls);
  const sorted = ascending(latencies);
  const at = (share: number): number => quantile(sorted, share);
  return { failed, p50Ms: at(0.5), p99Ms: at(0.99), p999Ms: at(0.999), maxMs: at(1) };
}

/** What callers in a closed loop see while `event` happens. Failed calls are counted, not thrown. */
export async function observe(call: Call, callers: number, event: () => Promise<unknown>) {
  const latencies: number[] = [];
  const start = performance.now();
  let [sequence, failures, longestGapMs, answeredAt, isOver] = [0, 0, 0, start, false];
  const step = async (): Promise<boolean> => {
    const askedAt = performance.now();
    try {
      await call(sequence++);
      longestGapMs = Math.max(longestGapMs, performance.now() - answeredAt);
      answeredAt = performance.now();
      latencies.push(answeredAt - askedAt);
    } catch {
      failures += 1;
      await sleep(RETRY_PAUSE_MS);
    }
    return !isOver;
  };
  const loops = Array.from({ length: callers }, async () => {
    while (await step());
  });
  await event().finally(() => {
    isOver = true;
  });
  const ms = performance.now() - start;
  longestGapMs = Math.max(longestGapMs, start + ms - answeredAt);
  await Promise.all(loops);
  const p99Ms = quantile(ascending(latencies), 0.99);
  return { calls: latencies.length, failures, longestGapMs, p99Ms, ms };
}

/** Asks again and again, each time with a short deadline, until a call succeeds. */
export async function untilAnswered(
  call: (options: { signal: AbortSignal }, tries: number) => Promise<unknown>,
): Promise<void> {
  const end = performance.now() + 120_000;
  for (let tries = 0; ; tries += 1) {
    try {
      await call({ signal: AbortSignal.timeout(PROBE_DEADLINE_MS) }, tries);
      return;
    } catch (error) {
      if (performance.now() > end) throw error;
      await sleep(RETRY_PAUSE_MS);
    }
  }
}

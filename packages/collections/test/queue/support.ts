/** Workers, faults and a store with a manual clock, for the tests of queues. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { Bitcask, type TitanStore } from "@titan/bitcask";
import { ManualClock, MemoryFileSystem } from "@titan/bitcask/testing";
import { ORIGIN, type Origin } from "@titan/kv-common";
import { expect, onTestFinished } from "vitest";
import type { JobContext, JobHandler, Queue, WorkOptions } from "../../src/queue/index.js";

export type Db = TitanStore<unknown>;

export const range = (length: number) => Array.from({ length }, (_, at) => at);
export const until = (isMet: () => unknown) => expect.poll(isMet, { interval: 5 }).toBeTruthy();
export const lostResponse = () =>
  Object.assign(new Error("no response"), { code: "CLIENT_UNAVAILABLE", outcome: "unknown" });

export async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

export function gate() {
  let open!: () => void;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { open, opened };
}

/** Passes each call of `db` and of its views through `around`. */
export function intercepted(
  db: Db,
  around: (method: string, call: () => unknown, args: unknown[]) => unknown,
): Db {
  return new Proxy(db, {
    get(target, name) {
      const member = Reflect.get(target, name);
      if (typeof member !== "function") return member;
      return (...args: unknown[]) =>
        name === "view"
          ? intercepted(member.apply(target, args), around)
          : around(String(name), () => member.apply(target, args), args);
    },
  });
}

/**
 * The store as seen by a program whose clock differs by `offsetMs`.
 * @param readClocks makes the store tell its time, as a cluster does
 */
export function skewed(
  db: Db,
  offsetMs: number | (() => number),
  readClocks?: Origin["readClocks"],
  owner = {},
): Db {
  return new Proxy(Object.create(db), {
    get(_, name) {
      const member = Reflect.get(db, name);
      if (name === "view") {
        return (options: object) => skewed(member.call(db, options), offsetMs, readClocks, owner);
      }
      if (name !== ORIGIN) return typeof member === "function" ? member.bind(db) : member;
      const clock = {
        wallMs: () =>
          member.clock.wallMs() + (typeof offsetMs === "number" ? offsetMs : offsetMs()),
        monotonicMs: () => member.clock.monotonicMs(),
        schedule: member.clock.schedule.bind(member.clock),
      };
      return { ...member, clock, owner, readClocks };
    },
  });
}

/** Starts a worker that records its attempts and errors. */
export function startWorker<T, W>(
  queue: Queue<T, W>,
  handler: JobHandler<T> = () => {},
  options: WorkOptions = {},
) {
  const stopping = new AbortController();
  const runs: ({ job: T } & JobContext)[] = [];
  const errors: unknown[] = [];
  const ended = queue.work(
    (job, context) => {
      runs.push({ job, ...context });
      return handler(job, context);
    },
    { signal: stopping.signal, onError: (error) => errors.push(error), ...options },
  );
  // Prevent an unhandled rejection, since a test may await `ended` only after it has rejected.
  ended.catch(() => {});
  onTestFinished(() => stopping.abort());
  const stop = () => {
    stopping.abort();
    return ended;
  };
  return { runs, errors, ended, stop, jobs: () => runs.map(({ job }) => job) };
}

/** Runs a worker until the queue is empty. */
export async function drain<T, W>(queue: Queue<T, W>, handler?: JobHandler<T>, concurrency = 1) {
  const worker = startWorker(queue, handler, { concurrency });
  await Promise.race([worker.ended, until(async () => (await queue.count()) === 0)]);
  await worker.stop();
  return worker;
}

/**
 * Opens a store with a manual clock. It does no real I/O, so a fixed number of event loop turns
 * completes its work on any machine.
 */
export async function manualStore(options: object = {}) {
  const clock = new ManualClock();
  const ports = { clock, fileSystem: new MemoryFileSystem() };
  const store = await Bitcask.open("/db", { ...options, values: "string", ports });
  onTestFinished(() => store.close());
  const settle = async () => {
    for (const _ of range(40)) await yieldToEventLoop();
  };
  const advance = async (ms: number, stepMs = ms) => {
    await settle();
    for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
      clock.advance(stepMs);
      await settle();
    }
  };
  return { db: store as Db, clock, settle, advance };
}

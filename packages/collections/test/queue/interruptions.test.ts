/** Which jobs become dead letters when workers crash or are cut off, and with which error. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { Bitcask } from "@titan/bitcask";
import { TitanClient } from "@titan/client";
import { ORIGIN } from "@titan/kv-common";
import { expect, onTestFinished, test, vi } from "vitest";
import { openQueue, type QueueOptions } from "../../src/queue/index.js";
import { isolationOf } from "../../src/queue/isolation.js";
import { portsOf } from "../../src/queue/ports.js";
import {
  all,
  type Db,
  gate,
  intercepted,
  lostResponse,
  manualStore,
  range,
  startWorker,
} from "./support.js";

const leaseMs = 900;
const UNFINISHED = "the last attempt did not finish: its worker ended or lost its lease";
/** A job whose three attempts were all interrupted beside other jobs. */
const SUSPECT_KEY = `q~queue{q}#job#000000000000005#${"1".repeat(32)}#0003#e5120000`;

interface Job {
  name: string;
  ms?: number;
  crashes?: boolean;
  /** How often the handler throws before it succeeds. */
  failures?: number;
}

interface Process {
  /** Ends the process, and returns the one that replaces it. */
  crash(): Promise<Process>;
}

const healthy = (count: number, fields = {}) =>
  range(count).map((at) => ({ name: `job ${at}`, ...fields }));
const faulty = { name: "faulty", ms: 100, crashes: true };

/** Processes that a supervisor restarts. Each has a clock of its own, whose timers end with it. */
async function setUp(backoffMs: number[], options: QueueOptions<Job> = {}) {
  const { db, clock } = await manualStore();
  const open = (name: string, store = db) =>
    openQueue<Job>(store, name, { leaseMs, backoffMs, ...options });
  const log = { crashes: 0, succeeded: [] as string[], failed: [] as string[] };

  async function start(concurrencies: Record<string, number>) {
    let isOver = false;
    const ownClock = {
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => clock.wallMs(),
      schedule: (ms: number, callback: () => void) =>
        clock.schedule(ms, () => isOver || callback()),
    };
    const linked = intercepted(db, (_, call) => (isOver ? new Promise(() => {}) : call()));
    const view = (options: never) =>
      Object.create(linked.view(options), { [ORIGIN]: { value: { clock: ownClock } } });
    const crash = (): Promise<Process> => {
      isOver = true;
      log.crashes += 1;
      return start(concurrencies);
    };
    const handle = async ({ name, ms = 200, crashes, failures = 0 }: Job) => {
      await new Promise<void>((resolve) => void ownClock.schedule(ms, resolve));
      if (crashes) await crash();
      else if (log.failed.filter((one) => one === name).length === failures)
        log.succeeded.push(name);
      else throw new Error(`failure ${log.failed.push(name)}`);
    };
    for (const [name, concurrency] of Object.entries(concurrencies))
      startWorker(await open(name, { view } as Db), handle, { concurrency });
    return { crash };
  }
  async function advance(ms: number) {
    for (const _ of range(ms / 100)) {
      for (const _ of range(8)) await yieldToEventLoop();
      clock.advance(100);
    }
  }
  const queue = await open("q");
  async function finish() {
    for (let rounds = 0; rounds < 200 && (await queue.count()) > 0; rounds++) await advance(1000);
    expect(await queue.count()).toBe(0);
    return all(queue.deadLetters());
  }
  const add = (...jobs: Job[]) => Promise.all(jobs.map((job) => queue.add(job)));
  return { db, log, open, queue, add, start, advance, finish };
}

test.each([1, 2, 3, 6])(
  "with %i retries, only the job that crashes its process becomes a dead letter",
  async (retries) => {
    const { add, start, finish, log } = await setUp(range(retries));
    await add(faulty, ...healthy(20));
    await start({ q: 8 });
    expect(await finish()).toMatchObject([
      { job: faulty, attempts: retries + 1, error: UNFINISHED },
    ]);
    expect([log.crashes, log.succeeded.length]).toEqual([retries + 2, 20]);
  },
);

test.each([1, 8])(
  "with a concurrency of %i, a job that crashes its process alone gets no extra attempt",
  async (concurrency) => {
    const { add, start, finish, log } = await setUp([0, 0]);
    await add(faulty);
    await start({ q: concurrency, other: concurrency });
    expect([await finish(), log.crashes]).toMatchObject([[{ attempts: 3, error: UNFINISHED }], 3]);
  },
);

test("a last attempt that is alone again when it crashes gets no extra attempt", async () => {
  const { db, add, start, advance, finish, log } = await setUp([0, 0, 0]);
  await db.put(SUSPECT_KEY, JSON.stringify({ ...faulty, ms: 2 * leaseMs }));
  await start({ q: 2 });
  await advance(200);
  await add({ name: "short", ms: 100 });
  expect([await finish(), log.crashes]).toMatchObject([[{ error: UNFINISHED }], 1]);
});

test("a job that throws in its last attempt gets no extra one for an earlier interruption", async () => {
  const { add, start, advance, finish, log } = await setUp([0, 0]);
  await add({ name: "failing", ms: 500, failures: 9 }, { name: "healthy", ms: 500 });
  const { crash } = await start({ q: 2 });
  await advance(200);
  await crash();
  expect(await finish()).toMatchObject([{ attempts: 3, error: "Error: failure 2" }]);
  expect(log.succeeded).toEqual(["healthy"]);
});

test("a handler can await another job in the last attempt of an interrupted job", async () => {
  const { db, settle } = await manualStore();
  const [parents, children] = [
    await openQueue(db, "q", { backoffMs: [0, 0, 0] }),
    await openQueue(db, "children"),
  ];
  const { open, opened } = gate();
  startWorker(children, open);
  await db.put(SUSPECT_KEY, "0");
  startWorker(parents, () => children.add("child").then(() => opened));
  await settle();
  expect([await parents.count(), await all(parents.deadLetters())]).toEqual([0, []]);
});

test("a job gets at most seven extra attempts", async () => {
  const { db, settle } = await manualStore();
  const queue = await openQueue(db, "q", { backoffMs: [0], countInterruptions: false });
  for (const attempts of [8, 9]) {
    const id = String(attempts).repeat(32);
    await db.put(
      `q~queue{q}#job#000000000000005#${id}#000${attempts}#e517${attempts - 2}000`,
      String(attempts),
    );
  }
  const worker = startWorker(queue, () => Promise.reject(new Error("failed")));
  await settle();
  expect(worker.jobs()).toEqual([8]);
  expect(await all(queue.deadLetters())).toMatchObject([
    { attempts: 2, error: "Error: failed" },
    { attempts: 2, error: UNFINISHED },
  ]);
});

test.each([1, 3])(
  "with countInterruptions: false, jobs keep their retries while several others crash %i processes",
  async (count) => {
    const { add, start, finish } = await setUp([0], { countInterruptions: false });
    await add(...healthy(30, { failures: 1 }).map((job, at) => (at % 7 === 3 ? faulty : job)));
    for (const _ of range(count)) await start({ q: 4 });
    expect(await finish()).toMatchObject(range(4).map(() => ({ job: faulty })));
  },
);

test("a job whose extra attempt throws becomes a dead letter with that error", async () => {
  const { add, start, finish } = await setUp([0, 0]);
  await add(faulty, { name: "failing", failures: 9 });
  await start({ q: 4 });
  expect(await finish()).toMatchObject([
    { job: faulty },
    { attempts: 3, error: "Error: failure 1" },
  ]);
});

test("a job with a random token whose last attempt did not finish gets no extra attempt", async () => {
  const { db, start, finish, log } = await setUp([0, 0]);
  await db.put(SUSPECT_KEY.replace("#e512", "#00c0"), JSON.stringify(faulty));
  await start({ q: 1 });
  expect([await finish(), log.crashes]).toMatchObject([[{ attempts: 3, error: UNFINISHED }], 0]);
});

test("an outage during a job's last attempt delays the queues of other stores only briefly", async () => {
  const { db, advance, settle } = await manualStore();
  let isDown = false;
  const remote = intercepted(db, (_, call) => (isDown ? new Promise(() => {}) : call()));
  await db.put(SUSPECT_KEY, "0");
  startWorker(await openQueue(remote, "q", { backoffMs: [0, 0, 0] }), hang);
  await settle();
  isDown = true;
  const other = await openQueue(db, "other");
  const worker = startWorker(other);
  await other.add("job");
  await advance(1000, 100);
  expect(worker.jobs()).toEqual(["job"]);
});

test("countInterruptions must be a boolean", async () => {
  const { db } = await manualStore();
  const opening = openQueue(db, "q", { countInterruptions: "false" as never });
  await expect(opening).rejects.toThrow(/countInterruptions must be true or false/);
});

test("a crash caused by one queue's job creates no dead letter in another queue", async () => {
  const { add, open, start, advance, finish, log } = await setUp([0]);
  await (await open("other")).add(faulty);
  await add({ name: "healthy" });
  await start({ q: 1, other: 1 });
  await advance(5000);
  expect([await finish(), log.succeeded]).toEqual([[], ["healthy"]]);
});

test("the stores and clients of one process share the state that isolates suspect jobs", async () => {
  await using first = await Bitcask.open(":memory:");
  await using second = new TitanClient(
    { endpoints: ["unused:1"] },
    { transport: { connect: () => Promise.reject(new Error("unused")) } },
  );
  expect(isolationOf(portsOf(first).clock)).toBe(isolationOf(portsOf(second).clock));
});

test("a last attempt that another job's crash interrupts is repeated, and records its own error", async () => {
  const { add, queue, start, finish } = await setUp([0]);
  await add({ name: "failing", ms: 800, failures: 9 });
  await queue.add(faulty, { delayMs: 1200 });
  await start({ q: 2 });
  expect(await finish()).toMatchObject([
    { attempts: 2, error: "Error: failure 2" },
    { job: faulty },
  ]);
});

test("only the crashing job becomes a dead letter when all jobs run for several lease periods", async () => {
  const { add, start, finish } = await setUp([0]);
  await add({ ...faulty, ms: 3000 }, ...healthy(3, { ms: 5000 }));
  await start({ q: 4 });
  expect(await finish()).toMatchObject([{ job: { name: "faulty" }, error: UNFINISHED }]);
});

test("without retries, a crash reruns no job", async () => {
  const { add, start, finish, log } = await setUp([]);
  await add(faulty, ...healthy(1));
  await start({ q: 2 });
  const error = UNFINISHED;
  expect([await finish(), log.crashes]).toMatchObject([[{ error }, { error }], 1]);
});

test("jobs still run concurrently after a single process crash and after handler failures", async () => {
  const { add, start, advance, log } = await setUp([0, 0, 0], { countInterruptions: false });
  await add(...healthy(20, { ms: 500, failures: 3 }));
  const { crash } = await start({ q: 20 });
  await advance(200);
  await crash();
  await advance(4000);
  expect(log.succeeded).toHaveLength(20);
});

test("handlers that hang delay other jobs only for a limited time", async () => {
  const { add, start, advance, log } = await setUp([0]);
  await add(...healthy(2, { ms: 1e9 }));
  const { crash } = await start({ q: 3 });
  await advance(200);
  const restarted = await crash();
  await advance(leaseMs + 200);
  await restarted.crash();
  await advance(leaseMs);
  await add({ name: "later" });
  await advance(3 * leaseMs);
  expect(log.succeeded).toEqual(["later"]);
});

test("a job that needs an extra attempt is not claimed until it can run in isolation", async () => {
  const { db, settle } = await manualStore();
  const queue = await openQueue(db, "q", { leaseMs, backoffMs: [0] });
  const keys = ["1", "2"].map(
    (id) => `q~queue{q}#job#000000000000005#${id.repeat(32)}#0002#e5100fee`,
  );
  for (const key of keys) await db.put(key, "0");
  const { open, opened } = gate();
  const worker = startWorker(queue, () => opened, { concurrency: 2 });
  await settle();
  const stored = () => all(db.keys({ prefix: "q~queue{q}#job#" }));
  const reserved = expect.stringMatching(/2#0002#e5100[\da-f]{3}$/);
  expect(await stored()).toEqual([expect.stringMatching(/#0003#e5211[\da-f]{3}$/), reserved]);
  const stopped = worker.stop();
  open();
  await stopped;
  expect(await stored()).toEqual([reserved]);
});

const hang = () => gate().opened;
const statesOf = async (db: Db) =>
  (await all(db.keys({ prefix: "q~queue{q}#job#" }))).map(
    (key) => ["waiting", "shared", "alone", "running"][Number(key.at(-6))],
  );

test("only one process pauses its other work for a job that has to run in isolation", async () => {
  const { db, add, start, advance, log } = await setUp([0]);
  for (const _ of range(2)) {
    await start({ q: 1, other: 1 });
    await (await openQueue(db, "other")).add({ name: "long", ms: 1e9 });
    await advance(200);
  }
  // The third extra attempt waits for running jobs for four lease durations.
  await db.put(
    SUSPECT_KEY.replace("#0003#e5120", "#0004#e5122"),
    JSON.stringify({ name: "suspect" }),
  );
  await advance(2 * leaseMs);
  await add({ name: "later" });
  await advance(500);
  expect(log.succeeded).toEqual(["later"]);
  await advance(2 * leaseMs);
  expect(log.succeeded).toEqual(["later", "suspect"]);
});

test("a queue with a long lease does not stall one with a short lease", async () => {
  const { db, advance, settle } = await manualStore();
  const other = await openQueue(db, "other", { leaseMs });
  const worker = startWorker(other);
  await db.put(SUSPECT_KEY, "0");
  startWorker(await openQueue(db, "q", { leaseMs: 3_600_000, backoffMs: [0, 0] }), hang);
  await settle();
  expect(await statesOf(db)).toEqual(["alone"]);
  await other.add("job");
  await advance(4 * leaseMs, 300);
  expect([worker.jobs(), await statesOf(db)]).toEqual([["job"], ["shared"]]);
});

test.each([
  { lease: 30_000, extra: 1, waitMs: 1_000 },
  { lease: 30_000, extra: 2, waitMs: 3_525 },
  { lease: 30_000, extra: 7, waitMs: 64 * 30_000 },
  { lease: 3_600_000, extra: 1, waitMs: 1_000 },
  { lease: 3_600_000, extra: 7, waitMs: 64 * 3_600_000 },
  { lease: 300, extra: 1, waitMs: 300 },
  { lease: 300, extra: 3, waitMs: 1_200 },
])(
  "with a lease of $lease ms, other queues wait $waitMs ms for extra attempt $extra",
  async ({ lease, extra, waitMs }) => {
    const { db, advance, settle } = await manualStore();
    const status = `#000${extra + 2}#e51${extra}${extra - 1}`;
    await db.put(SUSPECT_KEY.replace("#0003#e5120", status), "0");
    startWorker(await openQueue(db, "q", { leaseMs: lease, backoffMs: [0, 0] }), hang);
    await settle();
    const other = await openQueue(db, "other", { leaseMs: lease });
    const worker = startWorker(other);
    await other.add("job");
    // The lease must be renewed on the way.
    for (let leftMs = waitMs - 1; leftMs > 0; leftMs -= lease / 2) {
      await advance(Math.min(leftMs, lease / 2));
    }
    expect(worker.jobs()).toEqual([]);
    await advance(1);
    expect(worker.jobs()).toEqual(["job"]);
  },
);

test("a job's key no longer says that it is alone by the time another job starts", async () => {
  const { db, settle } = await manualStore();
  await db.put(SUSPECT_KEY, "0");
  startWorker(await openQueue(db, "q", { backoffMs: [0, 0, 0] }), hang);
  await settle();
  expect(await statesOf(db)).toEqual(["alone"]);
  const other = await openQueue(db, "other");
  await other.add("job");
  const seen: unknown[] = [];
  startWorker(other, async () => void seen.push(await statesOf(db)));
  await settle();
  expect(seen).toEqual([["shared"]]);
});

test("a job is not recorded as isolated while a handler that lost its lease still runs", async () => {
  const { db, advance, settle } = await manualStore();
  const queue = await openQueue(db, "q", { leaseMs });
  await queue.add("job");
  const worker = startWorker(queue, hang, { concurrency: 2 });
  await settle();
  for (const key of await all(db.keys({ prefix: "q~queue{q}#job#" }))) await db.delete(key);
  await advance(leaseMs);
  await db.put(SUSPECT_KEY, "0");
  await settle();
  expect([worker.jobs(), await statesOf(db)]).toEqual([["job", 0], ["shared"]]);
});

test("only one of two job claims with the same token succeeds", async () => {
  const { db, settle } = await manualStore();
  await (await openQueue(db, "q")).add("job");
  const entries = await all(db.view({ values: "bytes" }).entries({ prefix: "q~queue{q}#job#" }));
  const random = vi.spyOn(crypto, "getRandomValues").mockImplementation((array) => array);
  onTestFinished(() => random.mockRestore());
  let takes = 0;
  const withoutHolds = intercepted(db, (method, call) =>
    method === "take" && takes++ < 2 ? entries : call(),
  );
  const queue = await openQueue(withoutHolds, "q");
  const workers = range(2).map(() => startWorker(queue, hang));
  await settle();
  expect(workers.flatMap(({ jobs }) => jobs())).toEqual(["job"]);
});

test("a dead letter's error names backoffMs if shortening that option used up its retries", async () => {
  const { db, advance, settle } = await manualStore();
  const queue = await openQueue(db, "q", { backoffMs: [100] });
  await queue.add("job");
  const worker = startWorker(queue, () => Promise.reject(new Error("failed")));
  await settle();
  await worker.stop();
  startWorker(await openQueue(db, "q", { backoffMs: [] }));
  await advance(100);
  expect(await all(queue.deadLetters())).toMatchObject([
    { error: expect.stringContaining("backoffMs") },
  ]);
});

test.each([0, 1, 2])(
  "after backoffMs is shortened to %i retries, a job that crashed alone runs no more, and all its attempts count",
  async (retries) => {
    const backoffMs = range(5);
    const { add, start, advance, finish } = await setUp(backoffMs);
    await add({ name: "job", ms: 600 });
    let running = await start({ q: 1 });
    await advance(200);
    for (const _ of range(2)) {
      running = await running.crash();
      await advance(leaseMs + 100);
    }
    backoffMs.length = retries;
    await running.crash();
    expect(await finish()).toMatchObject([{ attempts: 3, error: UNFINISHED }]);
  },
);

test("after backoffMs is shortened, a dead letter leaves out only the attempts that were extra", async () => {
  const { db, start, finish } = await setUp([0]);
  // Three regular attempts and one extra attempt were interrupted beside other jobs.
  const key = SUSPECT_KEY.replace("#0003#e5120", "#0004#e5131");
  await db.put(key, JSON.stringify({ name: "job", failures: 1 }));
  await start({ q: 1 });
  expect(await finish()).toMatchObject([{ attempts: 3, error: "Error: failure 1" }]);
});

test.each([
  { retries: 0, fails: false, ends: "during", errors: [] },
  // `startWorker` takes the signal. See `signals.test.ts` for handlers that do not.
  { retries: 0, fails: false, ends: "after", errors: [UNFINISHED] },
  { retries: 2, fails: false, ends: "after", errors: ["Error: other"] },
  { retries: 0, fails: true, ends: "during", errors: ["Error: late"] },
  { retries: 2, fails: true, ends: "after", errors: ["Error: other"] },
])(
  "with $retries retries, a handler that ends $ends an outage leaves dead letters with $errors",
  async ({ retries, fails, ends, errors }) => {
    const { db, advance, settle } = await manualStore();
    let isDown = false;
    let scans = 0;
    const remote = intercepted(db, (method, call) => {
      if (isDown || (method === "keys" && scans++ === 0)) throw lostResponse();
      return call();
    });
    const options = { leaseMs, backoffMs: range(retries) };
    const queue = await openQueue(db, "q", options);
    const { open, opened } = gate();
    await queue.add("job");
    startWorker(await openQueue(remote, "q", options), async () => {
      await opened;
      if (fails) throw new Error("late");
    });
    await settle();
    isDown = true;
    if (ends === "during") open();
    startWorker(queue, () => Promise.reject(new Error("other")));
    await advance(1500, 100);
    expect(await all(queue.deadLetters())).toHaveLength(1);
    isDown = false;
    await advance(500, 100);
    open();
    await advance(500, 100);
    expect((await all(queue.deadLetters())).map(({ error }) => error)).toEqual(errors);
    expect(await db.count()).toBe(1 + 2 * errors.length);
  },
);

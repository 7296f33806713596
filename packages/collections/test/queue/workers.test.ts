/** Workers on a manual clock: their timing, their calls, and failures of their store. */
import { AsyncLocalStorage } from "node:async_hooks";
import { expect, test, vi } from "vitest";
import { openQueue, type QueueOptions } from "../../src/queue/index.js";
import {
  all,
  drain,
  gate,
  intercepted,
  lostResponse,
  manualStore,
  range,
  startWorker,
  until,
} from "./support.js";

const fail = () => Promise.reject(new Error("failed"));

/** `queue` reaches the store through `link`, and `direct` is the same queue in another program. */
async function setUp(options: QueueOptions = {}, storeOptions = {}) {
  const store = await manualStore(storeOptions);
  const link = { calls: [] as string[], isDown: false, txn: (call: () => unknown) => call() };
  const db = intercepted(store.db, (method, call) => {
    link.calls.push(method);
    if (link.isDown) throw lostResponse();
    return method === "txn" ? link.txn(call) : call();
  });
  const settings = { leaseMs: 900, ...options };
  const queue = await openQueue(db, "q", settings);
  link.calls.length = 0;
  return { ...store, link, queue, direct: await openQueue(store.db, "q", settings) };
}

test("jobs start in order of due time, and then in the order in which they were added", async () => {
  const { queue, advance } = await setUp();
  for (const delayMs of [50, 0.5, 20]) await queue.add(`after ${delayMs}`, { delayMs });
  await Promise.all(range(20).map((job) => queue.add(job, { delayMs: -job })));
  await advance(50);
  expect((await drain(queue)).jobs()).toEqual([...range(20), "after 0.5", "after 20", "after 50"]);
});

test("an idle worker makes no calls, and wakes for a new job and after 2^32 ms", async () => {
  const { queue, direct, link, advance, settle } = await setUp();
  const worker = startWorker(queue);
  await settle();
  link.calls.length = 0;
  await advance(600_000, 10_000);
  await direct.add("far", { delayMs: 2 ** 32 });
  await advance(600_000, 10_000);
  expect(link.calls).toEqual([]);
  await direct.add("now");
  await advance(2 ** 32 - 600_001);
  expect(worker.jobs()).toEqual(["now"]);
  await advance(1);
  expect(worker.jobs()).toEqual(["now", "far"]);
});

test("an idle worker runs a job that became due while its machine was suspended", async () => {
  const { queue, clock, advance, settle } = await setUp();
  await queue.add("job", { delayMs: 3_600_000 });
  const worker = startWorker(queue);
  await settle();
  clock.sleep(3_600_000);
  await advance(10_000);
  expect(worker.jobs()).toEqual(["job"]);
});

test("a worker drains a backlog with about three calls per eight jobs, then waits for more", async () => {
  const { queue, direct, link, settle } = await setUp();
  const worker = startWorker(queue, () => {}, { concurrency: 8 });
  await settle();
  await Promise.all(range(800).map((job) => direct.add(job)));
  await until(() => worker.runs.length === 800);
  await settle();
  expect(link.calls.length).toBeLessThan(320);
  await direct.add("more");
  await settle();
  expect(worker.jobs()).toEqual([...range(800), "more"]);
});

test("a busy worker lets the event loop run", async () => {
  const { queue } = await setUp({}, { sync: "never" });
  await queue.add(0);
  const worker = startWorker(queue, (job) => job === 5000 || queue.add(Number(job) + 1));
  await new Promise(setImmediate);
  await worker.stop();
  expect(worker.runs.length).toBeLessThan(5000);
});

test("retries follow backoffMs, and onError gets each failure", async () => {
  const { queue, clock, advance } = await setUp({ backoffMs: [100, 2000] });
  const [id, startMs] = [await queue.add("job"), clock.wallMs()];
  const seen: unknown[] = [];
  startWorker(queue, fail, { onError: (_, job) => seen.push([clock.wallMs() - startMs, job]) });
  await advance(4000, 100);
  expect(seen).toEqual([0, 100, 2100].map((ms, at) => [ms, { id, attempt: at + 1 }]));
  const failedAt = new Date(startMs + 2100);
  expect(await all(queue.deadLetters())).toEqual([
    { id, job: "job", json: '"job"', error: "Error: failed", attempts: 3, failedAt },
  ]);
});

test.each([
  [undefined, "a job failed"],
  [fail, "onError failed"],
])("unhandled worker errors cause one warning (%#)", async (onError, text) => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const { queue, settle } = await setUp({ backoffMs: [0] });
  await queue.add("job");
  const worker = startWorker(queue, fail, { onError });
  await settle();
  expect(worker.runs).toHaveLength(2);
  expect(warn.mock.calls).toEqual([[expect.stringContaining(text), "TitanQueueWarning"]]);
  warn.mockRestore();
});

test("a long job blocks no other, and keeps its lease while its worker stops", async () => {
  const { queue, direct, advance, settle } = await setUp();
  const { open, opened } = gate();
  for (const job of ["long", 1, 2]) await queue.add(job);
  const worker = startWorker(queue, (job) => job === "long" && opened, { concurrency: 2 });
  await settle();
  const onStopped = vi.fn();
  const stopped = worker.stop().then(onStopped);
  await queue.add(3);
  const other = startWorker(direct);
  await advance(3000, 100);
  expect(onStopped).not.toHaveBeenCalled();
  open();
  await stopped;
  expect([worker.jobs(), other.jobs(), await queue.count()]).toEqual([["long", 1, 2], [3], 0]);
  expect(worker.runs[0]!.signal.aborted).toBe(false);
});

test.each(["applied", "not applied", "applied late"])(
  "no attempt is lost or repeated if each write first fails and is %s",
  async (outcome) => {
    const { queue, direct, link, clock, advance } = await setUp({ backoffMs: [0] });
    let writes = 0;
    link.txn = async (call) => {
      if (writes++ % 2 === 1) return call();
      if (outcome === "applied") await call();
      if (outcome === "applied late") clock.schedule(400, call);
      throw lostResponse();
    };
    for (const job of ["good", "bad"]) await direct.add(job);
    const worker = startWorker(queue, async (job) => {
      await new Promise<void>((resolve) => void clock.schedule(1000, resolve));
      if (job === "bad") await fail();
    });
    await advance(5000, 50);
    expect(worker.runs.map(({ job, attempt, signal }) => [job, attempt, signal.aborted])).toEqual([
      ["good", 1, false],
      ["bad", 1, false],
      ["bad", 2, false],
    ]);
    expect(await all(direct.deadLetters())).toMatchObject([{ error: "Error: failed" }]);
    expect(await direct.count()).toBe(0);
  },
);

test("a disconnected worker's signal is aborted, and the worker can no longer change the job", async () => {
  const { queue, direct, link, advance, settle } = await setUp({ backoffMs: [0, 60_000] });
  const { open, opened } = gate();
  await queue.add("job");
  const loser = startWorker(queue, () => opened);
  await settle();
  link.isDown = true;
  const winner = startWorker(direct, fail);
  await advance(800, 100);
  expect([loser.runs[0]!.signal.aborted, winner.runs]).toEqual([false, []]);
  await advance(100);
  expect([loser.runs[0]!.signal.aborted, winner.runs]).toMatchObject([true, [{ attempt: 2 }]]);
  link.isDown = false;
  open();
  await advance(1000, 100);
  expect([loser.runs.length, await queue.count()]).toEqual([1, 1]);
});

test("a worker does not repeat its own jobs after an outage that lasts several lease periods", async () => {
  const { queue, link, advance, settle } = await setUp();
  const gates = [gate(), gate()];
  for (const job of [0, 1]) await queue.add(job);
  const worker = startWorker(queue, (job) => gates[Number(job)]!.opened, { concurrency: 4 });
  await settle();
  link.txn = () => Promise.reject(lostResponse());
  gates[0]!.open();
  await advance(5000, 100);
  link.txn = (call) => call();
  await advance(2000, 100);
  gates[1]!.open();
  await settle();
  expect([worker.jobs(), await queue.count()]).toEqual([[0, 1], 0]);
});

test("a worker stops during an outage, and its unfinished attempt counts", async () => {
  const { queue, direct, link, advance, settle } = await setUp({ backoffMs: [] });
  await queue.add("job");
  const worker = startWorker(queue, () => (link.isDown = true), { concurrency: 2 });
  await settle();
  await worker.stop();
  await advance(900);
  expect((await drain(direct)).runs).toEqual([]);
  expect(await all(direct.deadLetters())).toMatchObject([
    { attempts: 1, error: expect.stringContaining("did not finish") },
  ]);
});

test("a worker that starts during an outage waits for its end", async () => {
  const { queue, direct, link, advance } = await setUp({ leaseMs: 30_000 });
  link.isDown = true;
  const worker = startWorker(queue);
  await direct.add("job");
  await advance(20_000, 200);
  expect(link.calls.length).toBeLessThan(20);
  link.isDown = false;
  await advance(2000);
  expect(worker.jobs()).toEqual(["job"]);
});

test("a job still runs if a worker died after taking its key but before claiming it", async () => {
  const { db, queue, advance } = await setUp();
  await queue.add("held");
  await queue.add("delayed", { delayMs: 100 });
  await db.take({ prefix: "q~queue{q}#job#", holdMs: 900 });
  const worker = startWorker(queue);
  await advance(100);
  expect(worker.jobs()).toEqual(["delayed"]);
  await advance(900);
  expect(worker.jobs()).toEqual(["delayed", "held"]);
});

test("two workers that claim one job at the same moment run it once", async () => {
  const { queue, link, advance } = await setUp();
  await queue.add("job");
  link.txn = () => Promise.reject(lostResponse());
  const workers = [startWorker(queue), startWorker(queue)];
  await advance(3000, 1000);
  link.txn = (call) => call();
  await advance(3000, 1000);
  expect(workers.flatMap(({ jobs }) => jobs())).toEqual(["job"]);
});

test("unrelated keys and undecodable values do not block a worker or make it poll", async () => {
  const { db, queue, link, advance } = await setUp({ backoffMs: [] });
  const put = (rest: string) =>
    db.view({ values: "bytes" }).put(Buffer.from(`q~queue{q}#${rest}`, "latin1"), Buffer.of(255));
  const undecodable = `job#000000000000001#${"0".repeat(32)}#0000#00000000`;
  for (const rest of ["job#", "job#!\xff", "job#z\xff", "dead#\xff", undecodable]) await put(rest);
  await queue.add("job", { delayMs: 100 });
  const worker = startWorker(queue);
  await advance(2000, 100);
  link.calls.length = 0;
  await advance(60_000, 10_000);
  expect([worker.jobs(), link.calls]).toEqual([["job"], []]);
  expect((await all(queue.deadLetters())).map(({ error }) => error)).toEqual(
    ["cannot be read", "not the key", "not the key"].map((text) => expect.stringContaining(text)),
  );
});

test.each([1, 2])(
  "closing the store aborts a job, with a concurrency of %i",
  async (concurrency) => {
    const { db, queue, clock, advance, settle } = await setUp();
    await queue.add("job");
    const worker = startWorker(
      queue,
      (_, { signal }) => new Promise((resolve) => signal.addEventListener("abort", resolve)),
      { concurrency },
    );
    await settle();
    await db.close();
    await advance(300);
    await expect(worker.ended).rejects.toMatchObject({ code: "BITCASK_CLOSED" });
    expect(clock.timerCount).toBe(0);
  },
);

test("a handler runs in the async context of the work() call that registered it", async () => {
  const { queue, settle } = await setUp();
  const context = new AsyncLocalStorage<string>();
  const seen = new Set<string>();
  for (const name of ["a", "b"])
    context.run(name, () => startWorker(queue, () => seen.add(name + context.getStore())));
  await settle();
  await context.run("request", () => Promise.all(range(4).map((job) => queue.add(job))));
  await settle();
  context.disable();
  expect(seen).toEqual(new Set(["aa", "bb"]));
});

test("a job gets a full lease even if claiming it failed for longer than one lease period", async () => {
  const { queue, direct, link, advance } = await setUp({ backoffMs: [] });
  await direct.add("job");
  link.txn = () => Promise.reject(Object.assign(lostResponse(), { outcome: "not-applied" }));
  const held = gate();
  const worker = startWorker(queue, () => held.opened);
  await advance(2_000, 100);
  link.txn = vi.fn((call) => call());
  await advance(250, 50);
  expect(worker.jobs()).toEqual(["job"]);
  expect(link.txn).toHaveBeenCalledOnce();
  held.open();
  await worker.stop();
});

test.each([
  { code: "BITCASK_SYNC_FAILED" },
  { code: "CLIENT_FAILED_PRECONDITION", reason: "WRONG_CLUSTER" },
])("a worker stops and rejects after a store error with %o", async (fields) => {
  const { queue, direct, link } = await setUp();
  await direct.add("job");
  const failure = Object.assign(new Error("failed"), fields);
  link.txn = () => Promise.reject(failure);
  await expect(startWorker(queue).ended).rejects.toBe(failure);
});

test("deleting a collection's keys does not affect the queue with the same name", async () => {
  const { db, direct } = await setUp();
  await direct.add("job");
  await db.deleteRange({ prefix: "q#" });
  expect(await direct.count()).toBe(1);
});

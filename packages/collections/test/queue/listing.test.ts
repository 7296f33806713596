/** Seeing jobs, removing them by ID, and retrying all dead letters. */
import { expect, test } from "vitest";
import { type ListOptions, openQueue } from "../../src/queue/index.js";
import { all, drain, gate, intercepted, manualStore, range, startWorker } from "./support.js";

const fail = () => Promise.reject(new Error("failed"));

async function setUp(options = {}) {
  const store = await manualStore();
  return { ...store, queue: await openQueue(store.db, "q", options) };
}

test("jobs are listed in the order of their due times, with their states and keys", async () => {
  const { db, queue, clock, advance } = await setUp({ backoffMs: [5_000] });
  const startMs = clock.wallMs();
  await queue.add("retrying", { key: "r" });
  await queue.add("running", { key: "k" });
  const worker = startWorker(queue, (job) => (job === "retrying" ? fail() : gate().opened), {
    concurrency: 3,
  });
  await advance(0);
  await queue.add("blocked", { key: "k" });
  await advance(0);
  void worker.stop();
  await queue.add("delayed", { delayMs: 1_000 });
  const id = await queue.add("due");
  const stored = await all(db.entries());
  const jobs = await all(queue.jobs());
  expect(jobs.map((job) => [job.state, +job.dueAt - startMs, job.attempts, job.key])).toEqual([
    ["due", 0, 0, undefined],
    ["delayed", 1_000, 0, undefined],
    ["retrying", 5_000, 1, "r"],
    ["running", 30_000, 1, "k"],
    ["blocked", 31_000, 0, "k"],
  ]);
  expect(jobs[0]).toMatchObject({ id, job: "due", json: '"due"' });
  for (const job of jobs) expect(await all(queue.jobs({ state: job.state }))).toEqual([job]);
  const found = await Promise.all(["r", "k", "none"].map((key) => queue.get(key)));
  expect(found).toEqual([jobs[2], jobs[4], undefined]);
  expect(await db.transaction(() => queue.get("r"))).toEqual(jobs[2]);
  expect(await all(db.entries())).toEqual(stored);
});

async function pages<T>(list: (options: ListOptions) => AsyncIterable<T>, at: (item: T) => string) {
  const found: T[][] = [await all(list({ limit: 40 }))];
  while (found.at(-1)?.length === 40) {
    found.push(await all(list({ limit: 40, after: at(found.at(-1)!.at(-1)!) })));
  }
  expect(found.map(({ length }) => length)).toEqual([40, 40, 10]);
  return found.flat();
}

test("jobs, dead letters and schedules can be read in pages", async () => {
  const { queue } = await setUp({ backoffMs: [] });
  for (const job of range(90)) await queue.add(job, { key: job % 2 ? `k${job}` : undefined });
  const jobs = await pages(
    (page) => queue.jobs(page),
    ({ cursor }) => cursor,
  );
  expect(jobs.map(({ job }) => job)).toEqual(range(90));
  await drain(queue, fail, 30);
  const letters = await pages(
    (page) => queue.deadLetters(page),
    ({ id }) => id,
  );
  expect(letters).toMatchObject(range(90).map((job) => ({ job, error: "Error: failed" })));
  for (const job of range(90)) await queue.schedule(`s${100 + job}`, job, { cron: "@daily" });
  const schedules = await pages(
    (page) => queue.schedules(page),
    ({ key }) => key,
  );
  expect(schedules.map(({ job }) => job)).toEqual(range(90));
});

test("a page reads only what it shows, and so does the removal of a listed job", async () => {
  const { db, queue } = await setUp();
  await Promise.all(range(500).map((job) => queue.add(job, { delayMs: 1_000 })));
  const middle = (await all(queue.jobs()))[250]!;
  let reads = 0;
  async function* counted(items: AsyncIterable<unknown>) {
    for await (const item of items) yield (reads += 1) && item;
  }
  const observed = intercepted(db, (method, call) => {
    const result = call();
    if (method === "getMany") void (result as Promise<[]>).then(({ length }) => (reads += length));
    return method === "keys" ? counted(result as AsyncIterable<unknown>) : result;
  });
  const tool = await openQueue(observed, "q");
  expect(await all(tool.jobs({ after: middle.cursor, limit: 5 }))).toHaveLength(5);
  expect(await tool.remove(middle.id, { dueAt: middle.dueAt })).toBe(true);
  expect(reads).toBe(5 + 5 + 1);
});

test("a search by state can be ended and continued, and misses no job", async () => {
  const { queue, advance } = await setUp({ backoffMs: [2_000] });
  await queue.add("retrying");
  startWorker(queue, fail);
  await advance(0);
  await Promise.all(range(300).map((job) => queue.add(job, { delayMs: 1_000 + 5 * job })));
  const steps: [number, unknown[]][] = [];
  for (let after: string | undefined; steps.length === 0 || after !== undefined;) {
    const search = { skipped: 0, cursor: undefined as string | undefined };
    const onSkip = (reached: { skipped: number; cursor: string }) =>
      reached.skipped < 100 || !Object.assign(search, reached);
    const jobs = await all(queue.jobs({ state: "retrying", limit: 10, after, onSkip }));
    steps.push([search.skipped, jobs.map(({ job }) => job)]);
    after = search.cursor;
  }
  expect(steps.flatMap(([, jobs]) => jobs)).toEqual(["retrying"]);
  expect(steps).toHaveLength(3);
  expect(Math.max(...steps.map(([skipped]) => skipped))).toBeLessThan(200);
});

test("a waiting job is removed by its ID, wherever it is", async () => {
  const { db, queue } = await setUp();
  const options = [{}, { delayMs: 1e9 }, { key: "k" }];
  const ids = await Promise.all(options.map((one) => queue.add("job", one)));
  for (const [at, id] of ids.entries()) {
    const hint = { dueAt: at === 0 ? new Date(8e12) : undefined };
    expect([await queue.remove(id, hint), await queue.remove(id)]).toEqual([true, false]);
  }
  expect([await queue.remove(""), await all(db.keys())]).toEqual([false, ["q~queue{q}#format"]]);
});

test("a job that starts while remove looks for it is left to its worker", async () => {
  const { db, queue, advance } = await setUp();
  const id = await queue.add("job");
  const slow = intercepted(db, (method, call) => {
    if (method !== "transaction") return call();
    startWorker(queue, () => gate().opened);
    return advance(0).then(call);
  });
  expect([await (await openQueue(slow, "q")).remove(id), await queue.count()]).toEqual([false, 1]);
});

test("retryAll retries each dead letter once, even while a worker fails them again", async () => {
  const { queue, advance } = await setUp({ backoffMs: [] });
  await Promise.all(range(150).map((job) => queue.add(job)));
  const worker = startWorker(queue, fail, { concurrency: 50 });
  await advance(0);
  const progress: number[] = [];
  expect(await queue.retryAll({ onProgress: (count) => progress.push(count) })).toBe(150);
  await advance(0);
  expect([progress, worker.runs.length]).toEqual([[64, 128, 150], 300]);
});

test("a retryAll that fails halfway says how far it came", async () => {
  const { queue } = await setUp({ backoffMs: [] });
  await Promise.all(range(70).map((job) => queue.add(job)));
  await drain(queue, fail, 50);
  const stop = new AbortController();
  await expect(
    queue.retryAll({ signal: stop.signal, onProgress: () => stop.abort() }),
  ).rejects.toMatchObject({ code: "COLLECTION_PARTLY_WRITTEN", written: 64 });
  expect([await queue.retryAll(), await queue.stats()]).toMatchObject([6, { due: 70, dead: 0 }]);
});

test("wrong arguments are refused", async () => {
  const { queue } = await setUp();
  for (const options of [{ limit: "5" }, { limit: 0 }, { limit: 1.5 }, { state: "waiting" }]) {
    expect(() => queue.jobs(options as never)).toThrow(/limit|state/);
  }
  expect(() => queue.deadLetters({ state: "due" } as never)).toThrow("state");
  await expect(all(queue.jobs({ after: "page2" }))).rejects.toThrow("the cursor of a job");
  await expect(all(queue.deadLetters({ after: "page2" }))).rejects.toThrow("the ID of a dead");
  await expect(queue.get(undefined as never)).rejects.toThrow(TypeError);
  expect(() => queue.jobs({ onSkip: 7 as never })).toThrow("onSkip");
  await expect(queue.cancelJob("k", undefined as never)).rejects.toThrow("the ID of a job");
  await expect(queue.remove(7 as never)).rejects.toThrow(TypeError);
  await expect(queue.remove("id", { dueAt: 7 as never })).rejects.toThrow("dueAt");
  await expect(queue.retryAll({ onProgress: 7 as never })).rejects.toThrow("onProgress");
});

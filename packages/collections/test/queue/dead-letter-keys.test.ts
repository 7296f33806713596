/** A retried dead letter has its key again, and never undoes newer work of that key. */
import { expect, test } from "vitest";
import { openQueue, type Queue } from "../../src/queue/index.js";
import { all, gate, intercepted, lostResponse, manualStore, startWorker } from "./support.js";

const KEY = { key: "\ufeffk" };
const FORCE = { force: true };
const OUTDATED = { code: "COLLECTION_DUPLICATE", message: expect.stringContaining("is outdated") };
const fail = () => Promise.reject(new Error("failed"));

/** The job "old" is a dead letter, and no worker runs. */
async function failed() {
  const store = await manualStore();
  const queue = await openQueue(store.db, "q", { backoffMs: [] });
  const work = async (handler: () => unknown = () => {}) => {
    const worker = startWorker(queue, handler);
    await store.advance(0);
    await worker.stop();
    return worker.jobs();
  };
  const id = await queue.add("old", KEY);
  await work(fail);
  const leftovers = async () =>
    (await all(store.db.keys())).filter((key) => !key.endsWith("#format"));
  return { ...store, queue, id, work, leftovers };
}

test.each<[string, (queue: Queue, id: string) => Promise<unknown>]>([
  ["retry", (queue, id) => queue.retry(id)],
  ["retryAll", (queue) => queue.retryAll()],
])("after %s, the job has its key, and its successor waits for it", async (_, retry) => {
  const { queue, id, advance, leftovers } = await failed();
  expect(await all(queue.deadLetters())).toMatchObject([{ id, ...KEY, isOutdated: false }]);
  await retry(queue, id);
  expect(await queue.add("ignored", KEY)).toBe(id);
  const attempt = gate();
  const worker = startWorker(queue, () => attempt.opened, { concurrency: 2 });
  await advance(0);
  await queue.add("new", KEY);
  await advance(0);
  expect(worker.jobs()).toEqual(["old"]);
  attempt.open();
  await advance(0);
  expect([worker.jobs(), await leftovers()]).toEqual([["old", "new"], []]);
});

test.each<[string, (setUp: Awaited<ReturnType<typeof failed>>) => Promise<unknown>]>([
  ["a newer job waits", ({ queue }) => queue.add("new", KEY)],
  ["a newer job has succeeded", ({ queue, work }) => queue.add("new", KEY).then(() => work())],
  ["its key was cancelled", ({ queue }) => queue.cancel(KEY.key)],
  ["a schedule has its key", ({ queue }) => queue.schedule(KEY.key, 1, { cron: "@daily" })],
])("a dead letter is outdated, and can only be discarded, if %s", async (_, useKey) => {
  const setUp = await failed();
  const { queue, id, leftovers } = setUp;
  await useKey(setUp);
  await expect(queue.retry(id)).rejects.toMatchObject(OUTDATED);
  const progress: number[][] = [];
  expect(await queue.retryAll({ onProgress: (...counts) => progress.push(counts) })).toBe(0);
  expect(progress).toEqual([[0, 1]]);
  expect(await all(queue.deadLetters())).toMatchObject([{ id, isOutdated: true }]);
  expect(await queue.discard(id)).toBe(true);
  expect((await leftovers()).filter((key) => key.includes("#dead"))).toEqual([]);
});

test("of several dead letters of a key, only the newest is retried", async () => {
  const { queue, id, work, leftovers } = await failed();
  await queue.add("new", KEY);
  await work(fail);
  await queue.add("newest", KEY);
  await work(fail);
  await queue.discard(id);
  expect([await queue.retryAll(), await work()]).toEqual([1, ["newest"]]);
  expect(await all(queue.deadLetters())).toMatchObject([{ job: "new", isOutdated: true }]);
  expect(await leftovers()).toHaveLength(3);
});

test("a job that fails after its successor was added is outdated", async () => {
  const { queue, id, work } = await failed();
  await queue.retry(id);
  let attempts = 0;
  const jobs = await work(() => attempts++ === 0 && queue.add("new", KEY).then(fail));
  expect(jobs).toEqual(["old", "new"]);
  await expect(queue.retry(id)).rejects.toMatchObject(OUTDATED);
});

test("a forced retry displaces no job or schedule, and waits for a running job", async () => {
  const { queue, id, advance, leftovers } = await failed();
  await queue.schedule(KEY.key, 1, { cron: "@daily" });
  await expect(queue.retry(id, FORCE)).rejects.toThrow("belongs to a schedule");
  await queue.cancel(KEY.key);
  await queue.add("new", KEY);
  await expect(queue.retry(id, FORCE)).rejects.toThrow("belongs to a job that is waiting");
  const attempt = gate();
  const worker = startWorker(queue, () => attempt.opened, { concurrency: 2 });
  await advance(0);
  await expect(queue.retry(id)).rejects.toMatchObject(OUTDATED);
  await expect(queue.retry(id, { force: "yes" as never })).rejects.toThrow(TypeError);
  expect(await queue.retry(id, FORCE)).toBe(true);
  await advance(0);
  expect(worker.jobs()).toEqual(["new"]);
  attempt.open();
  await advance(0);
  expect([worker.jobs(), await leftovers()]).toEqual([["new", "old"], []]);
});

test("a success after a lost lease deletes the dead letter with its key", async () => {
  const { db, queue, id, advance, leftovers } = await failed();
  await queue.retry(id);
  let isCutOff = false;
  const attempt = gate();
  const faulty = intercepted(db, (_, call) => (isCutOff ? Promise.reject(lostResponse()) : call()));
  startWorker(await openQueue(faulty, "q", { backoffMs: [] }), () => attempt.opened);
  await advance(0);
  isCutOff = true;
  attempt.open();
  await advance(0);
  startWorker(queue);
  await advance(31_000, 1_000);
  expect(await all(queue.deadLetters())).toMatchObject([KEY]);
  isCutOff = false;
  await advance(30_000, 5_000);
  expect(await leftovers()).toEqual([]);
});

test("a dead letter is stored as documented, and without its error needs no more room than its job", async () => {
  const { db, queue, id } = await failed();
  const read = async () =>
    (await all(db.entries())).map(({ key, value }) => [key.slice("q~queue{q}#".length), value]);
  const dead = (await read()).filter(([key]) => !String(key).endsWith("#error"));
  expect(dead).toEqual([
    [`dead!key#${id}`, KEY.key],
    [`dead!last#${KEY.key}`, id],
    [expect.stringMatching(`^dead#${id}#\\d{15}#0001$`), '"old"'],
    ["format", '{"format":1}'],
  ]);
  await queue.retry(id);
  expect(dead.flat().join("").length).toBeLessThan((await read()).flat().join("").length);
});

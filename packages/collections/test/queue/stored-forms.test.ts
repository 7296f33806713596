/** What release 0.8.0 has stored for keys and schedules, and no call writes any more. */
import { expect, test } from "vitest";
import { openQueue } from "../../src/queue/index.js";
import { all, drain, manualStore, startWorker } from "./support.js";

const ROOT = "q~queue{q}";
const MINUTE_MS = 60_000;

const fail = () => Promise.reject(new Error("failed"));

test("a schedule keeps running, although schedule() refuses its timing", async () => {
  const { db, advance } = await manualStore();
  const queue = await openQueue(db, "q");
  const timing = { cron: "0 * * * ? *", timeZone: "BST" };
  await expect(queue.schedule("s", "job", timing)).rejects.toThrow(RangeError);
  await queue.schedule("s", "job", { cron: "* * * * *" });
  const [plan, job] = String(await db.get(`${ROOT}#schedule#s`)).split("\n");
  const edited = JSON.stringify({ ...JSON.parse(plan!), ...timing });
  await db.put(`${ROOT}#schedule#s`, `${edited}\n${job}`);

  const worker = startWorker(queue);
  await advance(2 * MINUTE_MS, MINUTE_MS);
  expect([worker.jobs(), worker.errors]).toEqual([["job", "job"], []]);
  expect(await queue.cancel("s")).toBe(true);
  expect(await all(db.keys())).toEqual([`${ROOT}#format`]);
});

test("a keyed job's dead letter without its key is listed and retried", async () => {
  const { db } = await manualStore();
  const queue = await openQueue(db, "q", { backoffMs: [] });
  const id = await queue.add("job", { key: "k" });
  await drain(queue, fail);
  expect(await db.deleteRange({ prefix: `${ROOT}#dead!` })).toBe(2);

  const letters = await all(queue.deadLetters());
  expect(letters.map(({ id, key, job }) => [id, key, job])).toEqual([[id, undefined, "job"]]);
  expect(await queue.retry(id)).toBe(true);
  expect((await drain(queue)).jobs()).toEqual(["job"]);
  expect(await all(db.keys())).toEqual([`${ROOT}#format`]);
});

test("a keyed job that has started without a pointer is listed, and runs again", async () => {
  const { db, advance } = await manualStore();
  const queue = await openQueue(db, "q");
  const id = await queue.add("job", { key: "k" });
  const first = startWorker(queue, fail);
  await advance(0);
  await first.stop();
  for (const section of ["#run#", "#job!run#"])
    expect(await db.deleteRange({ prefix: ROOT + section })).toBe(1);

  expect(await all(queue.jobs())).toMatchObject([{ id, key: undefined, state: "retrying" }]);
  const second = startWorker(queue);
  await advance(MINUTE_MS, 5_000);
  expect([second.jobs(), second.errors]).toEqual([["job"], []]);
  expect(await all(db.keys())).toEqual([`${ROOT}#format`]);
});

/** A job keeps its key until it succeeds or becomes a dead letter. */
import { describe, expect, test } from "vitest";
import { openQueue, type QueueOptions } from "../../src/queue/index.js";
import { all, gate, intercepted, lostResponse, manualStore, startWorker } from "./support.js";

const KEY = { key: "k" };
const REPLACE = { key: "k", replace: true };
const KILLED = Object.assign(new Error("the worker was killed"), { code: "CLIENT_CLOSED" });

/** Starts the job "old", whose first attempt lasts until `end`, beside a second worker. */
async function running(options: QueueOptions = {}) {
  const store = await manualStore();
  const { db, advance } = store;
  const settings = { leaseMs: 3_000, backoffMs: [60_000], ...options };
  const queue = await openQueue(db, "q", settings);
  const id = await queue.add("old", KEY);
  const attempt = Promise.withResolvers<void>();
  const faults = { isKilled: false, lostResponses: 0 };
  const faulty = intercepted(db, (method, call) => {
    if (faults.isKilled) throw KILLED;
    if (method !== "txn" || faults.lostResponses-- <= 0) return call();
    return Promise.resolve(call()).then(() => Promise.reject(lostResponse()));
  });
  const runs: unknown[] = [];
  startWorker(await openQueue(faulty, "q", settings), (job) =>
    runs.push(job) === 1 ? attempt.promise : undefined,
  );
  await advance(0);
  const other = startWorker(queue, (job) => runs.push(job));
  const end = async (outcome: "succeeds" | "fails") => {
    if (outcome === "succeeds") attempt.resolve();
    else attempt.reject(new Error("failed"));
    await advance(0);
  };
  const leftovers = async () => (await all(db.keys())).filter((key) => !key.endsWith("#format"));
  return { ...store, queue, id, runs, faults, other, end, leftovers };
}

describe("while a job waits for a retry", () => {
  test("add finds it", async () => {
    const { queue, id, runs, end, advance, leftovers } = await running();
    await end("fails");
    expect(await queue.add("new", KEY)).toBe(id);
    await expect(queue.schedule("k", 1, { cron: "@daily" })).rejects.toThrow("is waiting");
    await advance(60_000);
    expect([runs, await leftovers()]).toEqual([["old", "old"], []]);
  });

  test("cancel removes it", async () => {
    const { queue, end, leftovers } = await running();
    await end("fails");
    expect([await queue.cancel("k"), await queue.cancel("k")]).toEqual([true, false]);
    expect(await leftovers()).toEqual([]);
  });

  test("replace takes its place", async () => {
    const { queue, runs, end, advance, leftovers } = await running();
    await end("fails");
    await queue.add("new", REPLACE);
    await advance(0);
    expect([runs, await leftovers()]).toEqual([["old", "new"], []]);
  });
});

describe("during an attempt", () => {
  test("add adds one successor, which starts as soon as the job has succeeded", async () => {
    const { queue, id, runs, end, advance, leftovers } = await running();
    const successor = await queue.add("new", KEY);
    await advance(20_000, 500);
    expect([successor === id, await queue.add("third", KEY)]).toEqual([false, successor]);
    expect([runs, await queue.get("k")]).toMatchObject([["old"], { state: "blocked" }]);
    await end("succeeds");
    expect([runs, await leftovers()]).toEqual([["old", "new"], []]);
  });

  test("a successor keeps its delay", async () => {
    const { queue, runs, end, advance } = await running();
    await queue.add("new", { ...KEY, delayMs: 500 });
    await end("succeeds");
    await advance(499);
    expect(runs).toEqual(["old"]);
    await advance(1);
    expect(runs).toEqual(["old", "new"]);
  });

  test("a successor does not overtake the retry of its predecessor", async () => {
    const { queue, runs, end, advance } = await running();
    await queue.add("new", KEY);
    await end("fails");
    await advance(60_000, 10_000);
    expect(runs).toEqual(["old", "old", "new"]);
  });

  test("a successor starts when its predecessor becomes a dead letter", async () => {
    const { queue, runs, end, advance } = await running({ backoffMs: [] });
    await queue.add("new", KEY);
    await advance(0);
    await end("fails");
    expect([runs, await queue.get("k")]).toEqual([["old", "new"], undefined]);
  });

  test("a successor starts when its waiting predecessor is removed", async () => {
    const { queue, id, runs, end, advance, leftovers } = await running();
    await queue.add("new", KEY);
    await advance(0);
    expect(await queue.remove(id)).toBe(false);
    await end("fails");
    expect(await queue.remove(id)).toBe(true);
    await advance(0);
    expect([runs, await leftovers()]).toEqual([["old", "new"], []]);
  });

  test.each([[[60_000]], [[]]])(
    "cancel returns false, and leaves neither a retry nor a dead letter (backoffMs %j)",
    async (backoffMs) => {
      const { queue, runs, end, advance, leftovers } = await running({ backoffMs });
      expect(await queue.cancel("k")).toBe(false);
      await advance(9_000, 500);
      expect(await queue.get("k")).toMatchObject({ state: "running" });
      await end("fails");
      expect([runs, await leftovers()]).toEqual([["old"], []]);
    },
  );

  test("cancel removes the successor too", async () => {
    const { queue, end, advance, leftovers } = await running();
    await queue.add("new", KEY);
    await advance(0);
    expect(await queue.cancel("k")).toBe(true);
    await end("fails");
    expect(await leftovers()).toEqual([]);
  });

  test.each([0, 1, 3])(
    "a replacement waits for the attempt, which is the last (%i lost responses)",
    async (lostResponses) => {
      const { queue, runs, faults, end, advance, leftovers } = await running();
      faults.lostResponses = lostResponses;
      await queue.add("new", REPLACE);
      await advance(5_000, 100);
      expect(runs).toEqual(["old"]);
      faults.lostResponses = lostResponses;
      await end("fails");
      await advance(2_000, 100);
      expect([runs, await leftovers()]).toEqual([["old", "new"], []]);
    },
  );

  test("jobs of other keys do not wait for a blocked successor", async () => {
    const { queue, runs, advance } = await running();
    await queue.add("new", KEY);
    await queue.add("other", { key: "other" });
    await advance(0);
    expect(runs).toEqual(["old", "other"]);
  });
});

describe("a call for one job or one schedule leaves the others of its key", () => {
  test("cancelJob ends a running job's retries, and its successor starts", async () => {
    const { queue, id, runs, end, leftovers } = await running();
    await queue.add("new", KEY);
    expect(await queue.cancelJob("k", id)).toBe(true);
    await end("fails");
    expect([runs, await leftovers()]).toEqual([["old", "new"], []]);
  });

  test("cancelJob deletes a successor, and the running job keeps its retry", async () => {
    const { queue, runs, end, advance } = await running();
    expect(await queue.cancelJob("k", await queue.add("new", KEY))).toBe(true);
    await end("fails");
    await advance(60_000, 10_000);
    expect(runs).toEqual(["old", "old"]);
  });

  test("cancelJob leaves a schedule, and returns false once the job has ended", async () => {
    const { queue, id, end } = await running();
    await queue.schedule("k", "job", { cron: "@daily" });
    expect(await queue.cancelJob("k", id)).toBe(true);
    await end("succeeds");
    expect([await queue.cancelJob("k", id), await queue.cancelSchedule("k")]).toEqual([
      false,
      true,
    ]);
    await queue.add("new", { ...KEY, delayMs: 1 });
    expect([await queue.cancelJob("k", id), await queue.cancelSchedule("k")]).toEqual([
      false,
      false,
    ]);
    expect(await queue.count()).toBe(1);
  });

  test("cancelSchedule leaves a running job its retry", async () => {
    const { queue, end } = await running();
    await queue.schedule("k", "job", { cron: "@daily" });
    expect(await queue.cancelSchedule("k")).toBe(true);
    await end("fails");
    expect(await queue.get("k")).toMatchObject({ state: "retrying" });
  });
});

describe("after its worker has died", () => {
  test("a job keeps its key, and runs before its successor", async () => {
    const { queue, runs, faults, advance, leftovers } = await running();
    faults.isKilled = true;
    await queue.add("new", KEY);
    await advance(5_000, 500);
    expect([runs, await leftovers()]).toEqual([["old", "old", "new"], []]);
  });

  test("a job that was replaced gets no further attempt", async () => {
    const { queue, runs, faults, advance, leftovers } = await running();
    await queue.add("new", REPLACE);
    faults.isKilled = true;
    await advance(3_000, 500);
    expect([runs, await leftovers()]).toEqual([["old", "new"], []]);
  });

  test("cancel removes a job whose lease has expired, but add does not rely on it", async () => {
    const { queue, id, faults, other, advance, leftovers } = await running();
    await other.stop();
    faults.isKilled = true;
    await advance(3_000, 500);
    const successor = await queue.add("new", KEY);
    expect([successor === id, await queue.remove(successor)]).toEqual([false, true]);
    expect([await queue.cancel("k"), await leftovers()]).toEqual([true, []]);
  });
});

test("a successor that is taken just as its predecessor ends starts at once", async () => {
  const { db, queue, runs, other, end, advance } = await running();
  await other.stop();
  const ended = gate();
  const slow = intercepted(db, (method, call) =>
    method === "has" ? Promise.resolve(call()).then((has) => ended.opened.then(() => has)) : call(),
  );
  await queue.add("new", KEY);
  const worker = startWorker(await openQueue(slow, "q"));
  await advance(0);
  await end("succeeds");
  ended.open();
  await advance(0);
  expect([runs, worker.jobs()]).toEqual([["old"], ["new"]]);
});

test("a keyed job needs no more room when it starts, is cancelled or waits for a retry", async () => {
  const { db, queue, end } = await running();
  const size = async () =>
    (await all(db.entries())).reduce((sum, { key, value }) => sum + (key + value).length, 0);
  const sizes = [await size()];
  await end("fails");
  sizes.push(await size());
  await queue.add("old", { ...REPLACE, delayMs: 1 });
  sizes.push(await size());
  const cancelled = await running();
  await cancelled.queue.cancel("k");
  const stored = await all(cancelled.db.entries());
  sizes.push(stored.reduce((sum, { key, value }) => sum + (key + value).length, 0));
  expect(new Set(sizes).size).toBe(1);
  const job = stored[2]!.key.slice("q~queue{q}#job#".length);
  expect(stored.map(({ key, value }) => [key.slice("q~queue{q}#".length), value])).toEqual([
    ["format", '{"format":1}'],
    [`job!run#${job}`, "k"],
    [`job#${job}`, '"old"'],
    ["run#k", job.replaceAll("#", "!")],
  ]);
});

/** Workers and writers of the last release on a queue with keys and schedules. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { openQueue } from "@titan/collections/queue";
import { beforeAll, describe, expect, test } from "vitest";
import {
  canInstallRelease,
  checkoutOf,
  lastRelease,
} from "../../../../apps/node/test/releases/install-release.mjs";
import {
  all,
  drain,
  gate,
  intercepted,
  manualStore,
  range,
  startWorker,
} from "../../../collections/test/queue/support.js";

const RELEASE = lastRelease();
const MINUTE_MS = 60_000;

describe.runIf(canInstallRelease(RELEASE))("beside the last release", () => {
  let openOld: typeof openQueue;
  beforeAll(async () => {
    const file = join(checkoutOf(RELEASE), "packages/collections/dist/queue/index.js");
    ({ openQueue: openOld } = await import(pathToFileURL(file).href));
  }, 600_000);

  async function setUp() {
    const store = await manualStore();
    return { ...store, old: await openOld(store.db, "q"), queue: await openQueue(store.db, "q") };
  }

  test("an old worker does not run a job that is cancelled after its take", async () => {
    const { db, queue, advance } = await setUp();
    await queue.add("cancelled", { key: "k" });
    let cancelled: Promise<boolean> | undefined;
    const slow = intercepted(db, (method, call) =>
      method === "take"
        ? Promise.resolve(call()).then((jobs) => (cancelled ??= queue.cancel("k")).then(() => jobs))
        : call(),
    );
    const worker = startWorker(await openOld(slow, "q"));
    await advance(0);
    expect([await cancelled, worker.runs]).toEqual([true, []]);
  });

  test("each release replaces and cancels the keyed jobs of the other, and runs the rest", async () => {
    const { db, old, queue } = await setUp();
    for (const [first, second] of [
      [old, queue],
      [queue, old],
    ] as const) {
      const ids = await Promise.all(range(20).map((job) => first.add(job, { key: `k${job}` })));
      expect(await second.add("ignored", { key: "k0" })).toBe(ids[0]);
      await second.add("replaced", { key: "k1", replace: true });
      expect(await second.cancel("k2")).toBe(true);
      const jobs = (await drain(second)).jobs();
      expect(jobs).toHaveLength(19);
      expect(new Set(jobs)).toEqual(new Set([0, "replaced", ...range(20).slice(3)]));
      expect(await all(db.keys())).toEqual(["q~queue{q}#format"]);
    }
  });

  test("a job that an old writer has stored keeps its key through a retry", async () => {
    const { old, queue, advance } = await setUp();
    const id = await old.add("job", { key: "k" });
    startWorker(queue, () => Promise.reject(new Error("failed")));
    await advance(0);
    expect(await queue.get("k")).toMatchObject({ id, state: "retrying", attempts: 1 });
    expect([await queue.cancel("k"), await queue.count()]).toEqual([true, 0]);
  });

  test("each release lists and retries the keyed dead letters of the other", async () => {
    const { db, advance } = await setUp();
    const [old, queue] = [
      await openOld(db, "q", { backoffMs: [] }),
      await openQueue(db, "q", { backoffMs: [] }),
    ];
    for (const [first, second] of [
      [old, queue],
      [queue, old],
    ] as const) {
      const id = await first.add("job", { key: "k" });
      await drain(first, () => Promise.reject(new Error("failed")));
      expect(await all(second.deadLetters())).toMatchObject([
        { id, key: "k", error: "Error: failed" },
      ]);
      expect([(await second.stats()).dead, await second.retry(id)]).toEqual([1, true]);
      const worker = startWorker(first);
      await advance(0);
      await worker.stop();
      expect([worker.jobs(), await all(first.deadLetters())]).toEqual([["job"], []]);
    }
  });

  test("the jobs that an old worker has started are listed, and can be removed", async () => {
    const { old, queue, advance } = await setUp();
    const [id] = [await old.add("fails"), await old.add("runs", { key: "k" })];
    const handler = (job: unknown) =>
      job === "runs" ? gate().opened : Promise.reject(new Error());
    startWorker(old, handler, { concurrency: 2 });
    await advance(0);
    expect((await all(queue.jobs())).map(({ state }) => state)).toEqual(["retrying", "running"]);
    expect(await queue.remove(id)).toBe(true);
  });

  test("an old worker runs a retry and its blocked successor, and the key is free afterwards", async () => {
    const { db, old, queue, advance } = await setUp();
    await queue.add("first", { key: "k" });
    const attempt = gate();
    const failing = () => attempt.opened.then(() => Promise.reject(new Error("failed")));
    const worker = startWorker(queue, failing, { concurrency: 2 });
    await advance(0);
    // An old producer must not take the running job for one that waits.
    await old.add("second", { key: "k" });
    await advance(0);
    attempt.open();
    await worker.stop();
    expect((await all(queue.jobs())).map(({ state }) => state)).toEqual(["retrying", "blocked"]);
    const oldWorker = startWorker(old);
    await advance(MINUTE_MS, 5_000);
    await oldWorker.stop();
    expect([oldWorker.jobs(), oldWorker.errors]).toEqual([["first", "second"], []]);
    expect(await queue.get("k")).toBeUndefined();
    expect(await all(db.keys())).toEqual(["q~queue{q}#format"]);
  });

  test("old and new workers lose none of the jobs that share a few keys", async () => {
    const { db, old, queue, advance } = await setUp();
    const succeeded = new Set<string>();
    const handler = async (job: unknown, { id, attempt }: { id: string; attempt: number }) => {
      await new Promise(setImmediate);
      if (attempt <= Number(job) % 3) throw new Error("failed");
      succeeded.add(id);
    };
    const workers = [old, queue, old, queue].map((one) => startWorker(one, handler));
    const ids = new Set<string>();
    for (const job of range(200)) {
      ids.add(await (job % 4 ? queue : old).add(job, { key: `k${job % 5}` }));
      if (job % 7 === 0) await advance(700);
    }
    await advance(3 * MINUTE_MS, 5_000);
    expect([succeeded, workers.every(({ runs }) => runs.length > 0)]).toEqual([ids, true]);
    expect(await all(db.keys())).toEqual(["q~queue{q}#format"]);
  });

  test("each occurrence of a schedule runs once, whichever releases work", async () => {
    const { old, queue, advance } = await setUp();
    await queue.schedule("s", "job", { cron: "* * * * *" });
    for (const queues of [[old, queue], [old], [queue]]) {
      const workers = queues.map((one) => startWorker(one));
      await advance(3 * MINUTE_MS, MINUTE_MS);
      await Promise.all(workers.map((worker) => worker.stop()));
      expect(workers.flatMap((worker) => worker.jobs())).toEqual(["job", "job", "job"]);
      expect(workers.flatMap(({ errors }) => errors)).toEqual([]);
    }
    expect(await old.cancel("s")).toBe(true);
  });
});

/** Jobs with keys: adding once, replacing and cancelling. */
import { expect, test } from "vitest";
import { openQueue } from "../../src/queue/index.js";
import {
  all,
  drain,
  gate,
  intercepted,
  lostResponse,
  manualStore,
  range,
  startWorker,
} from "./support.js";

const FORMAT = "q~queue{q}#format";

async function setUp(options = {}) {
  const store = await manualStore();
  return { ...store, queue: await openQueue(store.db, "q", options) };
}

test("a key names one waiting job, which can be replaced with its delay", async () => {
  const { db, queue, advance } = await setUp();
  const ids = await Promise.all(range(5).map((job) => queue.add(job, { key: "k", delayMs: 100 })));
  expect(new Set(ids).size).toBe(1);
  const id = await queue.add("moved", { key: "k", delayMs: 500, replace: true });
  const worker = startWorker(queue);
  await advance(499);
  expect([worker.runs, await queue.count()]).toEqual([[], 1]);
  await advance(1);
  expect(worker.runs).toMatchObject([{ job: "moved", id }]);
  expect(await all(db.keys())).toEqual([FORMAT]);
});

test("keyed and plain jobs of one millisecond run in the order of their adds", async () => {
  const { queue } = await setUp();
  for (const job of range(6)) await queue.add(job, { key: job % 2 ? `k${job}` : undefined });
  expect((await drain(queue)).jobs()).toEqual(range(6));
});

test.each(["a#b", "{other}", "\ufeffa", "a\n\0", "é😀", "k".repeat(60_000)])(
  "any text is a key, and leaves nothing behind (%#)",
  async (key) => {
    const { db, queue } = await setUp();
    await queue.add("other", { key: "a", delayMs: 1_000 });
    await queue.add("cancelled", { key });
    expect([await queue.cancel(key), await queue.cancel(key)]).toEqual([true, false]);
    await queue.add("run", { key });
    const worker = startWorker(queue);
    await expect.poll(worker.jobs).toEqual(["run"]);
    await worker.stop();
    expect(await queue.cancel("a")).toBe(true);
    expect(await all(db.keys())).toEqual([FORMAT]);
  },
);

test("wrong keys are refused, and change nothing", async () => {
  const { db, queue } = await setUp();
  for (const key of ["", 17, null, "\ud800"] as string[]) {
    await expect(queue.add(1, { key })).rejects.toThrow(TypeError);
    await expect(queue.cancel(key)).rejects.toThrow(TypeError);
  }
  await expect(queue.add(1, { replace: true })).rejects.toThrow("needs the key");
  await expect(queue.add(1, { key: "k", replace: "no" as never })).rejects.toThrow(TypeError);
  await expect(queue.add(1, { key: "k".repeat(70_000) })).rejects.toThrow(/key/);
  expect(await all(db.keys())).toEqual([FORMAT]);
});

test.each(["job", "label alone"])(
  "a restored %s does not take the key from its successor",
  async (restored) => {
    const { db, queue, advance } = await setUp();
    await queue.add("first", { key: "k" });
    const prefix = restored === "job" ? "q~queue{q}#job" : "q~queue{q}#job!";
    const backup = await all(db.entries({ prefix }));
    await queue.add("moved", { key: "k", replace: true, delayMs: 60_000 });
    for (const { key, value } of backup) await db.put(key, value);
    const worker = startWorker(queue);
    await advance(1_000);
    expect(worker.jobs()).toEqual(restored === "job" ? ["first"] : []);
    expect([await queue.cancel("k"), await all(db.keys())]).toEqual([true, [FORMAT]]);
  },
);

test.each(["take", "getMany"])(
  "a job that is replaced after a worker's %s does not start, and its successor keeps the key",
  async (step) => {
    const { db, queue, advance } = await setUp();
    await queue.add("old", { key: "k" });
    let replaced: Promise<string> | undefined;
    const replace = () => queue.add("new", { key: "k", delayMs: 1e6, replace: true });
    const slow = intercepted(db, (method, call) =>
      method === step
        ? Promise.resolve(call()).then((result) => (replaced ??= replace()).then(() => result))
        : call(),
    );
    const worker = startWorker(await openQueue(slow, "q"));
    await advance(0);
    expect([worker.runs, await queue.add("again", { key: "k" })]).toEqual([[], await replaced]);
  },
);

test("repeating a claim whose response was lost leaves the successor's key alone", async () => {
  const { db, queue, advance } = await setUp();
  let successor: Promise<string> | undefined;
  let isArmed = false;
  const lossy = intercepted(db, (method, call) => {
    if (method !== "txn" || !isArmed) return call();
    isArmed = false;
    return Promise.resolve(call()).then(async () => {
      await (successor = queue.add("second", { key: "k", delayMs: 1e6 }));
      throw lostResponse();
    });
  });
  const worker = startWorker(await openQueue(lossy, "q"));
  isArmed = true;
  await queue.add("first", { key: "k" });
  await advance(100, 50);
  expect([worker.jobs(), await queue.add("third", { key: "k" })]).toEqual([
    ["first"],
    await successor,
  ]);
});

test("the calls of a transaction see each other in order, and roll back together", async () => {
  const { db, queue } = await setUp();
  const id = await queue.add("kept", { key: "k" });
  const other = await openQueue(db, "q");
  const rolledBack = db.transaction(async (tx) => {
    const [first, isCancelled, second, third] = await Promise.all([
      queue.in(tx).add(1, { key: "k" }),
      queue.in(tx).cancel("k"),
      queue.in(tx).add(2, { key: "k" }),
      other.in(tx).add(3, { key: "k" }),
    ]);
    expect([first, isCancelled, second === id, third]).toEqual([id, true, false, second]);
    await expect(queue.cancel("k")).rejects.toThrow("independent");
    throw new Error("rollback");
  });
  await expect(rolledBack).rejects.toThrow("rollback");
  expect((await drain(queue)).jobs()).toEqual(["kept"]);
});

test("a transaction does not commit without a keyed job that it has not awaited", async () => {
  const { db, queue } = await setUp();
  const committed = db.transaction(async (tx) => {
    await queue.in(tx).add("plain");
    void queue.in(tx).add("keyed", { key: "k" });
  });
  await expect(committed).rejects.toThrow("await every read");
  expect(await queue.count()).toBe(0);
});

test("a transaction that relies on a waiting job adds another if that job starts first", async () => {
  const { db, queue } = await setUp();
  await queue.add("before", { key: "k" });
  const started = gate();
  const added = gate();
  const committed = db.transaction(async (tx) => {
    tx.put("change", "made");
    await queue.in(tx).add("after", { key: "k" });
    added.open();
    await started.opened;
  });
  await added.opened;
  const worker = startWorker(queue, started.open);
  await committed;
  await expect.poll(worker.jobs).toEqual(["before", "after"]);
});

test.each([
  ["job", "j".repeat(300), "k"],
  ["key", "job", "k".repeat(300)],
])(
  "an add whose %s is refused changes nothing, even if its transaction commits",
  async (_, job, key) => {
    const { db } = await manualStore({ maxValueBytes: 200 });
    const queue = await openQueue(db, "q");
    await queue.add("old", { key: "k" });
    const stored = await all(db.entries());
    await db.transaction((tx) =>
      expect(queue.in(tx).add(job, { key, replace: true })).rejects.toThrow(),
    );
    expect(await all(db.entries())).toEqual(stored);
  },
);

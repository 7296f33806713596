/** What an operator sees of a queue, and discarding its dead letters. */
import { COUNT, KEYS_ONLY } from "@titan/kv-common";
import { expect, test } from "vitest";
import { openQueue } from "../../src/queue/index.js";
import { all, drain, gate, intercepted, manualStore, startWorker } from "./support.js";

const fail = () => Promise.reject(new Error("failed"));

/** Passes each call of a read-only transaction's `tx` through `around`. */
const withSnapshotCalls: typeof intercepted = (db, around) =>
  intercepted(db, (method, call, args) => {
    const [work, options] = args as [(tx: unknown) => unknown, { readOnly?: boolean } | undefined];
    if (method !== "transaction" || !options?.readOnly) return around(method, call, args);
    args[0] = (tx: typeof db) => work(intercepted(tx, around));
    return call();
  });

test("stats counts each kind of job from the keys alone", async () => {
  const { db, advance } = await manualStore();
  const calls = new Set<string>();
  const monitor = await openQueue(
    withSnapshotCalls(db, (method, call, [range]) => {
      calls.add(KEYS_ONLY in Object(range) ? "keys" : method);
      return call();
    }),
    "q",
  );
  calls.clear();
  expect(await monitor.stats()).toEqual({ due: 0, delayedOrRunning: 0, dead: 0, oldestWaitMs: 0 });

  const queue = await openQueue(db, "q", { backoffMs: [] });
  await queue.add("fails");
  await drain(queue, fail);
  // These dead letters had no room for their errors.
  for (const id of ["1", "2"])
    await db.put(`q~queue{q}#dead#${id.repeat(32)}#000000000000005#0001`, "0");
  for (const delayMs of [0, 300, 1000, 1001]) await queue.add("job", { delayMs });
  startWorker(queue, () => gate().opened);
  await advance(1000);
  expect(await monitor.stats()).toEqual({
    due: 2,
    delayedOrRunning: 2,
    dead: 3,
    oldestWaitMs: 700,
  });
  await db.put("q~queue{q}#job#!", "not a job");
  expect(await monitor.stats()).toMatchObject({ oldestWaitMs: 700 });
  expect(calls).toEqual(new Set([String(COUNT), "keys"]));
});

test.each([1, 2])("stats counts a job once if it is claimed before count %i", async (late) => {
  const { db, advance } = await manualStore();
  const queue = await openQueue(db, "q");
  await queue.add("job");
  const claimed = gate();
  let counts = 0;
  const monitor = await openQueue(
    withSnapshotCalls(db, (method, call) =>
      method === String(COUNT) && ++counts === late ? claimed.opened.then(call) : call(),
    ),
    "q",
  );
  const stats = monitor.stats();
  await advance(0);
  startWorker(queue, () => {
    claimed.open();
    return gate().opened;
  });
  const { due, delayedOrRunning } = await stats;
  expect([counts, due + delayedOrRunning]).toEqual([2, 1]);
});

test("discard deletes one dead letter with its error, and never a job", async () => {
  const { db } = await manualStore();
  const queue = await openQueue(db, "q", { backoffMs: [] });
  const [id, kept] = [await queue.add(1), await queue.add(2)];
  await drain(queue, fail);
  for (const other of ["", id.slice(0, 8), await queue.add(3)])
    expect(await queue.discard(other)).toBe(false);
  expect(await Promise.all([queue.discard(id), queue.retry(id)])).toEqual([true, false]);
  await expect(queue.discard(undefined as never)).rejects.toThrow("the ID");
  await expect(db.transaction(() => queue.discard(kept))).rejects.toThrow("independent");
  expect([await all(queue.deadLetters()), await db.count()]).toMatchObject([[{ id: kept }], 4]);
});

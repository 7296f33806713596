/** Concurrent queries share the migration of an older program's records, but not their failures. */

import { ManualClock } from "@titan/bitcask/testing";
import { createTestServer } from "@titan/client/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { openCollection } from "../src/index.js";
import { SharedSweep } from "../src/maintenance/shared-sweep.js";
import { failure, turns } from "./live/observed-store.js";

const COUNT = 100;
const EURO = { prefix: ["EUR"] } as const;
const range = (length: number) => Array.from({ length }, (_, at) => at);
const never = () => new Promise<never>(() => {});

async function deploy() {
  const server = createTestServer({ clock: "stopped" });
  onTestFinished(() => server.close());
  const db = server.client();
  const options = { key: "id", indexes: { currency: { fields: ["currency"] } } } as const;
  const older = await openCollection(db, "orders", options);
  const migration = { runs: 0, onRun: () => {} };
  const up = (order: Record<string, unknown>) => {
    if (order["isBad"] === true) throw new Error("bad order");
    migration.runs += 1;
    migration.onRun();
    return { ...order, currency: "EUR" };
  };
  const migrations = [{ name: "add-currency", olderVersions: "allow", up }] as const;
  const open = async () =>
    (await openCollection(db.view({ values: "json" }), "orders", { ...options, migrations })).by
      .currency;
  const [first, second] = [await open(), await open()];
  await older.putMany(range(COUNT).map((id) => ({ id })));
  return { older, first, second, migration };
}

test("queries with different handles and deadlines migrate each record once", async () => {
  const { first, second, migration } = await deploy();
  const counts = range(6).map((at) =>
    (at % 2 ? first : second).count({ ...EURO, timeoutMs: 1000 + at }),
  );
  expect(await Promise.all(counts)).toEqual(counts.map(() => COUNT));
  expect(migration.runs).toBe(COUNT);
});

test.each([0, 1])(
  "aborting query %i fails no other query, and the rest share the migration work",
  async (aborted) => {
    const { first, migration } = await deploy();
    const controller = new AbortController();
    migration.onRun = () => controller.abort();
    const counts = range(6).map((at) =>
      first
        .count({ ...EURO, signal: at === aborted ? controller.signal : undefined })
        .catch(({ code }) => code),
    );
    expect(await Promise.all(counts)).toEqual(
      range(6).map((at) => (at === aborted ? "CLIENT_ABORTED" : COUNT)),
    );
    expect(migration.runs).toBeLessThanOrEqual(2 * COUNT);
  },
);

test("each query's onError gets an invalid record once, even if another query's onError hangs or throws", async () => {
  const { older, first, migration } = await deploy();
  await older.put({ id: -1, isBad: true });
  const onError = vi.fn();
  void first.count({ ...EURO, onError: never });
  const results = await Promise.allSettled([
    first.count({ ...EURO, onError: () => Promise.reject(new Error("mine")) }),
    first.count({ ...EURO, onError }),
  ]);
  expect(results).toMatchObject([{ reason: { message: "mine" } }, { value: COUNT }]);
  expect(onError.mock.calls).toMatchObject([[{ key: -1 }]]);
  expect(migration.runs).toBe(COUNT);
});

test.each(["timeoutMs", "maxWaitMs"])(
  "%s limits how long a call waits for progress of another call's scan",
  async (limit) => {
    const [clock, shared] = [new ManualClock(), new SharedSweep()];
    const leader = vi.fn((_onStep?: () => void) => never());
    const own = vi.fn(async () => true);
    void shared.run(clock, { timeoutMs: 60_000 }, leader);
    const follower = shared.run(clock, { [limit]: 100 }, own);
    for (const _ of range(5)) {
      clock.advance(99);
      await turns(1);
      leader.mock.lastCall?.[0]?.();
    }
    expect(own).not.toHaveBeenCalled();
    clock.advance(100);
    await follower;
    expect(own).toHaveBeenCalledOnce();
  },
);

test("a call runs its own scan instead of joining a shared scan that has stalled", async () => {
  const [clock, shared] = [new ManualClock(), new SharedSweep()];
  const own = vi.fn(async () => true);
  void shared.run(clock, {}, never);
  clock.advance(5000);
  await shared.run(clock, {}, own);
  expect(own).toHaveBeenCalledOnce();
});

test.each([
  ["CLIENT_TIMEOUT", 1],
  ["CLIENT_PERMISSION_DENIED", 3],
])(
  "after a shared scan fails with %s, %i of three waiting calls run their own",
  async (code, sweeps) => {
    const [clock, shared] = [new ManualClock(), new SharedSweep()];
    const own = vi.fn(async () => true);
    const leader = shared.run(clock, { timeoutMs: 1 }, () => Promise.reject(failure(code)));
    const followers = range(3).map(() => shared.run(clock, {}, own));
    await expect(leader).rejects.toMatchObject({ code });
    await Promise.all(followers);
    expect(own).toHaveBeenCalledTimes(sweeps);
  },
);

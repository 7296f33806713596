/** Single situations on the model's virtual clock, with loads too large for each of its seeds. */
import { expect, test } from "vitest";
import { pool } from "./loads.js";
import { type Made, type Plan, type Settings, TIMEOUT_MS, World } from "./world.js";

const never = () => new Promise(() => {});
const durationOf = ({ madeMs, settledMs = Infinity }: Made) => settledMs - madeMs;
const failuresOf = (calls: Made[]) => calls.flatMap(({ error }) => error?.message ?? []);
const medianOf = (calls: Made[]) => calls.map(durationOf).sort((a, b) => a - b)[calls.length >> 1];

function setUp(settings: Partial<Settings> = {}) {
  const world = new World(1, { latencyMs: 1, ...settings });
  const call = (plan: Partial<Plan> = {}) =>
    world.call({
      load: "",
      kind: "write",
      keys: [`${world.calls.length}`],
      isHealthy: true,
      ...plan,
    });
  const burst = (length: number, plan?: Partial<Plan>) => Array.from({ length }, () => call(plan));
  /** Makes `count` calls every 20 ms. The list fills as the clock moves. */
  const steady = (count: number, forMs: number, plan?: Partial<Plan>) => {
    const calls: Made[] = [];
    for (let atMs = 0; atMs < forMs; atMs += 20)
      world.clock.schedule(atMs, () => calls.push(...burst(count, plan)));
    return calls;
  };
  return { world, call, burst, steady };
}

test("a burst of transactions neither floods their connection pool nor delays later calls", async () => {
  const { world, burst, steady } = setUp();
  const use = pool(world, 4, 20);
  let longestMs = 0;
  const work = async () => {
    const startMs = world.nowMs;
    await use();
    longestMs = Math.max(longestMs, world.nowMs - startMs);
  };
  burst(2_000, { work });
  const quick = steady(1, 5_000);
  await world.finish();
  expect(failuresOf(world.calls)).toEqual([]);
  expect(longestMs).toBeLessThan(1_300);
  expect(medianOf(quick)).toBe(2);
});

test.each([
  { calls: 500, size: 5, useMs: 100, uses: 2 },
  { calls: 1_000, size: 10, useMs: 20, uses: 3 },
  { calls: 300, size: 1, useMs: 300, uses: 1 },
])(
  "a burst of transactions that share a connection pool completes without failures: %o",
  async ({ calls, size, useMs, uses }) => {
    const { world, burst } = setUp();
    const use = pool(world, size, useMs);
    const work = async () => {
      for (let left = uses; left > 0; left--) await use();
    };
    burst(calls, { work });
    await world.finish();
    expect(failuresOf(world.calls)).toEqual([]);
  },
);

test("a steady load of calls on an overloaded connection pool completes, and delays no other calls", async () => {
  const { world, steady } = setUp();
  const slow = steady(3, 6_000, { work: pool(world, 5, 100) });
  const quick = steady(1, 6_000);
  await world.finish();
  expect(durationOf(slow.at(-1) as Made)).toBeGreaterThan(2 * TIMEOUT_MS);
  expect(failuresOf(slow)).toEqual([]);
  expect(medianOf(quick)).toBe(2);
});

test("over 2,000 slow callbacks a second delay quick transactions only at first", async () => {
  const { world, steady } = setUp();
  steady(60, 3_000, { work: () => world.sleep(600) });
  const quick = steady(1, 3_000);
  await world.finish();
  expect(medianOf(quick.slice(-50))).toBeLessThan(50);
});

test("a hung callback times out on time while others succeed around it", async () => {
  const { world, steady } = setUp();
  steady(4, 7_000, { work: () => world.sleep(500) });
  const hung = steady(1, 1_000, { work: never });
  await world.finish();
  const spans = hung.map(({ startedMs = 0, settledMs = 0 }) => settledMs - startedMs);
  expect(new Set(spans)).toEqual(new Set([TIMEOUT_MS]));
});

test("a steady load of transactions builds no lasting queue on a slow network", async () => {
  const { world, steady } = setUp({ latencyMs: 200 });
  const calls = steady(10, 4_000);
  await world.finish();
  const waits = calls.slice(-500).map(({ madeMs, startedMs = Infinity }) => startedMs - madeMs);
  expect(Math.max(...waits)).toBeLessThan(50);
});

test("calls to a healthy shard finish in time although they are queued behind calls to a dead one", async () => {
  const { world, burst } = setUp();
  burst(150, { keys: ["dead"] });
  const healthy = burst(150);
  await world.finish();
  expect(failuresOf(healthy)).toEqual([]);
  expect(durationOf(healthy.at(-1) as Made)).toBeLessThan(TIMEOUT_MS);
});

test("a burst over many collections starts a bounded number of calls", async () => {
  const { world, call } = setUp();
  for (let at = 0; at < 2_000; at++) call({ collection: `tenant ${at % 400}` });
  expect(world.calls.filter(({ startedMs }) => startedMs === 0)).toHaveLength(2 * 129);
  await world.finish();
  expect(failuresOf(world.calls)).toEqual([]);
});

test("maxWaitMs refuses the excess writes of a hot record, while the others keep committing", async () => {
  const { world, steady } = setUp({ maxWaitMs: 200 });
  const likes = steady(30, 1_000, { collection: "posts", keys: ["hot"] });
  await world.finish();
  expect(likes.filter(({ commits }) => commits === 1).length).toBeGreaterThan(500);
  expect(likes.at(-1)?.error).toMatchObject({
    code: "CLIENT_OVERLOADED",
    message: expect.stringContaining("200 ms (maxWaitMs) for earlier writes of its record"),
  });
});

test("updates that wait for their record do not count toward maxConcurrentTransactions", async () => {
  const { world, call, burst } = setUp({ maxConcurrentTransactions: 2 });
  burst(50, { collection: "posts", keys: ["hot"], work: () => world.sleep(100) });
  const other = call();
  await world.finish();
  expect(durationOf(other)).toBe(2);
});

test("one hung or long-waiting call that fills maxConcurrentTransactions fails no other", async () => {
  const { world, call, burst } = setUp({ maxConcurrentTransactions: 1 });
  call({ work: () => world.sleep(20_000), timeoutMs: 60_000 });
  call({ work: never });
  const others = burst(5, { work: () => world.sleep(100) });
  await world.finish();
  expect(failuresOf(others)).toEqual([]);
});

test.each([2, 8, 100])(
  "a burst of calls on %i collections that share one connection pool completes",
  async (count) => {
    const { world, call } = setUp();
    const work = pool(world, 4, 100);
    for (let at = 0; at < 400; at++) call({ collection: `tenant ${at % count}`, work });
    await world.finish();
    expect(failuresOf(world.calls)).toEqual([]);
  },
);

test("a burst of quick calls overtakes an earlier burst of slow ones", async () => {
  const { world, burst } = setUp();
  burst(1_000, { work: pool(world, 4, 20) });
  await world.clock.advanceAsync(500);
  const quick = burst(100);
  await world.finish();
  expect(Math.max(...quick.map(durationOf))).toBeLessThan(100);
});

test("a call does not time out if it reaches a shared pool later than the calls started with it", async () => {
  const { world, call, burst } = setUp();
  const use = pool(world, 1, 100);
  call({ work: () => world.sleep(50).then(use) });
  burst(99, { work: use });
  await world.finish();
  expect(failuresOf(world.calls)).toEqual([]);
});

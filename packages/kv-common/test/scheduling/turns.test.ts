/** Several clients on one hot key, on the model's virtual clock. */
import { expect, test } from "vitest";
import { type Made, type Plan, type Settings, TIMEOUT_MS, World } from "./world.js";

const TERMS = { waitMs: 500, holdMs: 100, seniorityMs: 0 };
const failuresOf = (calls: Made[]) => calls.flatMap(({ error }) => error?.message ?? []);
const mostOf = (calls: Made[], field: "attempts" | "settledMs") =>
  Math.max(...calls.map((call) => call[field] ?? Infinity));

function setUp(settings: Partial<Settings> = {}) {
  const world = new World(1, { latencyMs: 20, hasTurns: true, ...settings });
  const call = (plan: Partial<Plan> = {}) =>
    world.call({ load: "", kind: "write", keys: ["hot"], isHealthy: true, ...plan });
  const fromClients = (clients: number, each: number, plan?: Partial<Plan>) =>
    Array.from({ length: clients * each }, (_, at) => call({ ...plan, client: at % clients }));
  return { world, call, fromClients };
}

test("calls queued for a hot key may exceed the default timeout while the queue advances", async () => {
  const { world, fromClients } = setUp();
  const calls = fromClients(24, 4, { work: () => world.sleep(100) });
  await world.finish();
  expect(failuresOf(calls)).toEqual([]);
  expect(mostOf(calls, "settledMs")).toBeGreaterThan(2 * TIMEOUT_MS);
  expect(mostOf(calls, "attempts")).toBe(2);
});

test("contending transactions succeed although their first attempts take most of the timeout", async () => {
  const { world, fromClients } = setUp();
  let runs = 0;
  const calls = fromClients(24, 4, { work: () => world.sleep(++runs <= 96 ? 4_000 : 150) });
  await world.finish();
  expect(failuresOf(calls)).toEqual([]);
});

test("a call with a short timeout succeeds despite a long queue for its key", async () => {
  const { world, call, fromClients } = setUp();
  fromClients(50, 4);
  await world.clock.advanceAsync(300);
  call({ timeoutMs: 300 });
  await world.finish();
  expect(failuresOf(world.calls)).toEqual([]);
});

test("a call queued at the leader for a hot key delays no write of its other keys", async () => {
  const { world, call, fromClients } = setUp();
  fromClients(100, 1);
  await world.clock.advanceAsync(100);
  const checkout = call({ client: 100, keys: ["hot", "customer"], work: () => world.sleep(100) });
  await world.clock.advanceAsync(400);
  const other = call({ client: 100, keys: ["customer"], timeoutMs: 2_000 });
  await world.finish();
  expect(failuresOf(world.calls)).toEqual([]);
  expect(other.settledMs).toBeLessThan(600);
  expect(checkout.settledMs).toBeGreaterThan(1_000);
});

test.each([
  { timeoutMs: undefined, maxWaitMs: undefined },
  { timeoutMs: 250, maxWaitMs: undefined },
  { timeoutMs: undefined, maxWaitMs: 250 },
])("frozen clients in the leader's queue for a hot key fail no call with %o", async (limits) => {
  const { world, fromClients } = setUp({ maxWaitMs: limits.maxWaitMs });
  for (let id = -100; id < 0; id++) void world.leader.take("//hot", id, { ...TERMS, holdMs: 1e6 });
  const calls = fromClients(2, 2, { timeoutMs: limits.timeoutMs });
  await world.finish();
  expect(failuresOf(calls)).toEqual([]);
  expect(world.leader.size).toBe(0);
});

test("maxWaitMs limits the wait in the leader's queue for a hot key", async () => {
  const { world, fromClients } = setUp({ maxWaitMs: 400 });
  const calls = fromClients(100, 1);
  await world.finish();
  expect([...new Set(failuresOf(calls))]).toEqual([
    expect.stringMatching(/waited 400 ms .* same keys/),
  ]);
  expect(mostOf(calls, "settledMs")).toBeLessThan(700);
});

test("aborted calls immediately leave the leader's queue for a hot key", async () => {
  const { world, fromClients } = setUp();
  const stop = new AbortController();
  fromClients(20, 1, { signal: stop.signal });
  await world.clock.advanceAsync(100);
  expect(world.leader.size).toBeGreaterThan(10);
  stop.abort();
  expect(world.leader.size).toBe(0);
  await world.finish();
});

test("callbacks that hang on a retry time out, with only the first attempt's duration added", async () => {
  const { world, fromClients } = setUp();
  let runs = 0;
  const work = () => (++runs <= 10 ? world.sleep(50) : new Promise(() => {}));
  const calls = fromClients(10, 1, { work });
  await world.finish();
  expect(failuresOf(calls)).toHaveLength(9);
  expect(mostOf(calls, "settledMs")).toBeLessThanOrEqual(TIMEOUT_MS + 90);
});

test("releasing an expired reservation of a key does not release the next caller's reservation", async () => {
  const { leader, clock } = setUp().world;
  await leader.take("key", 1, TERMS);
  await clock.advanceAsync(400);
  const second = leader.take("key", 2, TERMS);
  const third = leader.take("key", 3, TERMS);
  await clock.advanceAsync(100);
  expect(await second).toEqual({ granted: true, moved: false });
  leader.end("key", 1, true);
  await clock.advanceAsync(400);
  expect(await third).toEqual({ granted: false, moved: true });
});

test("a leader keeps at most 4,096 reservations of contended keys", async () => {
  const { leader, clock } = setUp().world;
  for (let id = 0; id < 4_096; id++) void leader.take(`${id}`, id, TERMS);
  expect(await leader.take("more", 0, TERMS)).toBeUndefined();
  clock.advance(500);
  expect(leader.size).toBe(0);
});

/**
 * Checks the rules of docs/internals/scheduling.md under random mixes of loads. `TITAN_SEED` replays
 * one seed, and `TITAN_RUNS` sets the number of seeds.
 */
import assert from "node:assert/strict";
import { SeededRandom, seedFrom } from "@titan/platform/testing";
import { test } from "vitest";
import { scheduleLoads, scheduleProbes, scheduleRivals } from "./loads.js";
import { type Made, type Settings, TIMEOUT_MS, World } from "./world.js";

const FIRST_SEED = seedFrom(process.env, 1);
const RUNS = Number(process.env["TITAN_RUNS"] ?? (process.env["TITAN_SEED"] ? 1 : 25));
/** The time in which a line notices that its calls wait for callbacks or keys, or for a dead shard. */
const NOTICE_MS = { usual: 50, deadShard: 400 };

const describeCall = ({ id, load, kind, madeMs, startedMs, settledMs, error }: Made) =>
  `call ${id} (${load}, ${kind}), made at ${madeMs}, started at ${startedMs}, ` +
  `settled at ${settledMs} with ${error?.message ?? "success"}`;

function checkEach(rule: string, calls: readonly Made[], holds: (call: Made) => boolean) {
  const wrong = calls.find((call) => !holds(call));
  assert.ok(wrong === undefined, wrong && `${rule}: ${describeCall(wrong)}`);
}

const durationOf = ({ madeMs, settledMs = Infinity }: Made) => settledMs - madeMs;
const waitOf = ({ madeMs, startedMs = Infinity }: Made) => startedMs - madeMs;

/** Whether `maxConcurrentTransactions` is set, and counts this call. */
const isCounted = ({ settings }: World, { collection, work }: Made) =>
  settings.maxConcurrentTransactions !== undefined &&
  (collection === undefined || work !== undefined);

function settingsOf(seed: number): Settings {
  const random = new SeededRandom(seed).fork();
  return {
    latencyMs: 1 + random.nextInt(12),
    hasTurns: seed % 3 > 0,
    maxWaitMs: random.nextInt(4) === 0 ? 500 + random.nextInt(1_500) : undefined,
    maxConcurrentTransactions: random.nextInt(6) === 0 ? 8 + random.nextInt(100) : undefined,
  };
}

function checkOutcomes(world: World) {
  const { calls, settings } = world;
  checkEach("every call settles", calls, ({ settledMs }) => settledMs !== undefined);
  checkEach("a callback has its caller's context", calls, (call) => !call.hadOtherContext);
  checkEach(
    "a write is applied once if it succeeds, and otherwise never",
    calls,
    ({ kind, error, commits }) => commits === Number(kind === "write" && error === undefined),
  );
  checkEach(
    "a call's own deadline covers all waits",
    calls,
    (call) => durationOf(call) <= (call.timeoutMs ?? Infinity) + settings.latencyMs,
  );
  if (settings.maxWaitMs !== undefined) return;
  // Calls that never succeed can take all of `maxConcurrentTransactions`, and the queue then stalls.
  const mayStall = calls.some((call) => isCounted(world, call) && /hung|dead/.test(call.load));
  checkEach(
    "a moving queue finishes",
    calls.filter((call) => call.isHealthy && !(mayStall && isCounted(world, call))),
    ({ error }) => error === undefined,
  );
}

function checkOrder({ history }: World) {
  for (const writers of history.values()) {
    const overtaken = writers.filter(({ id }, at) => id < (writers[at - 1]?.id ?? 0));
    checkEach("a record's writes keep their order", overtaken, (call) => !call.collection);
  }
}

function checkIsolation(world: World) {
  const probes = (name: string) =>
    world.calls.filter((call) => call.load === name && !isCounted(world, call));
  const requestsMs = 2 * world.settings.latencyMs;
  const takesAtMost = (ms: number) => (call: Made) => !call.error && durationOf(call) <= ms;
  checkEach("other lines are not delayed", probes("stranger"), takesAtMost(requestsMs));
  const hasDeadShard = world.calls.some(({ load }) => load === "dead shard");
  const noticeMs = hasDeadShard ? NOTICE_MS.deadShard : NOTICE_MS.usual;
  checkEach("waiting calls make way", probes("neighbour"), takesAtMost(noticeMs + requestsMs));
}

function checkSettings(world: World) {
  const { maxWaitMs = Infinity, maxConcurrentTransactions = 0, latencyMs } = world.settings;
  checkEach(
    "maxWaitMs bounds the wait",
    world.calls,
    (call) =>
      Math.min(waitOf(call), durationOf(call)) <= maxWaitMs &&
      durationOf(call) <= maxWaitMs + TIMEOUT_MS + latencyMs,
  );
  const refused = world.calls.filter(({ error }) => error?.message.startsWith("the call waited"));
  checkEach("maxWaitMs refuses no call early", refused, (call) => durationOf(call) >= maxWaitMs);
  // A call that is ended during its commit settles later, when its callback has long finished.
  const counted = world.calls.filter(
    (one) => isCounted(world, one) && !one.signal && !one.timeoutMs,
  );
  const runningAt = (ms: number, client: number) =>
    counted
      .filter((one) => (one.client ?? 0) === client)
      .filter(
        ({ startedMs = Infinity, settledMs = 0 }) => startedMs <= ms && ms < settledMs - latencyMs,
      );
  checkEach(
    "maxConcurrentTransactions holds",
    counted,
    ({ startedMs = -1, client = 0 }) =>
      runningAt(startedMs, client).length <= maxConcurrentTransactions,
  );
}

function checkTurns({ calls, leader, runners }: World) {
  assert.equal(leader.size, 0, "no turn remains at the leader");
  const rivals = calls.filter(({ load, isHealthy }) => load === "rivals" && isHealthy);
  const attempts = rivals.reduce((sum, call) => sum + (call.attempts ?? 0), 0);
  const counts = `${rivals.length} calls made ${attempts} attempts`;
  assert.ok(attempts <= 2.5 * rivals.length, `clients take turns: ${counts}`);
  for (const runner of runners.values()) assert.equal(runner.size, 0, "no call remains");
}

/** Afterwards, each line starts as many calls as a new one, and the contended keys are free. */
async function checkNothingRemains(world: World) {
  assert.equal(world.runner.size + world.clock.timerCount, 0, "no call or timer remains");
  const lines = new Map(world.calls.map((one) => [one.kind + one.keyspace + one.collection, one]));
  for (const { kind, keyspace, collection } of lines.values()) {
    const slots = kind === "write" ? 64 : 32;
    const length = Math.min(slots, world.settings.maxConcurrentTransactions ?? slots);
    const hot = ["a", "b", "c", "hot key 1", "hot key 2", "hot key 3"];
    const plan = { load: "afterwards", kind, keyspace, collection, isHealthy: true };
    const calls = Array.from({ length }, (_, at) =>
      world.call({ ...plan, keys: [hot[at] ?? `afterwards:${at}`] }),
    );
    await world.finish();
    const longestMs = keyspace === "limited" ? Infinity : 2 * world.settings.latencyMs;
    checkEach(
      "no slot or turn remains",
      calls,
      (call) => waitOf(call) === 0 && durationOf(call) <= longestMs,
    );
  }
}

test.each(Array.from({ length: RUNS }, (_, at) => FIRST_SEED + at))(
  "transaction scheduling satisfies the model's invariants with seed %i",
  async (seed) => {
    const world = new World(seed, settingsOf(seed));
    scheduleLoads(world);
    scheduleProbes(world);
    if (world.settings.hasTurns === true) scheduleRivals(world);
    await world.finish();
    checkOrder(world);
    checkIsolation(world);
    checkOutcomes(world);
    checkSettings(world);
    checkTurns(world);
    await checkNothingRemains(world);
  },
);

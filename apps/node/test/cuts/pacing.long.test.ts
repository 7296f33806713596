import { expect, test } from "vitest";
import { LIMITS } from "../support/shard-world.js";
import { prepare, put } from "../support/transaction-commands.js";
import { CutWorld } from "./cut-world.js";

function delayMarks(cluster: CutWorld, ms: number): void {
  cluster.intercept = (step, send) =>
    step === "markShard 1"
      ? new Promise((resolve) => cluster.world.clock.schedule(ms, () => resolve(send())))
      : send();
}

/** The share of the time that writes are blocked, while a caller takes cuts after writes of its own. */
async function shareOf(cluster: CutWorld, cuts: number): Promise<number> {
  const { clock } = cluster.world;
  const startedMs = clock.monotonicMs();
  let frozenMs = 0;
  cluster.cuts().stats.onFreeze = (ms) => (frozenMs += ms);
  for (let cut = 0; cut < cuts; cut += 1) {
    await cluster.run(1, put("own", `${cut}`));
    await cluster.take();
  }
  return frozenMs / (clock.monotonicMs() - startedMs);
}

test("an unchanged cluster reuses its last snapshot immediately, without writing a log entry", async () => {
  const cluster = await CutWorld.start();
  const { clock } = cluster.world;
  await cluster.run(1, put("a", "1"));
  const first = await cluster.take();
  const startedMs = clock.monotonicMs();
  for (let call = 0; call < 10; call += 1) {
    const calledAtMs = clock.wallMs();
    const cut = await cluster.take(3);
    expect(cut).toMatchObject({ id: first.id, shards: first.shards });
    expect(cut.atMs).toBeGreaterThanOrEqual(calledAtMs);
    expect(await cluster.contents(cut, 1, 3)).toEqual({ a: "1" });
  }
  expect(clock.monotonicMs() - startedMs).toBeLessThan(200);
  expect(cluster.cuts().stats.outcomes).toMatchObject({ taken: 1, reused: 10 });
  expect(cluster.leader(1).appliedIndex).toBe(first.shards[1]?.revision);
});

test.each<[string, (cluster: CutWorld) => Promise<unknown>]>([
  ["a write", (cluster) => cluster.run(1, put("b", "1"))],
  ["a prepare", (cluster) => cluster.run(1, prepare([put("t", "1")], { home: 0 }))],
  ["a key has become due", (cluster) => cluster.world.run(310)],
  [
    "a write and another coordinator's mark",
    async (cluster) => {
      await cluster.run(1, put("b", "1"));
      await cluster.run(1, { type: "mark", forBackup: false });
    },
  ],
])("a snapshot is not reused after %s", async (_, change) => {
  const cluster = await CutWorld.start();
  await cluster.run(1, put("a", "1", 300));
  const first = await cluster.take();
  await change(cluster);
  expect((await cluster.take()).id).not.toBe(first.id);
});

test("a snapshot is not reused once it is a second old, or for a backup", async () => {
  const cluster = await CutWorld.start();
  await cluster.take();
  await cluster.world.run(1_000);
  await cluster.take();
  await cluster.world.settled(cluster.cuts().take(LIMITS, true));
  expect(cluster.cuts().stats.outcomes).toMatchObject({ taken: 3, reused: 0 });
});

test("snapshots are not throttled while they delay no write", async () => {
  const cluster = await CutWorld.start();
  delayMarks(cluster, 70);
  await shareOf(cluster, 16);
  expect(await shareOf(cluster, 4)).toBeGreaterThan(0.8);
});

test("after an initial burst, back-to-back snapshots block a writer for only a tenth of the time", async () => {
  const cluster = await CutWorld.start();
  delayMarks(cluster, 70);
  const stop = new AbortController();
  const writing = (async () => {
    while (!stop.signal.aborted) await cluster.propose(0, put("a", "1"));
  })();
  expect(await shareOf(cluster, 12)).toBeGreaterThan(0.2);
  await shareOf(cluster, 2);
  // A freeze begins a few milliseconds before the writer's next command arrives.
  expect(await shareOf(cluster, 4)).toBeCloseTo(0.105, 2);
  stop.abort();
  await cluster.world.settled(writing);
});

test("concurrent callers on all nodes share snapshots, and writes proceed between snapshots", async () => {
  const cluster = await CutWorld.start();
  const { clock } = cluster.world;
  const endMs = clock.monotonicMs() + 1_000;
  const repeat = async <Result>(work: () => Promise<Result>): Promise<Result[]> => {
    const results = [];
    while (clock.monotonicMs() < endMs) results.push(await work());
    return results;
  };
  const writing = repeat(() => cluster.propose(1, put("a", "1")));
  const taking = [1, 2, 3, 1, 2, 3].map((node) => repeat(() => cluster.cuts(node).take(LIMITS)));
  const cuts = (await cluster.world.settled(Promise.all(taking))).flat();
  const distinct = new Set(cuts.map(({ id }) => id)).size;
  expect(distinct).toBeGreaterThan(20);
  expect(cuts.length).toBeGreaterThan(3 * distinct);
  expect((await writing).length).toBeGreaterThan(200);
});

test("on one shard, a reader that follows each write waits for no pause", async () => {
  const cluster = await CutWorld.start({ shards: 1 });
  const { clock } = cluster.world;
  const timeOf = async (work: () => Promise<unknown>): Promise<number> => {
    const startedMs = clock.monotonicMs();
    for (let at = 0; at < 20; at += 1) await work();
    return clock.monotonicMs() - startedMs;
  };
  const write = () => cluster.run(0, put("a", "1"));
  const writesMs = await timeOf(write);
  // A cut is a probe and a mark, and neither takes longer than a write.
  expect(await timeOf(() => write().then(() => cluster.take()))).toBeLessThanOrEqual(3 * writesMs);
});

test.each([1, 2])(
  "readers that hold snapshots of %i shards for five seconds stay within the limit of 64 per client",
  async (shards) => {
    const cluster = await CutWorld.start({ shards });
    const { clock } = cluster.world;
    let cuts = 0;
    for (const endMs = clock.monotonicMs() + 5_000; clock.monotonicMs() < endMs; cuts += 1) {
      await cluster.run(shards - 1, put("a", `${cuts}`));
      await cluster.claim(await cluster.take(), 0);
    }
    expect(cuts).toBeGreaterThan(50);
    expect(cuts).toBeLessThan(64);
  },
);

import { expect, test } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import { LIMITS } from "../support/shard-world.js";
import { finish, prepare, put } from "../support/transaction-commands.js";
import { CutWorld, watched } from "./cut-world.js";

test("a snapshot taken through any node contains every acknowledged write and no later one, on every replica", async () => {
  const cluster = await CutWorld.start();
  await cluster.run(0, put("a", "1"));
  await cluster.run(1, put("b", "1"));
  const beganMs = cluster.world.clock.wallMs();
  const cut = await cluster.take(3);
  expect(cut.layout.count).toBe(2);
  expect(cut.atMs).toBeGreaterThan(beganMs);
  expect(cut.atMs).toBeLessThanOrEqual(cluster.world.clock.wallMs());
  await cluster.run(0, put("a", "2"));
  await cluster.run(1, put("c", "2"));
  for (const node of [1, 2, 3]) {
    expect(await cluster.contents(cut, 0, node)).toEqual({ a: "1" });
    expect(await cluster.contents(cut, 1, node)).toEqual({ b: "1" });
  }
});

test("a shard frozen for a snapshot queues all commands in order until the last shard is frozen", async () => {
  const cluster = await CutWorld.start();
  const { world } = cluster;
  const prepared = await cluster.run(0, prepare([put("t", "1")], { home: 1 }));
  const { reached, resume } = cluster.pauseAt("markShard 1");
  const taking = cluster.cuts().take(LIMITS);
  await reached();
  const commands = [put("a", "1"), finish(prepared), { type: "expire" } as const, put("a", "2")];
  const blocked = commands.map((body) => watched(cluster.propose(0, body)));
  const impatient = cluster.propose(0, put("late", "1"), { timeoutMs: 20 });
  await expect(world.settled(impatient)).rejects.toMatchObject({
    code: "TIMED_OUT",
    outcome: "not-applied",
  });
  await world.run(80);
  expect(blocked.map(({ isDone }) => isDone)).toEqual([false, false, false, false]);
  expect(await world.get(cluster.leader(0), "a")).toBeUndefined();
  resume();
  expect(await cluster.contents(await world.settled(taking), 0)).toEqual({});
  await world.settled(Promise.all(blocked.map(({ promise }) => promise)));
  expect(await cluster.contents(await cluster.take(), 0)).toEqual({ a: "2", t: "1" });
});

test("a snapshot is retaken if its write freeze times out, because it could be inconsistent", async () => {
  const cluster = await CutWorld.start();
  const { world } = cluster;
  const { reached, resume } = cluster.pauseAt("markShard 1");
  const taking = cluster.cuts().take(LIMITS);
  await reached();
  const blockedAtMs = world.clock.monotonicMs();
  await cluster.run(0, put("customer", "1"));
  expect(world.clock.monotonicMs() - blockedAtMs).toBeLessThan(300);
  await cluster.run(1, put("order", "1"));
  resume();
  const cut = await world.settled(taking);
  expect(await cluster.contents(cut, 0)).toEqual({ customer: "1" });
  expect(cluster.cuts().stats.outcomes).toEqual({ taken: 1, reused: 0, abandoned: 1, refused: 0 });
});

test("a request to release a write freeze is refused after the freeze has expired", async () => {
  const cluster = await CutWorld.start();
  const { reached, resume } = cluster.pauseAt("releaseShard 1");
  const taking = cluster.cuts().take(LIMITS);
  await reached();
  await cluster.run(1, put("a", "1"));
  resume();
  expect(await cluster.contents(await cluster.world.settled(taking), 1)).toEqual({ a: "1" });
});

test("a leader that was partitioned and replaced cannot release its write freeze", async () => {
  const cluster = await CutWorld.start();
  const { world } = cluster;
  const { cuts } = cluster.replica(1, 2);
  const mark = { generation: 0, id: 7, freezeMs: 2_000 };
  const { revision } = await world.settled(cuts.mark(mark, LIMITS));
  world.isolate(2);
  const releasing = cuts.release({ id: 7, revision, parts: [] }, LIMITS);
  releasing.catch(() => undefined);
  await world.until(() => [1, 3].some((node) => cluster.replica(1, node).isLeader));
  world.heal();
  await expect(world.settled(releasing)).rejects.toMatchObject({ code: "NOT_LEADER" });
});

test("a leader change ends a write freeze at once, and the blocked writes fail as not applied", async () => {
  const cluster = await CutWorld.start();
  const { world } = cluster;
  const { cuts } = cluster.replica(1, 2);
  await world.settled(cuts.mark({ generation: 0, id: 7, freezeMs: 60_000 }, LIMITS));
  const blocked = watched(cluster.propose(1, put("a", "1")));
  await cluster.lead(1, 3);
  expect(blocked.isDone).toBe(true);
  await expect(blocked.promise).rejects.toMatchObject({
    code: "NO_LEADER",
    outcome: "not-applied",
  });
});

test("a second coordinator's snapshot unblocks the waiting writes and makes the first snapshot fail", async () => {
  const cluster = await CutWorld.start({ nodes: 1 });
  const { world } = cluster;
  const { cuts } = cluster.leader(1);
  const first = await world.settled(cuts.mark({ generation: 0, id: 1, freezeMs: 2_000 }, LIMITS));
  const blocked = cluster.propose(1, put("a", "1"));
  const second = await world.settled(cuts.mark({ generation: 0, id: 2, freezeMs: 2_000 }, LIMITS));
  expect((await blocked).revision).toBe(second.revision - 1);
  const release = (id: number, { revision }: typeof first) =>
    world.settled(cuts.release({ id, revision, parts: [] }, LIMITS));
  await expect(release(1, first)).rejects.toMatchObject({ code: "TIMED_OUT" });
  expect(await release(2, second)).toEqual({ verdicts: [], delayMs: 0 });
});

test("a caller does not share a snapshot that started before its request", async () => {
  const cluster = await CutWorld.start();
  const { world } = cluster;
  const { reached, resume } = cluster.pauseAt("releaseShard 1");
  const first = cluster.cuts().take(LIMITS);
  await reached();
  await cluster.run(0, put("a", "1"));
  const second = cluster.cuts().take(LIMITS);
  resume();
  expect(await cluster.contents(await world.settled(first), 0)).toEqual({});
  expect(await cluster.contents(await world.settled(second), 0)).toEqual({ a: "1" });
});

test("while one shard has no leader, a snapshot request neither freezes other shards nor writes to their logs", async () => {
  const cluster = await CutWorld.start();
  const { world } = cluster;
  for (const node of [2, 3]) await world.settled(cluster.replica(1, node).close());
  const { appliedIndex } = cluster.leader(0);
  const taking = cluster.take(3, { timeoutMs: 2_000 });
  await expect(taking).rejects.toMatchObject({
    code: "NO_LEADER",
    message: expect.stringContaining("no snapshot could be taken: shard 1: "),
  });
  expect(cluster.leader(0).appliedIndex).toBe(appliedIndex);
});

test("if a shard responds but cannot commit, a snapshot request freezes the other shards only once", async () => {
  const cluster = await CutWorld.start();
  const full = new KvError({ code: "DISK_FULL", message: "no space is left" });
  cluster.intercept = (step, send) => (step === "markShard 1" ? Promise.reject(full) : send());
  for (let call = 0; call < 3; call += 1) {
    await expect(cluster.take(2)).rejects.toMatchObject({
      code: "DISK_FULL",
      message: "no snapshot could be taken: shard 1: no space is left",
    });
  }
  expect(cluster.cuts().stats.outcomes).toEqual({ taken: 0, reused: 0, abandoned: 1, refused: 2 });
  cluster.intercept = (_step, send) => send();
  expect((await cluster.take()).shards).toHaveLength(2);
});

test("the write freeze is made longer when a shard is too slow to respond within it", async () => {
  const cluster = await CutWorld.start();
  const { clock } = cluster.world;
  cluster.intercept = (step, send) =>
    step === "markShard 1"
      ? new Promise((resolve) => clock.schedule(300, () => resolve(send())))
      : send();
  await cluster.take();
  expect(cluster.cuts().stats.outcomes).toEqual({ taken: 1, reused: 0, abandoned: 1, refused: 0 });
});

test("a caller gets its snapshot even if taking it outlasts one call to the coordinator", async () => {
  const cluster = await CutWorld.start();
  const { clock } = cluster.world;
  const delay = (ms: number) => new Promise<void>((resolve) => clock.schedule(ms, resolve));
  cluster.intercept = (step, send) =>
    ["probeShard 1", "releaseShard 1"].includes(step) ? delay(950).then(send) : send();
  await cluster.take(3, { timeoutMs: 3_000 });
  expect(cluster.steps.filter((step) => step === "takeCut")).toHaveLength(2);
  expect(cluster.cuts().stats.outcomes).toEqual({ taken: 1, reused: 0, abandoned: 0, refused: 0 });
});

test("a snapshot of a single-shard cluster needs no write freeze", async () => {
  const cluster = await CutWorld.start({ nodes: 1, shards: 1 });
  const freezes: number[] = [];
  cluster.cuts().stats.onFreeze = (frozenMs) => freezes.push(frozenMs);
  await cluster.run(0, put("a", "1"));
  expect(await cluster.contents(await cluster.take(), 0)).toEqual({ a: "1" });
  expect(freezes).toEqual([]);
});

test("a snapshot counts as current until a key changes or expires, and checking this writes no log entry", async () => {
  const cluster = await CutWorld.start();
  const { world } = cluster;
  const check = ({ shards }: { shards: readonly { revision: number }[] }) => {
    const revisions = shards.map(({ revision }) => revision);
    return world.settled(cluster.cuts(3).unchangedAt(revisions, LIMITS));
  };
  await cluster.run(1, put("a", "1", 400));
  const take = () => world.settled(cluster.cuts(1).take(LIMITS, true));
  const first = await take();
  const second = await take();
  expect(await check(first)).toBeGreaterThanOrEqual(second.atMs);
  expect(cluster.leader(1).appliedIndex).toBe(second.shards[1]?.revision);
  expect(await check({ shards: first.shards.slice(0, 1) })).toBeUndefined();
  await world.run(400);
  expect(await check(second)).toBeUndefined();
  const third = await take();
  await cluster.run(0, put("b", "1"));
  expect(await check(third)).toBeUndefined();
});

test("a snapshot can later be verified as current only if a backup requested or shared it", async () => {
  const cluster = await CutWorld.start();
  const { world } = cluster;
  const isCurrent = async ({ shards }: { shards: readonly { revision: number }[] }) => {
    const revisions = shards.map(({ revision }) => revision);
    return (await world.settled(cluster.cuts(1).unchangedAt(revisions, LIMITS))) !== undefined;
  };
  const { reached, resume } = cluster.pauseAt("releaseShard 1");
  void cluster.cuts().take(LIMITS);
  await reached();
  const asked = [1, 2, 3].map((node) => cluster.cuts(node).take(LIMITS, node === 2));
  await world.run(10);
  resume();
  const shared = await world.settled(Promise.all(asked));
  expect(new Set(shared.map(({ id }) => id)).size).toBe(1);
  for (const cut of shared) expect(await isCurrent(cut)).toBe(true);
  await world.run(1_000);
  expect(await isCurrent(await cluster.take())).toBe(false);
});

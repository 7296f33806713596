import assert from "node:assert/strict";
import { FakeMachine, ManualClock, MemoryFileSystem, SeededRandom } from "@titan/bitcask/testing";
import type { Command } from "@titan/raft";
import { TOKEN_SPACE, tokenOf } from "@titan/ring";
import { expect, test } from "vitest";
import { fromStoreKey } from "../../src/model/kv/keyspace.js";
import { encodeCommand, type ShardAnswer } from "../../src/shard/commands/command-codec.js";
import { isViewLost } from "../../src/shard/cut/cut-types.js";
import type { CutView } from "../../src/shard/cut/cut-view.js";
import { ShardMachine } from "../../src/shard/shard-machine.js";
import { resolveShardOptions } from "../../src/shard/shard-options.js";
import { LIMITS } from "../support/shard-world.js";
import { decide, finish, get, prepare, put, remove } from "../support/transaction-commands.js";
import { CutWorld, textOf } from "./cut-world.js";

const MARK = { type: "mark", forBackup: false } as const;

/** Commits, at its home, a part that shard 0 has prepared. */
function commit(prepared: ShardAnswer, hold = true) {
  assert(prepared.type === "prepare" && prepared.status === "voted");
  const { ticket, finishedThrough } = prepared;
  const others = { hold, bytesIfTrue: 0, bytesIfFalse: 0 };
  const participants = [{ shard: 0, ticket, finishedThrough }];
  return decide([put("home", "new")], { participants, others });
}

function entryOf(view: CutView, key: string) {
  return view.read(1, [Buffer.from(key)])[0]?.entry;
}

test("a snapshot shows a committed but unapplied transaction, in both scan directions and on every replica", async () => {
  const cluster = await CutWorld.start();
  for (const key of ["a", "b", "d", "f"]) await cluster.run(0, put(key, "old"));
  const writes = [put("0", "new"), remove("b"), put("c", "new", 9_000), put("f", "new")];
  const prepared = await cluster.run(0, prepare(writes, { home: 1 }));
  await cluster.run(0, prepare([put("d", "undecided")], { home: 1 }));
  await cluster.run(1, commit(prepared));
  const cut = await cluster.take();
  const finished = await cluster.run(0, finish(prepared));
  const expected = Object.entries({ 0: "new", a: "old", c: "new", d: "old", f: "new" });
  for (const node of [1, 2, 3]) {
    const view = await cluster.claim(cut, 0, node);
    expect(await cluster.rows(view)).toEqual(expected);
    expect(await cluster.rows(view, true)).toEqual(expected.toReversed());
    expect(entryOf(view, "b")).toBeUndefined();
    const { revision, nowMs } = view;
    expect(entryOf(view, "c")).toMatchObject({ revision, expiresAtMs: nowMs + 9_000 });
    expect(revision).toBeLessThan(finished.revision);
    const keys = view.overlayKeys().map((key) => textOf(fromStoreKey(key)));
    expect(keys).toEqual(["0", "b", "c", "f"]);
  }
  expect(await cluster.contents(cut, 1)).toEqual({ home: "new" });
});

test("a committed but unapplied write has a provisional revision in a snapshot, from which a watch sees it", async () => {
  const cluster = await CutWorld.start({ nodes: 1 });
  const prepared = await cluster.run(0, prepare([put("a", "new")], { home: 1 }));
  await cluster.run(1, commit(prepared));
  const view = await cluster.claim(await cluster.take(), 0);
  const { revision } = entryOf(view, "a")!;
  const finished = await cluster.run(0, finish(prepared));
  const leader = cluster.leader(0);
  expect(revision).toBeLessThan(finished.revision);
  expect(await cluster.world.settled(leader.changes(revision, 0, LIMITS))).toMatchObject({
    changes: [{ revision: finished.revision }],
  });
  expect(entryOf(await cluster.claim(await cluster.take(), 0), "a")?.revision).toBe(
    finished.revision,
  );
});

test("a client's snapshot reports the final revision of a committed write, even after it is overwritten", async () => {
  const cluster = await CutWorld.start();
  const { world } = cluster;
  const prepared = await cluster.run(0, prepare([put("a", "new")], { home: 1 }));
  await cluster.run(0, prepare([put("b", "undecided")], { home: 1 }));
  await cluster.run(1, commit(prepared));
  const cut = await cluster.take();
  const claim = (node: number, timeoutMs = 5_000) =>
    cluster.cuts(node).claim(cut.shards[0]!, { timeoutMs }, true);
  await expect(world.settled(claim(1, 50))).rejects.toMatchObject({
    code: "TIMED_OUT",
  });
  const early = [claim(1), claim(2)];
  const { revision } = await cluster.run(0, finish(prepared));
  await cluster.run(0, put("a", "later"));
  for (const view of await world.settled(Promise.all([...early, claim(3)]))) {
    expect(entryOf(view, "a")?.revision).toBe(revision);
    expect(await cluster.rows(view)).toEqual([["a", "new"]]);
  }
  const forBackup = await cluster.claim(cut, 0);
  expect(entryOf(forBackup, "a")?.revision).toBe(forBackup.revision);
});

test("a snapshot shows the committed branch of a prepared transaction, and nothing of an aborted one", async () => {
  const cluster = await CutWorld.start({ nodes: 1 });
  const aborted = await cluster.run(0, prepare([put("aborted", "1")], { home: 1 }));
  assert(aborted.status === "voted");
  await cluster.run(1, { type: "resolve", parts: [{ shard: 0, ticket: aborted.ticket }] });
  const part = prepare([put("a", "then")], { home: 1, otherwise: [put("b", "otherwise")] });
  await cluster.run(1, commit(await cluster.run(0, part), false));
  expect(await cluster.contents(await cluster.take(), 0)).toEqual({ b: "otherwise" });
});

test("a snapshot excludes a commit that its write freeze blocked, even if it is applied before the release", async () => {
  const cluster = await CutWorld.start();
  const { world } = cluster;
  const prepared = await cluster.run(0, prepare([put("a", "new")], { home: 1 }));
  assert(prepared.status === "voted");
  const { cuts, group } = cluster.leader(1);
  const { revision } = await world.settled(
    cuts.mark({ generation: 0, id: 1, freezeMs: 500 }, LIMITS),
  );
  const deciding = cluster.propose(1, commit(prepared));
  const readIndex = group.readIndex.bind(group);
  group.readIndex = (options) => deciding.then(() => readIndex(options));
  const parts = [{ shard: 0, ticket: prepared.ticket }];
  const { verdicts } = await world.settled(cuts.release({ id: 1, revision, parts }, LIMITS));
  expect([verdicts, (await deciding).status]).toEqual([[undefined], "committed"]);
});

test("a snapshot fails if the outcome of a prepared transaction is no longer known", async () => {
  const cluster = await CutWorld.start({ nodes: 1 });
  const prepared = await cluster.run(0, prepare([put("a", "new")], { home: 1 }));
  assert(prepared.status === "voted");
  const participants = [{ shard: 0, ticket: 99, finishedThrough: prepared.ticket }];
  await cluster.run(1, decide([], { participants }));
  await expect(cluster.take(1, { timeoutMs: 90 })).rejects.toThrow("no longer has the decision");
});

test("keys expire as of the snapshot's time, unless an undecided transaction has read them", async () => {
  const cluster = await CutWorld.start({ nodes: 1 });
  await cluster.run(0, put("gone", "1", 20));
  await cluster.run(0, put("guard", "1", 20));
  await cluster.run(0, put("later", "1", 200));
  const prepared = await cluster.run(0, prepare([get("guard")], { home: 1 }));
  await cluster.world.run(30);
  const before = await cluster.take();
  await cluster.run(1, commit(prepared));
  const after = await cluster.take();
  await cluster.world.run(200);
  expect(await cluster.contents(before, 0)).toEqual({ guard: "1", later: "1" });
  expect(await cluster.contents(after, 0)).toEqual({ later: "1" });
});

test("a snapshot excludes later commands that were applied in the same batch as its log entry", async () => {
  const cluster = await CutWorld.start({ nodes: 1 });
  const [, marked] = await cluster.world.settled(
    Promise.all([
      cluster.propose(0, put("a", "1")),
      cluster.propose(0, MARK),
      cluster.propose(0, put("a", "2")),
    ]),
  );
  const view = await cluster.cuts().claim({ ...marked, shard: 0, committed: [] }, LIMITS);
  expect(await cluster.rows(view)).toEqual([["a", "1"]]);
});

test("a replica drops an unused snapshot after five seconds, and a used one when its last reader closes it", async () => {
  const cluster = await CutWorld.start({ nodes: 1 });
  const cut = await cluster.take();
  const first = await cluster.claim(cut, 0);
  cluster.world.clock.advance(5_000);
  await expect(cluster.claim(cut, 1)).rejects.toSatisfy(isViewLost);
  const second = await cluster.claim(cut, 0);
  first.release();
  first.release();
  await expect(cluster.rows(first)).rejects.toSatisfy(isViewLost);
  expect(await cluster.rows(second)).toEqual([]);
  second.release();
  expect([0, 1].map((shard) => cluster.leader(shard).cuts.views)).toEqual([0, 0]);
});

test("a replica retains at most 512 snapshots, and their log entries do not break watches after a restart", async () => {
  const cluster = await CutWorld.start({ nodes: 1, shards: 1 });
  const { world } = cluster;
  const { revision } = await cluster.run(0, put("a", "1"));
  await world.settled(Promise.all(Array.from({ length: 600 }, () => cluster.propose(0, MARK))));
  expect(cluster.leader(0).cuts.views).toBe(512);
  const view = await cluster.claim(await cluster.take(), 0);
  await world.settled(world.node(1).host.close());
  expect(() => entryOf(view, "a")).toThrow(expect.toSatisfy(isViewLost));
  const remains = await world.stop(1);
  await remains.fileSystem.unlink("/data/shards/0/history");
  const replica = await world.start(1, [1], remains);
  expect(await world.settled(replica.changes(revision - 1, 0, LIMITS))).toMatchObject({
    changes: [{ revision }],
  });
  expect(replica.cuts.views).toBe(0);
});

test("replaying snapshot log entries after a restart opens no snapshot", async () => {
  const ports = {
    fileSystem: new MemoryFileSystem(),
    clock: new ManualClock(),
    random: new SeededRandom(1),
    processes: new FakeMachine().start(1),
  };
  const options = resolveShardOptions();
  const machine = new ShardMachine({ directory: "/shard", ports, options, committed: () => 2 });
  await machine.open();
  const data = encodeCommand({ body: MARK, atMs: 0, writeId: undefined });
  await machine.apply([1, 2, 3].map((index) => ({ index, term: 1, data }) as unknown as Command));
  expect(machine.marks.size).toBe(1);
  expect(machine.marks.find(3).view.isOpen).toBe(true);
  await machine.close();
});

test("a snapshot can be taken when the store is full", async () => {
  const cluster = await CutWorld.start({ nodes: 1 });
  const { fileSystem } = cluster.world.node(1);
  fileSystem.capacityBytes = 0;
  await cluster.run(1, put("a", "1"));
  expect(await cluster.contents(await cluster.take(), 1)).toEqual({ a: "1" });
  fileSystem.capacityBytes = Infinity;
});

test("a snapshot opened before a split keeps its key range, and a later one hides the keys that moved", async () => {
  const cluster = await CutWorld.start({ nodes: 1, shards: 1 });
  const keys = ["a", "b", "c", "d", "e", "f", "g", "h"];
  for (const key of keys) await cluster.run(0, put(key, "1"));
  const keysOf = async (view: CutView) => (await cluster.rows(view)).map(([key]) => key);
  const whole = await cluster.claim(await cluster.take(), 0);
  const middle = TOKEN_SPACE / 2n;
  await cluster.run(0, { type: "seal", child: 1, epoch: 2, start: 0n, middle, end: TOKEN_SPACE });
  const { cuts, layout } = cluster.leader(0);
  const mark = (generation: number) =>
    cluster.world.settled(cuts.mark({ generation, id: 1, freezeMs: 0 }, LIMITS));
  await expect(mark(0)).rejects.toMatchObject({ code: "WRONG_SHARD" });
  await cluster.run(0, { type: "unseal", revision: layout!.seal!.revision, isPublished: true });
  await expect(mark(0)).rejects.toMatchObject({ code: "WRONG_SHARD" });
  const half = await cuts.claim({ ...(await mark(1)), shard: 0, committed: [] }, LIMITS);
  await cluster.run(0, { type: "trim" });
  expect(await keysOf(whole)).toEqual(keys);
  const own = keys.filter((key) => tokenOf(key) < middle);
  expect(own.length).toBeLessThan(keys.length);
  expect(await keysOf(half)).toEqual(own);
});

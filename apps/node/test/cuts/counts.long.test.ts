/** Counts of a shard at a cut, and the cuts of a single shard that tagged counts use. */
import assert from "node:assert/strict";
import { Snapshot } from "@titan/bitcask";
import { prefixEnd } from "@titan/kv-common";
import { TOKEN_SPACE, tokenOf } from "@titan/ring";
import { expect, onTestFinished, test, vi } from "vitest";
import { layoutOf } from "../../src/model/map/shard-layout.js";
import type { Cut } from "../../src/recovery/cuts/cuts.js";
import type { ShardAnswer } from "../../src/shard/commands/command-codec.js";
import { COUNT_START, type CountPosition, CountStep } from "../../src/shard/cut/cut-count.js";
import type { CutView } from "../../src/shard/cut/cut-view.js";
import type { ShardRange } from "../../src/shard/shard-replica.js";
import { LIMITS } from "../support/shard-world.js";
import { decide, get, prepare, put, remove } from "../support/transaction-commands.js";
import { CutWorld } from "./cut-world.js";

const KEYS = ["a", "k1", "k2", "k3", "k4", "k5", "k6", "k7", "k8", "z"];

function rangeOf(prefix: string): ShardRange {
  const from = Buffer.from(prefix);
  return { keyspace: 1, from, to: prefixEnd(from), afterFrom: false, reverse: false };
}

function commit(prepared: ShardAnswer, shard: number) {
  assert(prepared.type === "prepare" && prepared.status === "voted");
  const { ticket, finishedThrough } = prepared;
  const others = { hold: true, bytesIfTrue: 0, bytesIfFalse: 0 };
  return decide([], { participants: [{ shard, ticket, finishedThrough }], others });
}

/** Counts the keys that begin with "k". The views take turns. @returns the total after each step */
async function totals(views: readonly CutView[], maxWork: number): Promise<number[]> {
  const found: number[] = [];
  for (let next: CountPosition | undefined = COUNT_START; next !== undefined;) {
    const step = new CountStep(rangeOf("k"), maxWork, () => Promise.resolve());
    next = await views[found.length % views.length]!.count(step, next);
    found.push((found.at(-1) ?? 0) + step.count);
  }
  return found;
}

async function expectCount(views: readonly CutView[], expected: number): Promise<void> {
  for (const maxWork of [1, 2, 5, 20, 1000]) {
    const found = await totals(views, maxWork);
    expect([found.at(-1), Math.max(...found)]).toEqual([expected, expected]);
  }
}

test("counting keys works in bounded chunks, reads no values, and ignores later writes", async () => {
  const cluster = await CutWorld.start({ nodes: 1 });
  for (const key of KEYS) await cluster.run(0, put(key, "1", 60_000));
  // The write buffer reaches the store meanwhile.
  await cluster.world.run(2_000);
  const view = await cluster.claim(await cluster.take(), 0);
  await cluster.run(0, remove("k8"));
  const reads = (["getSync", "entriesSync"] as const).map((name) =>
    vi.spyOn(Snapshot.prototype, name),
  );
  onTestFinished(() => void vi.restoreAllMocks());
  expect(await totals([view], 3)).toEqual([3, 6, 8]);
  for (const read of reads) expect(read).not.toHaveBeenCalled();
});

test("a key count includes buffered writes and committed transactions, and can resume on any replica", async () => {
  const cluster = await CutWorld.start();
  for (const key of KEYS) await cluster.run(0, put(key, "1"));
  await cluster.world.run(2_000);
  await cluster.run(0, remove("k1"));
  const writes = [put("k0", "1"), put("k2", "1"), remove("k3"), put("k41", "1"), put("k9", "1")];
  await cluster.run(1, commit(await cluster.run(0, prepare(writes, { home: 1 })), 0));
  await cluster.run(0, prepare([remove("k5"), remove("k6")], { home: 1 }));
  const cut = await cluster.take();
  await expectCount([await cluster.claim(cut, 0, 1), await cluster.claim(cut, 0, 2)], 9);
});

test("a key count excludes expired keys, unless an undecided transaction has read them", async () => {
  const cluster = await CutWorld.start({ nodes: 1 });
  await cluster.world.settled(
    Promise.all(KEYS.map((key) => cluster.propose(0, put(key, "1", 100)))),
  );
  await cluster.run(0, put("k9", "1"));
  await cluster.run(0, prepare([get("k1")], { home: 1 }));
  // The locks of this part keep the expired keys in the store.
  const steps = [
    ...["a", "k2", "k3", "k4", "z"].map((key) => get(key)),
    put("k5", "1"),
    remove("k6"),
  ];
  await cluster.run(1, commit(await cluster.run(0, prepare(steps, { home: 1 })), 0));
  await cluster.world.run(150);
  const view = await cluster.claim(await cluster.take(), 0);
  expect((await cluster.rows(view)).map(([key]) => key)).toEqual(["k1", "k5", "k9"]);
  expect(Math.min(...(await totals([view], 1)))).toBeLessThan(0);
  await expectCount([view], 3);
});

test("a key count excludes leftover keys that belong to the other shard after a split", async () => {
  const cluster = await CutWorld.start({ nodes: 1, shards: 1 });
  for (const key of KEYS) await cluster.run(0, put(key, "1", 60_000));
  const whole = await cluster.claim(await cluster.take(), 0);
  const middle = TOKEN_SPACE / 2n;
  await cluster.run(0, { type: "seal", child: 1, epoch: 2, start: 0n, middle, end: TOKEN_SPACE });
  const { cuts, layout } = cluster.leader(0);
  await cluster.run(0, { type: "unseal", revision: layout!.seal!.revision, isPublished: true });
  const marked = await cluster.world.settled(
    cuts.mark({ generation: 1, id: 1, freezeMs: 0 }, LIMITS),
  );
  const cut = { ...marked, shard: 0, committed: [] };
  const own = KEYS.filter((key) => key.startsWith("k") && tokenOf(key) < middle);
  expect(own.length).toBeLessThan(8);
  await expectCount([whole], 8);
  await expectCount([await cuts.claim(cut, LIMITS)], own.length);
  await expectCount([await cuts.claim({ ...cut, nowMs: cut.nowMs + 60_000 }, LIMITS)], 0);
  expect([0, 1].map((generation) => cuts.standsAlone(cut, rangeOf("k"), generation))).toEqual([
    false,
    true,
  ]);
});

async function withTagOnShard1() {
  const cluster = await CutWorld.start();
  const tag = KEYS.map((key) => `{${key}}`).find(
    (one) => layoutOf(cluster.map).shardOf(Buffer.from(one)) === 1,
  )!;
  const take = (): Promise<Cut> =>
    cluster.world.settled(cluster.cuts(3).takeFor(rangeOf(tag), LIMITS));
  return { cluster, tag, take };
}

test("a snapshot of one hash tag involves only its shard, and is reused until the next write", async () => {
  const { cluster, tag, take } = await withTagOnShard1();
  await cluster.run(1, prepare([put("elsewhere", "1")], { home: 0 }));
  const first = await take();
  expect((await take()).id).toBe(first.id);
  await cluster.run(1, put(tag, "1"));
  const second = await take();
  expect(second.shards).toMatchObject([{ shard: 1 }]);
  expect(await cluster.contents(second, 0)).toEqual({ [tag]: "1" });
  expect(new Set(cluster.steps)).toEqual(new Set(["takeShardCut 1"]));
});

test("a snapshot of one hash tag includes a transaction whose commit was decided on another shard", async () => {
  const { cluster, tag, take } = await withTagOnShard1();
  await cluster.run(0, commit(await cluster.run(1, prepare([put(tag, "1")], { home: 0 })), 1));
  expect(await cluster.contents(await take(), 1)).toEqual({ [tag]: "1" });
});

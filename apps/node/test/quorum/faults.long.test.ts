import { describe, expect, it } from "vitest";
import { QuorumNodes, SCOPE, text, turns } from "../support/quorum-nodes.js";

const BLIND = { context: new Uint8Array(0) };
const SLOW_SYNC = { fault: { type: "delay", milliseconds: 60_000 }, kind: "sync" } as const;
const NO_SPACE = {
  fault: { type: "error", code: "ENOSPC" },
  kind: "write",
  times: Infinity,
} as const;

function damage(world: QuorumNodes, node: number, value: string): void {
  const { disk } = world.node(node);
  const offsets = disk
    .paths()
    .map((path) => [path, Buffer.from(disk.contents(path)).lastIndexOf(value)] as const);
  const [path = "", offset = 0] = offsets.find(([, at]) => at >= 0) ?? [];
  disk.flipBit(path, offset, 0);
}

describe("hinted writes", () => {
  it("survive a crash and a three-week outage, and are delivered when their replica returns", async () => {
    const world = await QuorumNodes.start();
    await world.node(1).put("deleted", "v", { w: 3 });
    world.isolated = [3];
    for (const value of ["a", "b"]) await world.node(1).put("k", value);
    await world.node(1).delete("deleted");
    await turns();
    await world.restart(1);
    world.clock.stall(21 * 86_400_000);
    await world.pass(500);
    const { hints } = world.node(1).quorum;
    expect([hints.count, await hints.flush()]).toEqual([2, false]);
    world.isolated = [];
    await world.pass(500);
    expect([world.node(3).stored("k"), world.node(3).stored("deleted")]).toEqual([["b"], []]);
    expect([hints.count, hints.bytes]).toEqual([0, 0]);
  });

  it("count toward a sloppy quorum once per fallback, and serve reads", async () => {
    const world = await QuorumNodes.start({ sloppy: true });
    world.isolated = [2, 3, 5];
    await world.node(4).put("k", "v");
    await expect(world.node(1).put("k", "no", { w: 3 })).rejects.toMatchObject({
      outcome: "not-applied",
    });
    world.isolated = [1, 2];
    await expect(world.node(3).put("k", "no", { w: "all" })).rejects.toMatchObject({
      outcome: "not-applied",
    });
    expect(await world.node(3).values("k")).toEqual(["v"]);
    world.isolated = [1];
    await world.pass(500);
    expect([world.node(2).stored("k"), world.node(4).stored("k")]).toEqual([["v"], undefined]);
    expect(world.node(4).quorum.hints.count).toBe(0);
  });

  it("stay within their storage limit, and reaching it fails no strict-quorum write", async () => {
    const world = await QuorumNodes.start({ maxHintBytes: 1000 });
    world.isolated = [3];
    await Promise.all(Array.from({ length: 50 }, (_, at) => world.node(1).put(`k${at}`, "v")));
    await turns();
    const { hints, stats } = world.node(1).quorum;
    expect([hints.count, stats.hintsRefused]).toEqual([9, 41]);
    expect(hints.bytes).toBeLessThanOrEqual(1000);
  });

  it("are not acknowledged by a node with a full disk, and are kept while their replica's disk is full", async () => {
    const world = await QuorumNodes.start({ sloppy: true });
    await world.pass(0);
    world.isolated = [2, 3];
    world.node(4).disk.faults.add(NO_SPACE);
    await world.node(1).put("k", "v");
    world.node(5).disk.faults.add(NO_SPACE);
    await expect(world.node(1).put("other", "v")).rejects.toMatchObject({
      code: "DISK_FULL",
      outcome: "unknown",
    });
    world.node(5).disk.faults.clear();
    world.node(3).disk.faults.add(NO_SPACE);
    world.isolated = [];
    await world.pass(500);
    expect(world.node(5).quorum.hints.count).toBe(1);
    world.node(3).disk.faults.clear();
    await world.pass(5_000);
    expect([world.node(3).stored("k"), world.node(5).quorum.hints.count]).toEqual([["v"], 0]);
  });

  it("are still delivered when an earlier hint is damaged", async () => {
    const world = await QuorumNodes.start();
    world.isolated = [3];
    for (const key of ["a", "b", "c"]) await world.node(1).put(key, `value of ${key}`);
    await turns();
    damage(world, 1, "value of b");
    world.isolated = [];
    for (let round = 0; round < 2; round += 1) await world.pass(500);
    expect(["a", "b", "c"].map((key) => world.node(3).stored(key)?.length)).toEqual([
      1,
      undefined,
      1,
    ]);
    expect(world.node(1).quorum.hints).toMatchObject({ count: 0, bytes: 0 });
  });

  it("are redirected when their replica is replaced, and are dropped with their keyspace", async () => {
    const world = await QuorumNodes.start();
    world.isolated = [3];
    await world.node(1).put("k", "v");
    await world.pass(500);
    const move = { add: 4, remove: 3 };
    world.change({ type: "begin-move", shard: 0, move });
    world.change({ type: "finish-move", shard: 0, move, replicas: [1, 2, 4] });
    await world.pass(500);
    const { hints } = world.node(1).quorum;
    expect([world.node(4).stored("k"), hints.count]).toEqual([["v"], 0]);
    world.isolated = [4];
    await world.node(1).put("k", "w");
    expect(await hints.flush()).toBe(false);
    world.change({ type: "drop-keyspace", name: "carts" });
    expect([await hints.flush(), hints.count]).toEqual([true, 0]);
  });
});

describe("version vector dots", () => {
  it("are not reused after a record is removed, so an old tombstone deletes nothing new", async () => {
    const world = await QuorumNodes.start();
    await world.node(1).put("k", "old");
    await world.node(1).delete("k", { w: 3 });
    await world.node(1).quorum.store.update(world.storeKey("k"), () => undefined);
    await world.node(1).put("k", "new", BLIND);
    expect(await world.node(2).values("k", { r: 3 })).toEqual(["new"]);
  });

  it("keep two interleaved writers at two siblings", async () => {
    const world = await QuorumNodes.start();
    const contexts: Uint8Array[] = [BLIND.context, BLIND.context];
    for (let at = 0; at < 100; at += 1) {
      const written = await world
        .node(1 + (at % 4))
        .put("k", `v${at}`, { context: contexts.shift() as Uint8Array, w: 3 });
      contexts.push(written.context);
    }
    expect(await world.node(1).values("k")).toEqual(["v98", "v99"]);
  });

  it("are not reused after a crash loses a write that peers acknowledged", async () => {
    const world = await QuorumNodes.start();
    await world.node(1).put("k", "a", { w: 3 });
    await world.node(1).quorum.close();
    await world.restart(1);
    world.node(1).disk.faults.add(SLOW_SYNC);
    await world.node(1).put("k", "b", BLIND);
    expect(world.clock.monotonicMs()).toBe(0);
    expect(world.node(2).record("k")?.context.size).toBe(1);
    await world.restart(1);
    expect(world.node(1).stored("k")).toEqual(["a"]);
    await world.node(1).put("k", "c", BLIND);
    expect(await world.node(2).values("k", { r: 3 })).toEqual(["a", "b", "c"]);
  });

  it("are not reused after a full disk, and other holders assign them meanwhile", async () => {
    const world = await QuorumNodes.start();
    const node = world.node(1);
    await node.put("k", "a", { w: 3 });
    node.disk.faults.add(NO_SPACE);
    await node.put("k", "b", BLIND);
    await turns();
    for (let at = 0; at < 5; at += 1) await node.put("other", "v");
    expect(world.node(2).record("other")?.context.size).toBe(1);
    node.disk.faults.clear();
    world.isolated = [1];
    await world.pass(5_000);
    await node.put("k", "c", { ...BLIND, w: 1 });
    world.isolated = [];
    expect(await node.values("k", { r: 3 })).toEqual(["a", "b", "c"]);
  });

  it("are not reused after a damaged store is salvaged", async () => {
    const world = await QuorumNodes.start();
    for (const value of ["first", "second"])
      await world.node(1).put("k", value, { ...BLIND, w: 3 });
    // A salvage cannot tell where a damaged batch ends, so it drops the next one too.
    await world.node(1).put("adjacent", "v", { w: 3 });
    world.isolated = [1];
    await world.node(1).put("only here", "v", { w: 1 });
    await world.node(1).quorum.close();
    damage(world, 1, "second");
    const { disk } = world.node(1);
    for (const path of disk.paths()) if (/manifest/i.test(path)) disk.flipBit(path, 30, 0);
    await world.restart(1);
    expect(world.node(1).stored("k")).toEqual(["first"]);
    await world.node(1).put("k", "third", { ...BLIND, w: 1 });
    world.isolated = [];
    await expect(world.node(2).get("k", { r: 3 })).rejects.toThrow(/refilled/);
    world.node(1).quorum.salvage.shards.clear();
    expect(await world.node(2).values("k", { r: 3 })).toEqual(["first", "second", "third"]);
    expect(await world.node(2).values("only here", { r: 3 })).toEqual(["v"]);
  });
});

it("a scan lists a key whose first version was lost when the store was salvaged", async () => {
  const world = await QuorumNodes.start();
  for (const value of ["first", "second", "third"]) await world.node(1).put("k", value, { w: 3 });
  await world.node(1).quorum.close();
  damage(world, 1, "first");
  const { disk } = world.node(1);
  for (const path of disk.paths()) if (/manifest/i.test(path)) disk.flipBit(path, 30, 0);
  await world.restart(1);
  const none = new Uint8Array(0);
  const range = {
    keyspace: world.keyspace.number,
    from: none,
    afterFrom: false,
    to: none,
    reverse: false,
  };
  expect(world.node(1).stored("k")).toEqual(["third"]);
  expect(world.node(1).quorum.store.userKeys(range, 10).map(text)).toEqual(["k"]);
});

it("a deleted and garbage-collected value that a salvage uncovers stays hidden, even after a restart", async () => {
  const world = await QuorumNodes.start();
  const node = world.node(1);
  await node.put("k", "deleted", { w: 3 });
  const path = node.disk.paths().findLast((name) => name.endsWith(".data"))!;
  const usedBytes = () => node.disk.contents(path).findLastIndex((byte) => byte > 0) + 1;
  await node.put("before", "v", { w: 3 });
  const from = usedBytes();
  await node.delete("k", { w: 3 });
  world.change({ type: "fence-quorum" });
  await node.quorum.store.update(world.storeKey("k"), () => undefined);
  const to = usedBytes();
  for (const key of ["adjacent", "after"]) await node.put(key, "v", { w: 3 });
  for (let at = from; at < to; at += 1) node.disk.flipBit(path, at, 0);
  for (let starts = 0; starts < 2; starts += 1) {
    await world.restart(1);
    const keys = world.node(1).quorum.store.keys(Buffer.of(), undefined, 9);
    expect(keys.map(text)).toContain(text(world.storeKey("k")));
    expect([world.node(1).stored("k"), world.node(1).stored("after")]).toEqual([undefined, ["v"]]);
  }
});

it("a node reports no quorum store statistics after a failed sync", async () => {
  const node = (await QuorumNodes.start()).node(1);
  node.disk.faults.add({ kind: "sync", fault: { type: "error", code: "EIO" } });
  await expect(node.put("k", "v", { w: 3 })).rejects.toMatchObject({ outcome: "unknown" });
  expect(node.quorum.store.stats()).toBeUndefined();
});

it("does not report a damaged record as absent while its other copy is unreachable", async () => {
  const world = await QuorumNodes.start({ maxHintBytes: 1 });
  world.isolated = [3];
  await world.node(1).put("k", "precious");
  world.isolated = [2];
  damage(world, 1, "precious");
  for (let minutes = 0; minutes < 2; minutes += 1) {
    await expect(world.node(1).get("k")).rejects.toThrow(/awaits repair/);
    await world.pass(61_000);
  }
  world.isolated = [];
  expect(await world.node(1).values("k")).toEqual(["precious"]);
});

it.each([
  ["put", 1],
  ["put", 2],
  ["delete", 1],
  ["delete", 2],
] as const)(
  "a key whose only copy is damaged fails until a %s through node %i",
  async (call, via) => {
    const world = await QuorumNodes.start({ maxHintBytes: 1 });
    const all = { r: 3, w: 3 };
    world.isolated = [2, 3];
    await world.node(1).put("k", "precious", { r: 1, w: 1 });
    await turns();
    world.isolated = [];
    damage(world, 1, "precious");
    await expect(world.node(via).get("k", all)).rejects.toThrow(/awaits repair/);
    await world.pass(61_000);
    await expect(world.node(via).get("k", all)).rejects.toThrow(/"k" .* write or delete it/);
    await (call === "put"
      ? world.node(via).put("k", "new", all)
      : world.node(via).delete("k", all));
    expect(await world.node(via).values("k", all)).toEqual(call === "put" ? ["new"] : []);
  },
);

it("a sole replica never reports a damaged key as absent, and deletes it at once", async () => {
  const world = await QuorumNodes.start();
  const node = world.node(1);
  const { current } = node.map;
  const shards = current.shards.map((shard) => ({ ...shard, replicas: [1] }));
  node.map.offer({ ...current, epoch: current.epoch + 1, shards });
  for (const waitMs of [61_000, 0]) {
    await node.put("k", "precious");
    damage(world, 1, "precious");
    await expect(node.get("k")).rejects.toMatchObject({ code: "CORRUPT" });
    await world.pass(waitMs);
    await expect(node.get("k")).rejects.toMatchObject({ code: "CORRUPT" });
    await node.delete("k");
    expect(await node.values("k")).toEqual([]);
  }
});

it("repairs a damaged record instead of reporting it as absent", async () => {
  const world = await QuorumNodes.start();
  await world.node(1).put("k", "precious", { w: 3 });
  damage(world, 1, "precious");
  expect(await world.node(1).values("k", { r: 1 })).toEqual(["precious"]);
  await turns();
  expect([world.node(1).stored("k"), world.node(1).quorum.stats.damagedRecords]).toEqual([
    ["precious"],
    1,
  ]);
});

it.each([1, 2, 4])(
  "keeps acknowledged writes when node %i loses power at each disk operation",
  async (victim) => {
    let crashes = 0;
    for (let step = 1; crashes === step - 1; step += 1) {
      const world = await QuorumNodes.start({ sloppy: true });
      await world.pass(0);
      const { disk } = world.node(victim);
      const last = disk.operationCount + step;
      disk.onOperation = ({ number }) => {
        if (number !== last) return;
        crashes += 1;
        disk.cutPower();
      };
      const acknowledged: string[] = [];
      for (const [at, isolated] of [[], [3], [2, 3, 5], []].entries()) {
        world.isolated = isolated;
        world
          .node(1)
          .put("k", `v${at}`, BLIND)
          .then(
            () => acknowledged.push(`v${at}`),
            () => undefined,
          );
        await world.pass(SCOPE.timeoutMs);
      }
      for (const node of [1, 2, 3, 4, 5]) await world.restart(node);
      await world.node(1).put("k", "last", BLIND);
      await world.pass(500);
      expect(acknowledged.length).toBeGreaterThanOrEqual(victim === 1 ? 1 : 3);
      expect(await world.node(3).values("k", { r: "all" })).toEqual(
        expect.arrayContaining([...acknowledged, "last"]),
      );
    }
    expect(crashes).toBeGreaterThan(4);
  },
);

it("a scan continues past more tombstones than one call examines, even if a replica has missed them", async () => {
  const world = await QuorumNodes.start({ maxHintBytes: 0 });
  const keys = Array.from({ length: 1100 }, (_, at) => `k${at}`);
  await Promise.all([...keys, "z"].map((key) => world.node(1).put(key, "v", { w: 3 })));
  world.isolated = [3];
  await Promise.all(keys.map((key) => world.node(1).delete(key)));
  world.isolated = [1];
  const range = {
    keyspace: 2,
    from: BLIND.context,
    afterFrom: false,
    to: BLIND.context,
    reverse: false,
  };
  const page = { maxKeys: 400, maxBytes: 1e6, keysOnly: true };
  const { entries, isMore } = await world
    .node(3)
    .calls.list(world.keyspace, { range, page }, SCOPE);
  expect([entries.map(({ key }) => text(key)), isMore]).toEqual([["z"], false]);
});

it("reads many large values at once", async () => {
  const world = await QuorumNodes.start();
  const values = ["a", "b", "c", "d", "e"].map((letter) => letter.repeat(600_000));
  await Promise.all(values.map((value, at) => world.node(4).put(`k${at}`, value)));
  expect((await Promise.all(values.map((_, at) => world.node(4).values(`k${at}`)))).flat()).toEqual(
    values,
  );
});

it("under load, writes to the slowest replica are deferred and batched, until another replica freezes", async () => {
  const world = await QuorumNodes.start();
  const burst = (value: string) =>
    Promise.all(Array.from({ length: 16 }, (_, at) => world.node(1).put(`k${at}`, value, BLIND)));
  await burst("a");
  await turns();
  const before = world.callCount;
  for (const value of ["b", "c", "d"]) await burst(value);
  await world.pass(20);
  expect([world.callCount - before, world.node(3).stored("k0")]).toEqual([
    3 + 1,
    ["a", "b", "c", "d"],
  ]);
  world.frozen = [2];
  await Promise.all([burst("e"), world.pass(20)]);
  await burst("f");
  expect(world.node(3).stored("k0")).toHaveLength(6);
});

it("a replica acknowledges no write while it cannot persist a new fencing epoch", async () => {
  const node = (await QuorumNodes.start()).node(1);
  const { epochs } = node.quorum;
  node.saveError = Object.assign(new Error("no space"), { code: "ENOSPC" });
  await expect(epochs.adopt(epochs.current, SCOPE)).rejects.toMatchObject({ code: "DISK_FULL" });
  await expect(node.put("k", "v", { w: 3 })).rejects.toMatchObject({ code: "DISK_FULL" });
  node.saveError = undefined;
  await node.put("k", "w", { w: 3 });
  expect(node.stored("k")).toEqual(["w"]);
});

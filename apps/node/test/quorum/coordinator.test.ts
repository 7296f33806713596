import { createHmac } from "node:crypto";
import { describe, expect, it } from "vitest";
import { createQuorumKeyspace } from "../../src/cluster/admin/quorum-keyspaces.js";
import { LINEARIZABLE } from "../../src/routing/replication.js";
import { QuorumNodes, SCOPE, text, turns } from "../support/quorum-nodes.js";

const NOTHING = new Uint8Array(0);
const ALL_KEYS = { prefix: NOTHING, start: NOTHING, end: NOTHING, cursor: NOTHING };
const refused = (code: string) => ({ code, outcome: "not-applied" });

async function scan(world: QuorumNodes, node: number, request: object = {}): Promise<string[]> {
  const defaults = {
    ...ALL_KEYS,
    keyspace: 2,
    reverse: false,
    limit: 0,
    keysOnly: true,
    pageSize: 2,
  };
  const keys = [];
  for await (const page of world
    .node(node)
    .plain.scan({ ...defaults, ...request }, LINEARIZABLE, SCOPE)) {
    keys.push(...page.entries.map(({ key }) => text(key)));
  }
  return keys;
}

describe("quorum reads and writes", () => {
  it("use no disk and no network until a quorum keyspace exists", async () => {
    const world = new QuorumNodes();
    world.change({ type: "begin-move", shard: 0, move: { add: 4, remove: 1 } });
    await world.pass(60_000);
    expect(world.node(1).map.current).not.toHaveProperty("quorumFence");
    expect([await world.node(1).disk.list("/"), world.callCount]).toEqual([[], 0]);
  });

  it("succeed through any node without waiting for a frozen replica", async () => {
    const world = await QuorumNodes.start();
    world.frozen = [1];
    for (const node of [2, 3, 4]) {
      await world.node(node).put("k", `v${node}`);
      expect(await world.node(4).values("k")).toEqual([`v${node}`]);
    }
    expect(await scan(world, 4)).toEqual(["k"]);
    const all = world
      .node(2)
      .put("k", "late", { w: "all" })
      .catch((error: unknown) => error);
    await world.pass(SCOPE.timeoutMs);
    expect(await all).toMatchObject({ code: "TIMED_OUT", outcome: "unknown" });
  });

  it("send concurrent writes in one call per peer", async () => {
    const world = await QuorumNodes.start();
    await Promise.all(
      Array.from({ length: 100 }, (_, at) =>
        world.node(1).put(`k${at}`, "v", { context: NOTHING }),
      ),
    );
    expect(world.callCount).toBe(2);
  });

  it("keep the writes of both sides of a partition, and repair on read", async () => {
    const world = await QuorumNodes.start();
    world.isolated = [1];
    await expect(world.node(1).put("k", "no")).rejects.toMatchObject({
      ...refused("QUORUM_UNAVAILABLE"),
      metadata: { required: "2", available: "1" },
    });
    expect(world.node(1).stored("k")).toBeUndefined();
    await world.node(1).put("k", "left", { w: 1 });
    await world.node(2).put("k", "right");
    world.isolated = [];
    const { context } = await world.node(4).get("k", { r: "all" });
    await turns();
    for (const node of [1, 2, 3]) expect(world.node(node).stored("k")).toEqual(["left", "right"]);
    await world.node(3).put("k", "both", { context });
    expect(await world.node(1).values("k")).toEqual(["both"]);
  });

  it("delete a value that the coordinator has missed, and keep a concurrent one", async () => {
    const world = await QuorumNodes.start();
    world.isolated = [1];
    const { context } = await world.node(2).put("k", "old");
    world.isolated = [];
    expect((await world.node(1).delete("k")).existed).toBe(true);
    expect((await world.node(3).delete("k")).existed).toBe(false);
    await world.node(2).put("k", "new");
    await world.node(1).delete("k", { context });
    expect(await world.node(3).values("k")).toEqual(["new"]);
    await world.node(1).delete("never", { w: "all" });
    expect([1, 2].map((node) => world.node(node).record("never"))).toEqual([undefined, undefined]);
  });

  it("need a quorum of both the old and the new replicas during a move, which a node learns of from peers", async () => {
    const world = await QuorumNodes.start();
    world.change({ type: "begin-move", shard: 0, move: { add: 4, remove: 1 } }, [2]);
    world.isolated = [3];
    await world.node(1).put("k", "v", { context: NOTHING });
    expect(world.node(4).stored("k")).toEqual(["v"]);
    expect(world.node(4).savedMap.shards[0]?.move).toEqual({ add: 4, remove: 1 });
    world.isolated = [3, 4];
    await expect(world.node(1).put("k", "no")).rejects.toMatchObject(refused("QUORUM_UNAVAILABLE"));
    world.isolated = [1];
    await world.node(1).put("k", "alone", { w: 1 });
    expect(await world.node(1).values("k", { r: 1 })).toEqual(["alone"]);
  });

  it("succeed across a fencing epoch change, while replicas refuse records from the earlier epoch", async () => {
    const world = await QuorumNodes.start();
    const { epochs, peers } = world.node(1).quorum;
    const epoch = epochs.current;
    for (const node of [1, 4]) {
      world.change({ type: "fence-quorum" }, [2, 3]);
      await world.node(node).put("k", `v${node}`, { context: NOTHING });
    }
    world.change({ type: "fence-quorum" }, [2, 3]);
    expect(await world.node(1).values("k")).toEqual(["v1", "v4"]);
    const record = await peers.read(2, epochs.current, world.storeKey("k"));
    await expect(peers.replicate(2, epoch, world.storeKey("other"), record)).rejects.toThrow(
      "map changed",
    );
    expect(world.node(2).record("other")).toBeUndefined();
  });

  it("list keys in order across stale replicas, without deleted or expired ones", async () => {
    const world = await QuorumNodes.start({ maxHintBytes: 0 });
    for (const [at, key] of ["a", "b1", "b2", "b3", "c", "d", "e", "f"].entries()) {
      world.isolated = [1 + (at % 2)];
      await world.node(3).put(key, "v", { ttlMs: key === "e" ? 10 : 0 });
    }
    await world.node(3).delete("c");
    await world.pass(10);
    world.isolated = [3];
    expect(await scan(world, 2)).toEqual(["a", "b1", "b2", "b3", "d", "f"]);
    const prefix = Buffer.from("b");
    expect(await scan(world, 4, { prefix, reverse: true, limit: 2 })).toEqual(["b3", "b2"]);
    const call = { keyspace: world.keyspace, writeId: undefined, limits: SCOPE };
    expect((await world.node(1).plain.deleteRange({ ...ALL_KEYS, prefix }, call)).deleted).toBe(3);
    expect(await scan(world, 2)).toEqual(["a", "d", "f"]);
  });
});

describe("bad input", () => {
  it("refuses forged, truncated and foreign contexts", async () => {
    const world = await QuorumNodes.start();
    const node = world.node(1);
    const dropped = (await node.put("k", "v")).context;
    world.change({ type: "drop-keyspace", name: "carts" });
    world.createKeyspace();
    const foreign = await QuorumNodes.start({ secret: "4567" });
    await expect(foreign.node(1).put("k", "no", { context: dropped })).rejects.toMatchObject(
      refused("CONTEXT_INVALID"),
    );
    const good = (await node.put("k", "v")).context;
    const bad = [dropped, (await node.get("other")).context, Buffer.concat([good, good])];
    for (let at = 0; at < good.length; at += 1) {
      bad.push(
        good.map((byte, index) => (index === at ? byte ^ 1 : byte)),
        good.subarray(0, Math.max(1, at)),
      );
    }
    for (const context of bad)
      await expect(node.delete("k", { context })).rejects.toMatchObject(refused("CONTEXT_INVALID"));
    expect(await node.values("k")).toEqual(["v"]);
    const signed = Buffer.concat([
      Uint8Array.of(11, 0, 0, 0),
      world.storeKey("k"),
      good.subarray(0, -16),
    ]);
    expect(good.subarray(-16)).toEqual(
      createHmac("sha256", Buffer.from("0123", "hex")).update(signed).digest().subarray(0, 16),
    );
  });

  it("refuses R and W outside 1 to N", async () => {
    const node = (await QuorumNodes.start()).node(1);
    for (const levels of [{ r: 4 }, { w: 4 }, { w: 0 }, { r: 1.5 }]) {
      await expect(node.put("k", "v", levels)).rejects.toMatchObject(refused("FIELD_INVALID"));
    }
  });

  it("limits the siblings that clients add, but not replication or resolution", async () => {
    const world = await QuorumNodes.start({ maxSiblings: 2, maxResponseBytes: 100, w: 1 });
    const blind = { context: NOTHING };
    world.isolated = [1];
    for (const value of ["a", "b"])
      for (const node of [1, 2]) await world.node(node).put("k", value + node, blind);
    await expect(world.node(1).put("k", "c", blind)).rejects.toMatchObject(
      refused("TOO_MANY_SIBLINGS"),
    );
    world.isolated = [];
    const { siblings, context } = await world.node(1).get("k", { r: 3 });
    expect(siblings).toHaveLength(4);
    expect((await world.node(1).put("k", "x".repeat(100), { context })).siblings).toHaveLength(1);
    await expect(world.node(1).put("k", "y", blind)).rejects.toMatchObject({
      metadata: { unit: "bytes" },
    });
  });

  it("does not count expired siblings toward the limit, but bounds them", async () => {
    const world = await QuorumNodes.start({ maxSiblings: 1 });
    const put = () => world.node(1).put("k", "v", { context: NOTHING, ttlMs: 10 });
    for (let at = 0; at < 16; at += 1) {
      await put();
      await expect(put()).rejects.toMatchObject({ metadata: { limit: "1", actual: "2" } });
      await world.pass(10);
    }
    await expect(put()).rejects.toMatchObject({ metadata: { limit: "16" } });
  });

  it.each(["r", "w"])("refuses a keyspace whose %s exceeds the present replicas", async (field) => {
    const map = { current: { replicationFactor: 3, shards: [{ replicas: [1] }] } };
    await expect(
      createQuorumKeyspace({ map } as never, { name: "k", defaultTtlMs: 0, [field]: 2 }),
    ).rejects.toThrow("needs 2 replicas, and this cluster has 1");
  });

  it("advises a forced leave for a node id in use only with quorum keyspaces", () => {
    const world = new QuorumNodes();
    const facts = { grpcAddr: "a", raftAddr: "b", zone: "", weight: 1, joinToken: "new" };
    const join = () => world.change({ type: "add-node", id: "n1", ...facts });
    expect(join).toThrow("(titan leave n1, or wait for --replace-after)");
    world.createKeyspace();
    expect(join).toThrow("titan leave n1 --force");
  });

  it("shows a retried write once, but keeps another value with the same id", async () => {
    const world = await QuorumNodes.start({ w: 1, r: 3 });
    const retry = { context: NOTHING, writeId: Buffer.from("id") };
    world.isolated = [1];
    for (const node of [1, 1, 2]) await world.node(node).put("k", "v", retry);
    expect(world.node(1).stored("k")).toEqual(["v"]);
    await world.node(1).put("k", "w", retry);
    world.isolated = [];
    expect(await world.node(3).values("k")).toEqual(["v", "w"]);
  });

  it("loses nothing to a clock that is hours ahead", async () => {
    const world = await QuorumNodes.start();
    Object.assign(world.node(1).time, { aheadMs: 5 * 3_600_000, isGuess: true });
    await world.node(1).put("k", "first");
    await world.node(2).put("k", "second", { ttlMs: 60_000 });
    await expect(world.node(1).get("k")).rejects.toMatchObject(refused("QUORUM_UNAVAILABLE"));
    expect(await world.node(2).values("k", { r: 3 })).toEqual(["second"]);
    await expect(world.node(1).put("k", "no", { ttlMs: 1 })).rejects.toMatchObject(
      refused("QUORUM_UNAVAILABLE"),
    );
  });
});

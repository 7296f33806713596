import { createHmac } from "node:crypto";
import { TokenRanges, toToken } from "@titan/ring";
import { describe, expect, it } from "vitest";
import { HashTree } from "../../src/quorum/repair/hash-tree.js";
import { HASH_MODULUS } from "../../src/quorum/repair/tree-entry.js";
import { Contexts } from "../../src/quorum/replication/contexts.js";
import { Placement } from "../../src/quorum/replication/placement.js";
import { recordKey } from "../../src/quorum/replication/store-keys.js";
import { QuorumNodes } from "../support/quorum-nodes.js";

describe("the write path of quorum keyspaces", () => {
  it("gives each record of a call its own result", async () => {
    const world = await QuorumNodes.start();
    await world.node(1).put("k", "v");
    const record = world.node(1).record("k");
    if (record === undefined) throw new Error("the put left no record");
    const { peers, epochs } = world.node(1).quorum;
    await world.pass(100);
    const callsBefore = world.callCount;
    const keys = [world.storeKey("a"), recordKey(99, Buffer.from("b")), world.storeKey("c")];
    const results = await Promise.allSettled(
      keys.map((key) => peers.replicate(2, epochs.current, key, record)),
    );
    expect(world.callCount - callsBefore).toBe(1);
    expect(results).toMatchObject([
      { status: "fulfilled" },
      { status: "rejected", reason: { code: "KEYSPACE_UNKNOWN" } },
      { status: "fulfilled" },
    ]);
    await world.restart(2);
    expect([world.node(2).stored("a"), world.node(2).stored("c")]).toEqual([["v"], ["v"]]);
  });

  it("places a record by its token, also at the borders of shards", () => {
    const map = new QuorumNodes().node(1).map.current;
    const starts = [0n, 5n, 2n ** 31n, 2n ** 32n, 2n ** 63n + 2n ** 31n + 7n, 2n ** 64n - 1n];
    const shards = starts.flatMap((start, shard) =>
      map.shards.map((one) => ({ ...one, shard, start: start.toString(16).padStart(16, "0") })),
    );
    const placement = new Placement({ current: { ...map, shards } });
    const ranges = new TokenRanges(starts.map((start) => toToken(start)));
    for (const near of starts.flatMap((start) => [start - 1n, start, start + 1n])) {
      const token = toToken(BigInt.asUintN(64, near));
      const storeKey = Buffer.alloc(11);
      storeKey.writeBigUInt64BE(token);
      expect(placement.of(storeKey).shard).toBe(ranges.rangeOfToken(token));
    }
    for (const key of ["a", "b", "c", "{a}b"].map((text) => Buffer.from(text)))
      expect(placement.of(recordKey(2, key)).shard).toBe(placement.table.shardOf(key));
  });

  it("signs contexts of any length with HMAC-SHA-256", () => {
    const contexts = new Contexts("0123");
    const sizes = [
      [9, 1],
      [430, 1],
      [431, 1],
      [440, 1],
      [2000, 1],
      [9, 90],
      [9, 1],
    ] as const;
    for (const [keyBytes, actors] of sizes) {
      const storeKey = Buffer.alloc(keyBytes, keyBytes + actors);
      const vector = new Map(Array.from({ length: actors }, (_, at) => [`1.actor${at}`, at + 1]));
      const context = contexts.seal(storeKey, vector);
      const length = Buffer.alloc(4);
      length.writeUInt32LE(keyBytes);
      const hmac = createHmac("sha256", Buffer.from("0123", "hex"));
      hmac.update(length).update(storeKey).update(context.subarray(0, -16));
      expect(context.subarray(-16)).toEqual(hmac.digest().subarray(0, 16));
      expect(contexts.open(storeKey, context)).toEqual(vector);
      expect(() => contexts.open(storeKey, context.subarray(0, -1))).toThrow("damaged");
    }
  });

  it("sums hashes modulo 2^52 in each branch of a key", () => {
    const tree = new HashTree();
    const entry = (hash: number) => ({ hash, isTombstone: false, expiresAtMs: Infinity });
    const hashes = () => ["", "0", "00", "00af", "00a9", "f"].map((one) => tree.get(one).hash);
    tree.update("00af11", undefined, entry(HASH_MODULUS - 1));
    tree.update("00a911", undefined, entry(3));
    expect(hashes()).toEqual([2, 2, 2, HASH_MODULUS - 1, 3, 0]);
    tree.update("00af11", entry(HASH_MODULUS - 1), entry(0));
    tree.update("00a911", entry(3), undefined);
    expect(hashes()).toEqual([0, 0, 0, 0, 0, 0]);
    expect(tree.get("00a").records).toBe(1);
  });
});

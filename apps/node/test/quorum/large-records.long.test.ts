import { EMPTY, write } from "@titan/versions";
import { expect, it, vi } from "vitest";
import { NO_BYTES, type QuorumRecord } from "../../src/quorum/replication/record-codec.js";
import { QuorumNodes, SCOPE } from "../support/quorum-nodes.js";

vi.setConfig({ testTimeout: 60_000 });

function recordOf(actors: readonly string[]): QuorumRecord {
  const value = {
    value: new Uint8Array(16 * 2 ** 20),
    writeId: NO_BYTES,
    writtenAtMs: 1,
    expiresAtMs: undefined,
  };
  return actors.reduce<QuorumRecord>(
    (all, actor) => write(all, EMPTY.context, actor, value),
    EMPTY,
  );
}

it("limits the old values in a batch, and still completes a bulk delete", async () => {
  const world = await QuorumNodes.start({ r: 1, w: 1 });
  world.isolated = [1];
  const node = world.node(1);
  const { store } = node.quorum;
  const keys = ["a", "b", "c", "d", "e"];
  for (const key of keys) await store.update(world.storeKey(key), () => recordOf(["x"]));
  const remaining: number[] = [];
  store.onChange(() => void remaining.push(node.record("e")?.siblings.length ?? 0));
  await node.plain.batch(
    keys.map((key) => ({ type: "delete", key: Buffer.from(key) })),
    true,
    { keyspace: world.keyspace, writeId: undefined, limits: SCOPE },
  );
  expect(remaining).toEqual([1, 1, 1, 1, 0]);
});

it("delivers a hint that is larger than a peer call", async () => {
  const world = await QuorumNodes.start({ maxHintBytes: 2 ** 28 });
  const { store, parts, hints } = world.node(4).quorum;
  await store.open();
  await parts.local.hint(1, world.storeKey("k"), recordOf(["a", "b", "c", "d"]));
  expect(await hints.flush()).toBe(true);
  expect(world.node(1).record("k")?.siblings).toHaveLength(4);
});

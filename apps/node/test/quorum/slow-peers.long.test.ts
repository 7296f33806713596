import { describe, expect, it } from "vitest";
import type { PeerHandler } from "../../src/peer/peer-calls.js";
import { QuorumNodes, SCOPE, turns } from "../support/quorum-nodes.js";

describe("a coordinator", () => {
  it("deletes a batch of keys whose values together exceed the queue for a peer", async () => {
    const world = await QuorumNodes.start({ maxHintBytes: 0 });
    const node = world.node(1);
    world.isolated = [1];
    const keys = Array.from({ length: 36 }, (_, at) => `k${at}`);
    for (const key of keys) await node.put(key, "x".repeat(1024 * 1024), { w: 1 });
    world.isolated = [3];
    const { handlers } = world.node(2);
    const read = handlers.get("quorumRead") as PeerHandler;
    handlers.set("quorumRead", (...call) => turns(2).then(() => read(...call)));
    const deletes = keys.map((key) => ({ type: "delete", key: Buffer.from(key) }) as const);
    const call = { keyspace: world.keyspace, writeId: undefined, limits: SCOPE };
    await node.plain.batch(deletes, true, call);
    expect(keys.map((key) => world.node(2).stored(key)?.length)).toEqual(keys.map(() => 0));
  });

  it("keeps no hint for a replica that was replaced while a write to it was in flight", async () => {
    const world = await QuorumNodes.start();
    let disconnect = (): void => undefined;
    const lost = new Promise<never>((_, reject) => {
      disconnect = () => reject(new Error("connection lost"));
    });
    world.node(3).handlers.set("quorumStore", () => lost);
    await world.node(1).put("k", "v");
    world.isolated = [3];
    const move = { add: 4, remove: 3 };
    world.change({ type: "begin-move", shard: 0, move });
    world.change({ type: "finish-move", shard: 0, move, replicas: [1, 2, 4] });
    await world.pass(500);
    disconnect();
    await world.pass(500);
    await world.pass(500);
    expect(world.node(1).quorum.hints.count).toBe(0);
  });
});

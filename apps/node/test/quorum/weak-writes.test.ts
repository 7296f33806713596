/** Writes with W = 1 while a shard's replicas change. */

import { describe, expect, it } from "vitest";
import type { UnaryCall } from "../../src/calls/rpc/call-definition.js";
import type { UnaryContext } from "../../src/calls/rpc/calls.js";
import { KvCalls } from "../../src/calls/rpc/kv-calls.js";
import type { CallPath } from "../../src/frontends/node-extension.js";
import { Gateway } from "../../src/wiring/compat/gateway.js";
import { keyOf, PASS_MS, Rig, VALUE } from "../repair/rig.js";
import { QuorumNodes, SCOPE } from "../support/quorum-nodes.js";

const MOVE = { type: "begin-move", shard: 0, move: { add: 4, remove: 3 } } as const;

describe("a write that only the departing replica has", () => {
  it.each([
    ["a move", { add: 4, remove: 3 }, [1, 2, 4], ["old", "old", "-", "old"]],
    ["a lower factor", { add: undefined, remove: 3 }, [1, 2], ["old", "old", "-", "-"]],
  ])("stays there after %s until the new replicas have it", async (_, move, replicas, after) => {
    const rig = new Rig();
    const key = keyOf("k");
    rig.change({ ...MOVE, move });
    expect((await rig.transfers()).copies.get(0)).toBeUndefined();
    await rig.store([3], [key], VALUE);
    rig.change({ type: "finish-move", shard: 0, move, replicas });
    rig.node(3).map.offer(rig.map);

    rig.away.add(3);
    await rig.run(3 * PASS_MS);
    expect(rig.values(key)).toEqual(["-", "-", "old", "-"]);
    rig.away.delete(3);
    await rig.run(PASS_MS);
    expect(rig.values(key)).toEqual(after);
  });
});

describe("a compatibility mode with R = 3 and W = 1", () => {
  function putAt(world: QuorumNodes, number: number, value: string) {
    const { map, quorum, calls } = world.node(number);
    const router = { keyspace: () => world.keyspace, quorum: calls };
    const path = {
      calls: {
        unary: (work: UnaryCall<unknown, unknown>) => (request: unknown) =>
          work.serve(request, SCOPE),
      },
      kvCalls: new KvCalls(() => ({ router }) as never),
      cluster: () => ({ map, quorum, router }),
      settings: { replicationFactor: 3 },
      ports: { clock: world.clock },
    };
    const gateway = new Gateway(path as unknown as CallPath, "carts", { r: 3, w: 1 });
    return gateway.put({ key: "k", value: Buffer.from(value) }, {} as UnaryContext);
  }

  it("replaces a value on a lone replica", async () => {
    const world = await QuorumNodes.start();
    await world.node(3).put("k", "old", { w: "all" });
    world.isolated = [3];
    await putAt(world, 3, "new");
    expect(world.node(3).stored("k")).toEqual(["new"]);
  });

  it("refuses a write that would reach only the departing replica", async () => {
    const world = await QuorumNodes.start();
    world.change(MOVE);
    world.isolated = [3];
    await expect(putAt(world, 3, "v")).rejects.toMatchObject({
      code: "QUORUM_UNAVAILABLE",
      outcome: "not-applied",
    });
  });

  it("lets a read of the new replicas find a write from during the move", async () => {
    const world = await QuorumNodes.start();
    world.change(MOVE);
    world.isolated = [3, 4];
    await putAt(world, 3, "v");
    expect(world.node(4).stored("k")).toEqual(["v"]);
    world.change({ type: "finish-move", shard: 0, move: MOVE.move, replicas: [1, 2, 4] });
    world.isolated = [3];
    expect(await world.node(1).values("k", { r: 3 })).toEqual(["v"]);
  });
});

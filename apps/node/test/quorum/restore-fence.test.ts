import { expect, test } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import { restoreSiblings } from "../../src/recovery/backup/quorum-entries.js";
import { admission, fenceQuorumWrites } from "../../src/recovery/backup/quorum-fence.js";
import type { Router } from "../../src/routing/router.js";
import { QuorumNodes, SCOPE } from "../support/quorum-nodes.js";

/** Restores `k` through a node. `check` stands for the check of the step. */
function restore(
  world: QuorumNodes,
  through: number,
  check: () => Promise<void>,
  r: "quorum" | "all" = "quorum",
) {
  const { map, calls, time } = world.node(through);
  const router = { quorum: calls } as unknown as Router;
  const parts = { router, map, clock: world.clock, clusterClock: time as never };
  const siblings = [{ value: Buffer.from("restored"), writtenAtMs: 1 }];
  const versions = { count: 1, siblings };
  const entry = { key: Buffer.from("k"), value: new Uint8Array(0), revision: 0, versions };
  return restoreSiblings(parts, world.keyspace, [entry], SCOPE, {
    onlyAbsent: false,
    r,
    admit: admission(map, check),
  });
}

test.each([
  ["a holder", 1, [1, 2, 3, 4]],
  ["a holder that missed the fence", 1, [2, 3]],
  ["another node that missed the fence", 4, [1, 2, 3]],
])(
  "a restore write that %s had accepted is not applied after another restore takes over",
  async (_name, node, informed) => {
    const world = await QuorumNodes.start();
    let isSuperseded = false;
    const stalled = restore(world, node, async () => {
      if (isSuperseded) throw new KvError({ code: "CLUSTER_STATE", message: "superseded" });
      isSuperseded = true;
      world.change({ type: "fence-quorum" }, informed);
      world.isolated = [node];
      await world.node(2).put("k", "later");
      world.isolated = [];
    });
    await expect(stalled).rejects.toThrow("superseded");
    expect(await world.node(2).values("k", { r: "all" })).toEqual(["later"]);
  },
);

test.each([1, 4])(
  "an unrelated fencing epoch change makes node %i revalidate a restore write, which then succeeds",
  async (node) => {
    const world = await QuorumNodes.start();
    let checks = 0;
    await restore(world, node, async () => {
      checks += 1;
      if (checks === 1) world.change({ type: "fence-quorum" });
    });
    expect([checks, await world.node(2).values("k")]).toEqual([2, ["restored"]]);
  },
);

test("a restore in replace mode also replaces a value that only one replica has", async () => {
  const world = await QuorumNodes.start({ r: 1, w: 1 });
  world.isolated = [3];
  await world.node(3).put("k", "wrong");
  world.isolated = [];
  await restore(world, 1, async () => {}, "all");
  expect(await world.node(2).values("k", { r: "all" })).toEqual(["restored"]);
});

test("a restore takes over only once a majority of each shard has the new fencing epoch", async () => {
  const world = await QuorumNodes.start();
  const fence = (failing: readonly number[]) => {
    const adopt = async (node: number): Promise<void> => {
      if (failing.includes(node)) throw new Error("the disk has failed");
    };
    const meta = { refresh: async () => {}, change: async () => ({ epoch: 9 }) };
    const { map } = world.node(1);
    const calls = { isReachable: () => true };
    const parts = { self: 1, map, meta, calls, clock: world.clock, repair: { adopt } };
    return fenceQuorumWrites(parts as never, SCOPE);
  };
  await expect(fence([4, 5])).resolves.toBeUndefined();
  await expect(fence([3, 4, 5])).resolves.toBe("n3");
  await expect(fence([2, 3])).rejects.toMatchObject({ code: "QUORUM_UNAVAILABLE" });
});

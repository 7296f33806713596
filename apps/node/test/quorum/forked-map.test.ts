import { ReadPinRequest } from "@titan/proto";
import { expect, test } from "vitest";
import { readQuorumPage } from "../../src/recovery/backup/quorum-entries.js";
import { QuorumNodes, SCOPE } from "../support/quorum-nodes.js";

const REFUSED = { code: "QUORUM_UNAVAILABLE", message: expect.stringContaining("forked") };

/** Node 3 has forked, and has the only copy of the key `own`. */
async function forkedWorld(): Promise<QuorumNodes> {
  const world = await QuorumNodes.start({ maxHintBytes: 0 });
  world.isolated = [3];
  await world.node(3).put("own", "v", { r: 1, w: 1 });
  world.node(3).map.isForked = true;
  world.isolated = [];
  return world;
}

test("a node whose cluster map has diverged takes no part in its peers' quorums", async () => {
  const world = await forkedWorld();
  for (const node of [1, 4]) await world.node(node).put("k", "v");
  await world.pass(500);
  expect(await world.node(2).values("k")).toEqual(["v"]);
  expect(world.node(3).stored("k")).toBeUndefined();
  await expect(world.node(1).get("own", { r: "all" })).rejects.toMatchObject(REFUSED);

  const { keyspace } = world;
  const range = {
    keyspace: keyspace.number,
    from: Buffer.of(),
    afterFrom: false,
    to: Buffer.of(),
    reverse: false,
  };
  const page = { maxKeys: 10, maxBytes: 1024, keysOnly: false };
  const listing = world.node(1).calls.list(keyspace, { range, page, r: "all" }, SCOPE);
  await expect(listing).rejects.toMatchObject(REFUSED);
});

test("a node whose cluster map has diverged does not deliver its hints", async () => {
  const world = await QuorumNodes.start();
  world.isolated = [3];
  await world.node(3).put("own", "v", { r: 1, w: 1 });
  await world.pass(500);
  expect(world.node(3).quorum.hints.count).toBeGreaterThan(0);
  world.node(3).map.isForked = true;
  world.isolated = [];
  for (let round = 0; round < 4; round += 1) await world.pass(5_000);
  expect(world.node(1).stored("own")).toBeUndefined();
});

async function backUp(world: QuorumNodes, at: number, stale: boolean) {
  const { map, calls, quorum } = world.node(at);
  const deps = {
    view: {
      map: map.current,
      peers: quorum.parts.calls,
      nodeNumber: at,
      isMapForked: () => map.isForked,
    },
    router: { quorum: calls },
    clock: world.clock,
  };
  const request = ReadPinRequest.fromPartial({
    keyspaceId: world.keyspace.number,
    pin: { shard: 0, shardCount: 1 },
    quorum: { stale },
  });
  const { entries, unreadReplicas } = await readQuorumPage(deps, request, SCOPE);
  return { keys: entries.map(({ key }) => Buffer.from(key).toString()), unreadReplicas };
}

test.each([0, 5])(
  "a stale backup reads only one of two diverged histories, whose map epochs are %i apart",
  async (ahead) => {
    const world = await forkedWorld();
    await world.node(1).put("k", "v");
    const { current } = world.node(1).map;
    const epoch = current.epoch + ahead;
    for (const node of [1, 2, 4])
      world.node(node).map.offer({ ...current, epoch, quorumFence: epoch });
    expect(await backUp(world, 3, true)).toEqual({ keys: ["own"], unreadReplicas: 2 });
    expect(await backUp(world, 1, true)).toEqual({ keys: ["k"], unreadReplicas: 1 });
  },
);

test("an ordinary backup leaves out a forked node, and needs a majority without it", async () => {
  const world = await forkedWorld();
  await world.node(1).put("k", "v");
  expect(await backUp(world, 1, false)).toEqual({ keys: ["k"], unreadReplicas: 1 });
  world.isolated = [2];
  await expect(backUp(world, 1, false)).rejects.toMatchObject(REFUSED);
});

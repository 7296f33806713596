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

test("a node with a forked map takes no part in its peers' quorums", async () => {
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

test("a node with a forked map keeps its hints to itself", async () => {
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

test.each([1, 3])(
  "a backup whose pin is on node %i reads the forked node's records",
  async (at) => {
    const world = await forkedWorld();
    const { map, calls, quorum } = world.node(at);
    const deps = {
      view: { map: map.current, peers: quorum.parts.calls },
      router: { quorum: calls },
      clock: world.clock,
      localPins: { shardCountOf: () => 1 },
    };
    const request = ReadPinRequest.fromPartial({
      keyspaceId: world.keyspace.number,
      pin: { shard: 0 },
      quorum: { stale: true },
    });
    const { entries } = await readQuorumPage(deps, request, SCOPE);
    expect(entries.map(({ key }) => Buffer.from(key).toString())).toEqual(["own"]);
  },
);

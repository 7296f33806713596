import { expect, test, vi } from "vitest";
import { planNext } from "../../src/cluster/balancer/plan.js";
import type { ClusterMap } from "../../src/model/map/cluster-map.js";
import { genesisMap } from "../../src/model/map/genesis.js";
import { copyMovingShards } from "../../src/quorum/repair/handover.js";

const NODES = [1, 2, 3, 4, 5];

function loweredMap(): ClusterMap {
  const founders = NODES.map(String).map((id) => {
    return { id, joinToken: id, zone: "", weight: 1, grpcAddr: `${id}:1`, raftAddr: `${id}:2` };
  });
  const map = genesisMap("c", { shards: 1, replicationFactor: 5, virtualNodes: 4 }, founders);
  return { ...map, replicationFactor: 3 };
}

/** The node whose replica the balancer removes first. */
function firstRemoval(down?: number): number | undefined {
  const group = { leader: 1, voters: NODES, votersOutgoing: [], learners: [], lag: new Map() };
  const facts = {
    map: loweredMap(),
    shards: new Map([[0, group]]),
    reachable: new Set(NODES.filter((node) => node !== down)),
    silentMs: new Map(),
    commonLevel: undefined,
    settling: new Set<number>(),
  };
  const plan = planNext(facts, { caughtUpLag: 10, replaceAfterMs: Infinity });
  return plan.type === "step" && plan.step.type === "begin-move" ? plan.step.remove : undefined;
}

test("lowering the replication factor removes no healthy replica while another replica is down", () => {
  expect(NODES).toContain(firstRemoval());
  const removals = NODES.map((down) => ({ down, removed: firstRemoval(down) }));
  expect(removals.filter(({ removed }) => removed === undefined)).toHaveLength(3);
  expect(removals.filter(({ down, removed }) => removed === down)).toHaveLength(2);
});

test.each([
  { self: 4, reachable: [1], isEnough: false },
  { self: 4, reachable: [1, 2], isEnough: true },
  { self: 1, reachable: [4], isEnough: false },
  { self: 1, reachable: [2], isEnough: true },
])(
  "removing a replica requires copying its quorum data to a majority of the remaining replicas: %o",
  async (given) => {
    const map = loweredMap();
    const move = { add: undefined, remove: 4 };
    const shards = map.shards.map((shard) => ({ ...shard, replicas: [1, 2, 3, 4], move }));
    const scan = vi.fn(() => []);
    const isReachable = (node: number) => given.reachable.includes(node);
    const context = { self: given.self, records: { scan }, isReachable };
    const copied = copyMovingShards(context as never, { ...map, shards });
    const code = await copied.catch((error: { code: string }) => error.code);
    expect(code).toBe(given.isEnough ? undefined : "PEER_UNREACHABLE");
    expect(scan).toHaveBeenCalledTimes(Number(given.isEnough));
  },
);

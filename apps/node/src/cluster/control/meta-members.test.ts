import type { ConfigState } from "@titan/raft";
import { expect, test } from "vitest";
import type { ClusterMap, NodeState } from "../../model/map/cluster-map.js";
import { genesisMap } from "../../model/map/genesis.js";
import { metaFounders, metaVoterCount, nextMetaChange } from "./meta-reconciler.js";

/** Nodes numbered from 1, in these states. */
function mapOf(...states: readonly NodeState[]): ClusterMap {
  const founders = states.map((_, at) => ({
    id: `n${at + 1}`,
    joinToken: `token-${at}-0123456789`,
    zone: "",
    weight: 1,
    grpcAddr: `h:${at + 1}`,
    raftAddr: `h:${at + 101}`,
  }));
  const shape = { shards: 1, replicationFactor: 1, virtualNodes: 1 };
  const map = genesisMap("cluster", shape, founders);
  const nodes = map.nodes.map((node, at) => ({ ...node, state: states[at] ?? "active" }));
  return { ...map, nodes };
}

interface Group {
  readonly voters: readonly number[];
  readonly learners: readonly number[];
}

/** Makes changes until none is left; all members have caught up. */
function settle(map: ClusterMap, start: Group): Group {
  let group = start;
  for (let step = 0; step < 50; step += 1) {
    const config = { ...group, votersOutgoing: [], learnersNext: [], autoLeave: false };
    const caughtUp = new Set([...group.voters, ...group.learners]);
    const changes = nextMetaChange(map, { config: config as unknown as ConfigState, caughtUp });
    if (changes === undefined) return group;
    for (const { operation, node } of changes) {
      const without = {
        voters: group.voters.filter((one) => one !== node),
        learners: group.learners.filter((one) => one !== node),
      };
      if (operation === "add-voter") without.voters.push(node);
      if (operation === "add-learner") without.learners.push(node);
      group = without;
    }
    expect(group.voters.length).toBeGreaterThan(0);
  }
  throw new Error("changes without end");
}

const sorted = ({ voters, learners }: Group) => ({
  voters: voters.toSorted((a, b) => a - b),
  learners: learners.toSorted((a, b) => a - b),
});

test.each([
  ["aaabbbccc", [1, 2, 4, 5, 7]],
  ["aaaabc", [1, 5, 6]],
  ["aabc", [1, 3, 4]],
  ["aaaaaa", [1, 2, 3, 4, 5]],
])("with nodes in the zones %s, the meta group's voters are %j", (zones, voters) => {
  const plain = mapOf(...Array<NodeState>(zones.length).fill("active"));
  const map = {
    ...plain,
    nodes: plain.nodes.map((node, at) => ({ ...node, zone: zones.charAt(at) })),
  };
  expect(sorted(settle(map, metaFounders(map))).voters).toEqual(voters);
});

test.each([
  [1, 1],
  [2, 1],
  [3, 3],
  [4, 3],
  [5, 5],
  [6, 5],
  [50, 5],
])("with %i nodes, the meta group has %i voters", (nodes, voters) => {
  expect(metaVoterCount(nodes)).toBe(voters);
});

test("nodes that join become learners, and voters once they have caught up", () => {
  const map = mapOf("active", "active", "active", "active");
  expect(sorted(settle(map, { voters: [1], learners: [] }))).toEqual({
    voters: [1, 2, 3],
    learners: [4],
  });
});

test("a new cluster's meta group needs no membership change", () => {
  const map = mapOf("active", "active", "active", "active");
  const founders = metaFounders(map);
  expect(settle(map, founders)).toEqual(founders);
});

test("a draining node is replaced as a voter, and is removed from the meta group once it has left", () => {
  const draining = mapOf("active", "draining", "active", "active");
  const group = settle(draining, { voters: [1, 2, 3], learners: [4] });
  expect(sorted(group)).toEqual({ voters: [1, 3, 4], learners: [2] });
  const left = mapOf("active", "left", "active", "active");
  expect(sorted(settle(left, group))).toEqual({ voters: [1, 3, 4], learners: [] });
});

test("a learner is promoted only after catching up, and membership changes do not overlap", () => {
  const map = mapOf("active", "active", "active");
  const config = { voters: [1], learners: [2, 3], votersOutgoing: [] } as unknown as ConfigState;
  expect(nextMetaChange(map, { config, caughtUp: new Set([2]) })).toBeUndefined();
  const joint = { ...config, votersOutgoing: [1] } as unknown as ConfigState;
  expect(nextMetaChange(map, { config: joint, caughtUp: new Set([2, 3]) })).toBeUndefined();
});

test("the meta group shrinks to a single voter only if that node has caught up", () => {
  const map = mapOf("active", "active", "draining");
  const config = { voters: [1, 2, 3], learners: [], votersOutgoing: [] } as unknown as ConfigState;
  const changes = nextMetaChange(map, { config, caughtUp: new Set([2, 3]) });
  expect(changes).toEqual([1, 3].map((node) => ({ operation: "add-learner", node })));
  expect(nextMetaChange(map, { config, caughtUp: new Set([3]) })).toBeUndefined();
});

test.each([
  { overdue: [], lost: [], changes: undefined },
  { overdue: [1, 2], lost: [], changes: ["add-voter 6", "add-learner 2"] },
  { overdue: [1, 2], lost: [1, 2], changes: ["add-learner 1", "add-learner 2"] },
])(
  "the meta group makes the expected change when two voters among six nodes are unresponsive: %j",
  ({ changes, ...outage }) => {
    const map = mapOf(...Array<NodeState>(6).fill("active"));
    const config = { ...metaFounders(map), votersOutgoing: [] } as unknown as ConfigState;
    const next = nextMetaChange(map, { config, caughtUp: new Set([3, 4, 5, 6]), outage });
    expect(next?.map(({ operation, node }) => `${operation} ${node}`)).toEqual(changes);
  },
);

test("a lost node that cannot write loses its vote, and does not regain it by catching up", () => {
  const map = mapOf(...Array<NodeState>(5).fill("active"));
  const members = { caughtUp: new Set([1, 2, 3, 4, 5]), outage: { overdue: [5], lost: [5] } };
  const changeOf = (group: Group) => {
    const config = { ...group, votersOutgoing: [] } as unknown as ConfigState;
    return nextMetaChange(map, { ...members, config });
  };
  expect(changeOf({ voters: [1, 2, 3], learners: [4, 5] })).toBeUndefined();
  expect(changeOf({ voters: [1, 2, 3, 4, 5], learners: [] })).toEqual(
    [4, 5].map((node) => ({ operation: "add-learner", node })),
  );
});

test.each([
  ["aaabbbccc", "", 9, [1, 2, 3, 4, 5]],
  ["aaabbbccc", "", 10, [1, 2, 4, 5, 7]],
  ["aaabc", "xxxyy", 10, [1, 4, 5]],
])(
  "with hosts %s in zones %j at feature level %i, the meta group's voters are %j",
  (hosts, zones, featureLevel, voters) => {
    const plain = mapOf(...Array<NodeState>(hosts.length).fill("active"));
    const nodes = plain.nodes.map((node, at) => ({
      ...node,
      raftAddr: `${hosts[at]}:${at}`,
      zone: zones.charAt(at),
    }));
    const map = { ...plain, nodes, featureLevel };
    expect(metaFounders(map).voters).toEqual(voters);
    expect(sorted(settle(map, metaFounders(plain))).voters).toEqual(voters);
  },
);

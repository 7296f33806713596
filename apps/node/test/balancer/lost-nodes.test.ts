import { formatBlockedWork } from "@titan/platform/status-sentences";
import { describe, expect, test } from "vitest";
import { blockedWork } from "../../src/cluster/balancer/blocked-work.js";
import { lackOfRoom } from "../../src/cluster/balancer/copy-room.js";
import type { ClusterFacts, PlanOptions } from "../../src/cluster/balancer/facts.js";
import { RemovalDelay } from "../../src/cluster/balancer/lost-nodes.js";
import { moveStep } from "../../src/cluster/balancer/move-step.js";
import type { SplitReport } from "../../src/cluster/balancer/split-obstacles.js";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import {
  advance,
  clusterOf,
  type Layout,
  liveReplicas,
  lose,
  OPTIONS,
  settle,
} from "./support/layouts.js";
import type { ToyCluster } from "./support/toy-cluster.js";

function sentencesOf(facts: ClusterFacts, options: PlanOptions = OPTIONS): string[] {
  return blockedWork(facts, options).map(formatBlockedWork);
}

const SHARD = { keys: 10, liveBytes: 900, deadBytes: 100, indexBytes: 500 };

/** Facts with reports, in which each replica takes 1,000 bytes of disk and 500 of key memory. */
function reporting(
  cluster: ToyCluster,
  change: (node: number, replicas: number) => object = () => ({}),
) {
  const reportOf = (node: number) => {
    const shards = cluster.shards.flatMap(({ voters }, shard) =>
      voters.includes(node) ? [{ shard, ...SHARD }] : [],
    );
    return {
      featureLevel: FEATURE_LEVEL,
      troubles: [],
      shards,
      ...change(node, shards.length),
    } as unknown as SplitReport;
  };
  return () => {
    const facts = cluster.facts();
    return {
      ...facts,
      reports: new Map([...facts.reachable].map((node) => [node, reportOf(node)])),
    };
  };
}

const heldBy = ({ shards }: ToyCluster, node: number) =>
  shards.filter(({ voters }) => voters.includes(node)).length;
const statesOf = ({ map }: ToyCluster) => new Set(map.nodes.map(({ state }) => state));
const isHealed = (cluster: ToyCluster) =>
  liveReplicas(cluster).every((count) => count === cluster.map.replicationFactor);

describe("capacity checks for rebuilding a lost node's replicas", () => {
  test.each([
    ["--min-free-bytes", (replicas: number) => ({ diskBytes: 8_500 - 1_000 * replicas })],
    [
      "--max-key-memory",
      (replicas: number) => ({ keyMemory: { usedBytes: 500 * replicas, maxBytes: 3_900 } }),
    ],
  ])(
    "a rebuild stops before it exceeds %s, keeps the lost node, and resumes when capacity is added",
    (flag, roomOf) => {
      const cluster = clusterOf({ hosts: "abcd" });
      const facts = reporting(cluster, (_node, replicas) => ({ room: roomOf(replicas) }));
      lose(cluster, [4]);
      expect(settle(cluster, facts).type).toBe("wait");
      expect([1, 2, 3].map((node) => heldBy(cluster, node))).toEqual([7, 7, 7]);
      expect(statesOf(cluster)).toEqual(new Set(["active"]));
      expect(sentencesOf(facts())).toEqual([expect.stringContaining(flag)]);
      expect(settle(cluster).type).toBe("even");
    },
  );

  test.each([{ isDiskLow: true }, { writeRate: 1 }])(
    "a rebuild avoids a node that reports %j",
    (report) => {
      const cluster = clusterOf({ hosts: "abcde" });
      const before = heldBy(cluster, 1);
      lose(cluster, [5]);
      settle(
        cluster,
        reporting(cluster, (node) => (node === 1 ? report : {})),
      );
      expect(isHealed(cluster)).toBe(true);
      expect(heldBy(cluster, 1)).toBeLessThanOrEqual(before);
    },
  );

  test("a copy is abandoned when its receiver runs out of disk space", () => {
    const cluster = clusterOf({ hosts: "abcd" });
    lose(cluster, [4]);
    advance(cluster, 2);
    const before = heldBy(cluster, 4);
    settle(
      cluster,
      reporting(cluster, () => ({ isDiskLow: true })),
    );
    expect(cluster.shards.flatMap(({ learners }) => learners)).toEqual([]);
    expect(heldBy(cluster, 4)).toBe(before);
  });

  test("the memory needed to move a shard depends on its own number of quorum records", () => {
    const facts = reporting(clusterOf({ hosts: "abcd" }), () => ({
      shards: [100, 0].map((quorumRecords, shard) => ({ shard, ...SHARD, quorumRecords })),
      quorum: { keys: 100, tombstones: 0 },
      room: { keyMemory: { usedBytes: 6_000, maxBytes: 10_000 } },
    }))();
    expect(lackOfRoom(facts, { shard: 0, add: 1, remove: undefined })?.cause).toContain(
      "key memory",
    );
    expect(lackOfRoom(facts, { shard: 1, add: 1, remove: undefined })).toBeUndefined();
  });

  test("the disk space check counts quorum data, concurrent copies to the same host and recent copies", () => {
    const cluster = clusterOf({ hosts: "aabcd" });
    lose(cluster, [5]);
    const factsOf = (quorumBytes: number) =>
      reporting(cluster, () => ({ room: { diskBytes: 3_000, quorumBytes } }))();
    const to = (add: number) => ({ shard: add, add, remove: undefined });
    expect(lackOfRoom(factsOf(0), to(1), [to(3)])).toBeUndefined();
    expect(lackOfRoom(factsOf(0), to(1), [to(2)])?.cause).toContain("disk space");
    expect(lackOfRoom({ ...factsOf(0), recentCopies: [to(2)] }, to(1))?.cause).toContain(
      "disk space",
    );
    expect(lackOfRoom(factsOf(8_000), to(1))?.cause).toContain("disk space");
  });
});

test("while all nodes respond, a move needs only room for the finished replica", () => {
  const cluster = clusterOf({ hosts: "abcd" });
  const lackWith = (report: object) =>
    lackOfRoom(reporting(cluster, () => report)(), { shard: 0, add: 1, remove: 2 });
  expect(lackWith({ room: { diskBytes: 1_000 }, writeRate: 1 })).toBeUndefined();
  expect(lackWith({ room: { diskBytes: 999 } })?.cause).toContain("disk space");
});

describe("a move that only separates hosts leaves a quarter of the receiver's room", () => {
  const ROOMS = {
    "--max-key-memory": (fitting: number, replicas: number) => ({
      keyMemory: { usedBytes: 500 * replicas, maxBytes: 500 * fitting },
    }),
    "--min-free-bytes": (fitting: number, replicas: number) => ({
      diskBytes: 1_000 * (fitting - replicas),
    }),
  };

  describe.each(Object.entries(ROOMS))("by %s", (flag, roomOf) => {
    /** Each node has room for `fitting` replicas. */
    const withRoom = (cluster: ToyCluster, fitting: number) =>
      reporting(cluster, (_node, replicas) => ({ room: roomOf(fitting, replicas) }));

    test("it waits after an upgrade, says why, and continues when there is more room", () => {
      const cluster = clusterOf({ hosts: "aaabc", level: 9 });
      cluster.map = { ...cluster.map, featureLevel: FEATURE_LEVEL };
      const facts = withRoom(cluster, 8);
      expect(settle(cluster, facts).type).toBe("wait");
      expect([heldBy(cluster, 4), heldBy(cluster, 5)]).toEqual([6, 6]);
      expect(sentencesOf(facts())).toEqual([expect.stringContaining(flag)]);
      expect(sentencesOf(facts())[0]).toMatch(/^[^:;]*a quarter free[^:;]*: [^;]*$/);

      expect(settle(cluster, withRoom(cluster, 11)).type).toBe("even");
      expect([heldBy(cluster, 4), heldBy(cluster, 5)]).toEqual([8, 8]);
    });

    test("it also waits within a zone, and says why", () => {
      const cluster = clusterOf({ hosts: "aabcc", zones: "xxxyy", level: 9 }, 16);
      cluster.map = { ...cluster.map, featureLevel: FEATURE_LEVEL };
      const facts = reporting(cluster, (node, replicas) =>
        node === 3 ? { room: roomOf(replicas + 1, replicas) } : {},
      );
      expect(settle(cluster, facts).type).toBe("wait");
      expect(sentencesOf(facts())).toEqual([expect.stringContaining("a quarter free")]);
    });

    test("other moves may fill the receiver", () => {
      const lackAfter = (layout: Layout, change: (cluster: ToyCluster) => void = () => {}) => {
        const cluster = clusterOf(layout);
        const shards = cluster.map.shards.map((one) => ({ ...one, replicas: [1, 2, 3] }));
        cluster.map = { ...cluster.map, shards };
        change(cluster);
        const facts = reporting(cluster, (node) => (node === 4 ? { room: roomOf(30, 27) } : {}))();
        const held = Array.from({ length: 27 }, (_, shard) => ({ shard, ...SHARD }));
        facts.reports.set(4, { ...facts.reports.get(4), shards: held } as unknown as SplitReport);
        return lackOfRoom(facts, { shard: 0, add: 4, remove: 1 });
      };
      const leave = (cluster: ToyCluster) => cluster.perform({ type: "drain", node: 1 });
      expect(Object.values(lackAfter({ hosts: "aabc" })!).join()).toContain(flag);
      expect(lackAfter({ hosts: "abcd" })).toBeUndefined();
      expect(lackAfter({ hosts: "aabc", zones: "xxyz" })).toBeUndefined();
      expect(lackAfter({ hosts: "aabc", level: 9 })).toBeUndefined();
      expect(lackAfter({ hosts: "aabc" }, leave)).toBeUndefined();
      expect(lackAfter({ hosts: "aabc" }, (cluster) => lose(cluster, [1]))).toBeUndefined();
    });
  });
});

describe("a join or a leave waits only if the replica certainly does not fit", () => {
  const move = { shard: 0, add: 1, remove: 2 };

  test("the keys of a disk index count with 64 bytes each, and with 128 in a rebuild", () => {
    const cluster = clusterOf({ hosts: "abcd" });
    const { leader } = cluster.shards[0]!;
    const [add, remove] = [1, 2, 3, 4].filter((node) => node !== leader) as [number, number];
    const lackWith = (maxBytes: number) => {
      const room = { keyMemory: { usedBytes: 0, maxBytes } };
      const facts = reporting(cluster, (node) => (node === add ? { room } : {}))();
      return lackOfRoom(facts, { shard: 0, add, remove });
    };
    expect(lackWith(640)).toBeUndefined();
    expect(lackWith(639)?.cause).toContain("key memory");
    lose(cluster, [remove]);
    expect(lackWith(1_279)?.cause).toContain("key memory");
  });

  test("quorum records count on disk only if their size is known", () => {
    const lackWith = (records: readonly number[]) => {
      const facts = reporting(clusterOf({ hosts: "abcd" }), () => ({
        shards: records.map((quorumRecords, shard) => ({ shard, ...SHARD, quorumRecords })),
        quorum: { keys: 100, tombstones: 0 },
        room: { diskBytes: 10_000, quorumBytes: 1_000_000 },
      }))();
      return lackOfRoom(facts, move);
    };
    expect(lackWith([50, 50])).toBeUndefined();
    expect(lackWith([100, 0])?.cause).toContain("disk space");
  });

  test("the leave of a silent node counts a shard's share of the quorum data", () => {
    const cluster = clusterOf({ hosts: "abcd" });
    const remove = [2, 3].find((node) => node !== cluster.shards[0]!.leader)!;
    cluster.down.add(remove);
    cluster.setState(remove, "draining");
    const facts = reporting(cluster, () => ({
      shards: [0, 1].map((shard) => ({ shard, ...SHARD, quorumRecords: 50 })),
      quorum: { keys: 100, tombstones: 0 },
      room: { diskBytes: 10_000, quorumBytes: 1_000_000 },
    }))();
    expect(lackOfRoom(facts, { ...move, remove })?.cause).toContain("disk space");
  });

  test("a leave needs no margin while another node is silent", () => {
    const cluster = clusterOf({ hosts: "abcde" });
    cluster.down.add(5);
    cluster.setState(2, "draining");
    const facts = reporting(cluster, () => ({ room: { diskBytes: 1_000 } }))();
    expect(facts.shards.has(0)).toBe(true);
    expect(lackOfRoom(facts, move)).toBeUndefined();
  });
});

test("a rebuild keeps key memory in reserve only while several nodes are silent", () => {
  const cluster = clusterOf({ hosts: "abcdefg", factor: 5 });
  const { leader } = cluster.shards[0]!;
  const [add, remove, other] = [1, 2, 3, 4].filter((node) => node !== leader);
  const room = { keyMemory: { usedBytes: 0, maxBytes: 1_280 } };
  const facts = reporting(cluster, (node) => (node === add ? { room } : {}));
  lose(cluster, [remove!]);
  expect(lackOfRoom(facts(), { shard: 0, add, remove })).toBeUndefined();
  lose(cluster, [other!]);
  expect(lackOfRoom(facts(), { shard: 0, add, remove })?.cause).toContain("key memory");
});

test("removing a silent node lifts the margin for rebuilds", () => {
  const cluster = clusterOf({ hosts: "abcd" });
  lose(cluster, [4]);
  const facts = reporting(cluster, () => ({ room: { diskBytes: 1_000 } }))();
  const move = { shard: 0, add: 1, remove: 4 };
  expect(lackOfRoom(facts, move)?.cause).toContain("disk space");
  const nodes = facts.map.nodes.map((node) =>
    node.number === 4 ? { ...node, state: "draining" as const } : node,
  );
  expect(lackOfRoom({ ...facts, map: { ...facts.map, nodes } }, move)).toBeUndefined();
});

test("when one node of a failed zone returns, the zone's other nodes get a new delay before removal", () => {
  const cluster = clusterOf({ hosts: "abcdef", zones: "xxyyzz" });
  const delay = new RemovalDelay();
  const after = (periods: number, balancer = delay) => {
    const nowMs = periods * OPTIONS.replaceAfterMs;
    settle(cluster, () => ({ defersRemoval: balancer.isRunning(cluster.facts(), OPTIONS, nowMs) }));
    return cluster.map.nodes[5]?.state;
  };
  after(0);
  lose(cluster, [5, 6]);
  expect(after(3)).toBe("active");
  cluster.down.delete(5);
  expect(after(3.9)).toBe("active");
  expect(after(3.9, new RemovalDelay())).toBe("active");
  expect(after(4)).toBe("left");
});

test("when half of the nodes are lost, their replicas are rebuilt, but removing the nodes needs a majority", () => {
  const cluster = clusterOf({ hosts: "aaabcd" });
  const unconfirmed = () => ({ ...cluster.facts(), confirmedSilentMs: new Map() });
  lose(cluster, [1, 2, 3]);
  settle(cluster, unconfirmed);
  expect(isHealed(cluster)).toBe(true);
  expect(statesOf(cluster)).toEqual(new Set(["active"]));
  expect(sentencesOf(unconfirmed()).join()).toContain("must confirm a removal");
});

test.each([
  { hosts: "aabc" },
  { hosts: "aabc", zones: "xxyz" },
  { hosts: "aabc", zones: "wxyz" },
  { hosts: "aaab" },
])(
  "the layout %j replaces a single lost node, although it is the only one of its host",
  (layout) => {
    const cluster = clusterOf(layout);
    lose(cluster, [4]);
    expect(settle(cluster).type).toBe("even");
    expect(isHealed(cluster)).toBe(true);
    expect(cluster.map.nodes[3]?.state).toBe("left");
  },
);

test("the only node of a zone is removed even if a node without its replicas is lost too", () => {
  const cluster = clusterOf({ hosts: "abcde", zones: "xxyyz" }, 1);
  const spare = [1, 2].find((node) => !cluster.shards[0]!.voters.includes(node))!;
  lose(cluster, [spare, 5]);
  expect(settle(cluster).type).toBe("even");
  expect([spare, 5].map((node) => cluster.map.nodes[node - 1]?.state)).toEqual(["left", "left"]);
});

test.each([
  [{ hosts: "aabbcc" }, [5, 6]],
  [{ hosts: "aabbcc", zones: "xxyyzz" }, [5, 6]],
])(
  "the layout %j rebuilds the replicas of %j on too few hosts, and spreads them again when they return",
  (layout, dead) => {
    const cluster = clusterOf(layout);
    const placement = () =>
      cluster.shards.map(({ voters }) => new Set(voters.map((node) => layout.hosts[node - 1])));
    const before = placement();
    lose(cluster, dead);
    settle(cluster);
    expect(isHealed(cluster)).toBe(true);
    expect(statesOf(cluster)).toEqual(new Set(["active"]));
    cluster.down.clear();
    expect(settle(cluster).type).toBe("even");
    expect(placement()).toEqual(before);
  },
);

describe("during an upgrade", () => {
  test.each([
    [{ hosts: "abcde" }, false],
    [{ hosts: "aaaaa" }, false],
    [{ hosts: "aaab" }, false],
    [{ hosts: "abcde", zones: "xxxxx" }, false],
    [{ hosts: "aabbcc", zones: "uvwxyz" }, false],
    [{ hosts: "aabbcc" }, true],
    [{ hosts: "aabbcc", zones: "xxxxxx" }, true],
    [{ hosts: "abca", zones: "   x" }, true],
  ])("leaving feature level 9 with the layout %j moves replicas: %s", (layout, moves) => {
    const cluster = clusterOf({ ...layout, level: 9 });
    expect(settle(cluster).type).toBe("even");
    expect(cluster.moves > 0).toBe(moves);
  });
});

describe("blocked work names its cause and the remedy", () => {
  test.each([
    [{ hosts: "abcdef", factor: 5 }, /node5 and node6 .* 5 responding nodes .* has 4: .*--join/],
    [{ hosts: "aabbcc" }, /keeps nodes node5 and node6, .*few hosts: .*another host/],
    [{ hosts: "abcdef", zones: "xxyyzz" }, /keeps nodes node5 and node6, .*zones: .*leave node6/],
    [{ hosts: "abcdef", factor: 1 }, /^[^`]*majority, which needs nodes node5 and node6[^`]*$/],
  ])("when two nodes of the layout %j are lost", (layout, sentence) => {
    const cluster = clusterOf(layout);
    lose(cluster, [5, 6]);
    expect(settle(cluster).type).toBe("wait");
    expect(sentencesOf(cluster.facts()).join()).toMatch(sentence);
  });

  const sloppy = { name: "q", number: 2, defaultTtlMs: 0, quorum: { r: 1, w: 1, sloppy: true } };
  test.each([
    [{}, /are rebuilt after 1h.* of silence/],
    [{}, /a vote in the meta group/],
    [{ replicationFactor: 4 }, /reaching the replication factor of 4 waits/],
    [{ replicationFactor: 2 }, /lowering the replication factor/],
    [{ growth: { target: 9, reason: "size" } }, /splitting shards/],
    [{ featureLevel: 11 }, /feature level \d\d/],
    [{ droppedKeyspaces: [2] }, /dropped keyspaces/],
    [{ keyspaces: [sloppy] }, /tombstones, the delivery of hints and a complete backup .*--force/],
  ])("when a node is down and the cluster map has %j: %s", (change, work) => {
    const cluster = clusterOf({ hosts: "abcd" });
    cluster.map = { ...cluster.map, ...change };
    cluster.down.add(3);
    const all = sentencesOf({ ...reporting(cluster)(), metaVoters: [1, 2, 3] });
    expect(all.find((one) => work.test(one))).toMatch(/^[^;:]*node node3[^;:]*: [^;]*leave node3/);
  });

  test("when a dead node blocks another from leaving and automatic replacement is off", () => {
    const cluster = clusterOf({ hosts: "abcd" });
    cluster.down.add(3);
    const blocked = () =>
      sentencesOf(cluster.facts(), { ...OPTIONS, replaceAfterMs: Infinity }).join();
    expect(blocked()).toContain("--replace-after is 0s");
    cluster.setState(1, "draining");
    expect(blocked()).toContain("the removal of node node1 waits for node node3");
  });
});

test("a leader that is to be removed does not hand over to a node with a full disk", () => {
  const cluster = clusterOf({ hosts: "abcd" });
  const { leader } = cluster.shards[0]!;
  const stepWith = (isDiskLow: boolean) => {
    const facts = reporting(cluster, (node) => ({ isDiskLow: isDiskLow && node !== leader }))();
    return moveStep(cluster.map.shards[0]!, { add: undefined, remove: leader }, facts, OPTIONS);
  };
  expect(stepWith(false)).toMatchObject({ step: { type: "transfer-leader" } });
  expect(stepWith(true)).toMatchObject({ step: { type: "change-voters", remove: leader } });
});

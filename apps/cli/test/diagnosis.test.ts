/** What `titan doctor` makes of what servers answer, case by case. */
import type { ClusterStatus } from "@titan/client";
import { diagnose, type StatusAnswer } from "@titan/client/doctor";
import { describe, expect, test } from "vitest";
import { listed } from "../../../packages/client/src/doctor/finding.js";
import {
  answerOf,
  balancerOf,
  noAnswerOf,
  PAUSED,
  storeOf,
  THREE,
  withNodes,
  withReplicas,
} from "./cluster-of-three.js";

const GIB = 1024 ** 3;
const N3_AWAY = { n3: { reachable: false } };

/** What is not well, as lines; `answers` are those of all endpoints. */
function troubles(answers: readonly StatusAnswer[]): string[] {
  return diagnose(answers)
    .findings.filter(({ severity }) => severity !== "ok")
    .map(({ severity, check, meaning, advice }) => {
      expect(advice, meaning).toMatch(/^[A-Z].{10,}/);
      return `${severity} ${check}: ${meaning}`;
    });
}

const all = (cluster: ClusterStatus): StatusAnswer[] =>
  THREE_IDS.map((id) => answerOf(id, cluster));
const THREE_IDS = ["n1", "n2", "n3"];
const leaderless = (numbers: readonly number[]): ClusterStatus => ({
  ...THREE,
  shards: THREE.shards.map((one) =>
    numbers.includes(one.shard) ? { ...one, leader: undefined } : one,
  ),
});
const ledBy = (leaders: readonly string[]): ClusterStatus => ({
  ...THREE,
  shards: THREE.shards.map((one, at) => ({ ...one, leader: leaders[at] })),
});

test("a healthy cluster passes every check, with one finding for each", () => {
  const { findings, counts } = diagnose(all(THREE));
  expect(counts).toEqual({ problem: 0, warning: 0, ok: findings.length });
  const checks = findings.map(({ check }) => check).filter((check) => check !== "endpoint");
  expect(new Set(checks).size).toBe(checks.length);
  expect(checks).toContain("disk");
  expect(checks).toContain("even-leaders");
});

test("a single node with a replication factor of 1 is healthy", () => {
  const [n1] = withReplicas({}).nodes;
  const shards = THREE.shards.map((one) => ({
    ...one,
    leader: "n1",
    replicas: one.replicas.slice(0, 1),
  }));
  const alone = { ...THREE, replicationFactor: 1, nodes: n1 === undefined ? [] : [n1], shards };
  expect(troubles([answerOf("n1", alone)])).toEqual([]);
});

describe("endpoints", () => {
  test.each<[string, readonly StatusAnswer[], readonly string[]]>([
    [
      "none answers",
      [noAnswerOf("x:1")],
      ["problem endpoint: x:1 does not answer: connection refused"],
    ],
    [
      "one is of no cluster",
      [
        answerOf("n1", THREE),
        { ...answerOf("n9"), status: { ...answerOf("n9").status, cluster: undefined } },
      ],
      ["problem cluster: n9 at n9:7420 is not in a cluster yet, and serves no requests."],
    ],
    [
      "they are of two clusters",
      [answerOf("n1"), answerOf("m1", { ...THREE, clusterId: "c2" })],
      [
        "problem cluster: The endpoints belong to 2 clusters (n1:7420 of c1; m1:7420 of c2): a client would mix their data.",
      ],
    ],
  ])("are diagnosed when %s", (_, answers, expected) => {
    expect(troubles(answers)).toEqual(expected);
  });

  test.each([
    [true, "check for a firewall"],
    [false, "restart that node"],
  ])(
    "the advice for a node's endpoint depends on whether other nodes reach it: %s",
    (reachable, advice) => {
      const cluster = withNodes({ n3: { reachable } });
      const { findings } = diagnose([answerOf("n1", cluster), noAnswerOf("n3:7420")]);
      expect(findings.find(({ check }) => check === "endpoint")?.advice).toContain(advice);
    },
  );

  test("doctor lists the nodes that it did not query, and says how to include them", () => {
    const { findings } = diagnose([answerOf("n1")]);
    expect(findings.find(({ check }) => check === "coverage")).toMatchObject({
      severity: "ok",
      meaning: expect.stringContaining("n2 and n3 were not queried"),
      advice: expect.stringContaining("--endpoint n1:7420,n2:7420,n3:7420"),
    });
  });

  test.each([
    [
      0.2 * GIB,
      "problem disk: The disk of n1 is full (204.8 MiB free): it refuses writes but still serves reads.",
    ],
    [
      0.5 * GIB,
      "warning disk: The disk of n1 has only 512 MiB left; writes are refused when it is full.",
    ],
    [1 * GIB, undefined],
  ])("free disk space of %d bytes is reported only if it is low", (diskFreeBytes, expected) => {
    const store = storeOf(diskFreeBytes);
    expect(troubles([answerOf("n1", THREE, { store })])).toEqual(
      expected === undefined ? [] : [expected],
    );
  });

  test("a node near its request limit causes a warning", () => {
    const found = troubles([answerOf("n1", THREE, { requestsInFlight: 80 })]);
    expect(found).toEqual([
      "warning requests: n1 has 80 requests in flight and refuses more than 100.",
    ]);
    expect(troubles([answerOf("n1", THREE, { requestsInFlight: 79 })])).toEqual([]);
  });

  test("store checks are skipped for a server that reports no store statistics", () => {
    expect(troubles([answerOf("n1", THREE, { store: undefined, limits: undefined })])).toEqual([]);
  });
});

describe("nodes", () => {
  test.each<[string, readonly StatusAnswer[], readonly string[]]>([
    [
      "no other reaches is down",
      [answerOf("n1", withNodes(N3_AWAY)), answerOf("n2", withNodes(N3_AWAY))],
      ["problem nodes: n3 is down: its replicas neither vote nor answer."],
    ],
    [
      "only some reach is cut off from those",
      [answerOf("n1"), answerOf("n2", withNodes(N3_AWAY))],
      ["problem nodes: n1 reaches n3, but n2 cannot."],
    ],
  ])("doctor diagnoses a node that %s", (_, answers, expected) => {
    expect(troubles(answers)).toEqual(expected);
  });

  test("a node that only the CLI can reach counts as partitioned, and its view of the others is ignored", () => {
    const lonely = withNodes(
      { n1: { reachable: false }, n2: { reachable: false } },
      leaderless([0, 1, 2]),
    );
    const found = troubles([answerOf("n3", lonely), answerOf("n1", withNodes(N3_AWAY))]);
    expect(found).toContain(
      "problem nodes: n3 is running, but n1 cannot reach it: it is isolated.",
    );
    expect(found.join()).not.toContain("shard-leaders");
  });

  test("a node is not reported as down just because a peer does not know it yet", () => {
    const old = { ...THREE, epoch: 11, nodes: THREE.nodes.slice(0, 2) };
    expect(troubles([answerOf("n1"), answerOf("n2", old)])).toEqual([
      "warning map: n2 lags: it has the cluster map of epoch 11, the newest is 12.",
    ]);
  });

  test("a node that is down and leaving permanently is not counted as up", () => {
    const cluster = withNodes({ n3: { reachable: false, state: "draining" } });
    const { findings } = diagnose([answerOf("n1", cluster)]);
    expect(findings.find(({ check }) => check === "nodes")).toMatchObject({
      severity: "ok",
      meaning: "All 2 nodes that remain are up, according to n1.",
    });
  });

  test("replacing a node is advised only if the cluster is able to replace it", () => {
    const adviceIn = (metaLeader: string | undefined): string | undefined =>
      diagnose([answerOf("n1", { ...withNodes(N3_AWAY), metaLeader })]).findings.find(
        ({ check }) => check === "nodes",
      )?.advice;
    expect(adviceIn("n1")).toContain("titan leave n3");
    expect(adviceIn(undefined)).not.toContain("leave");
  });

  test.each<[string, ClusterStatus, string]>([
    [
      "no leader of the map",
      { ...THREE, metaLeader: undefined },
      "problem meta-leader: The metadata group has no leader: no node can join or leave, and nothing is moved.",
    ],
    [
      "one that leaves",
      withNodes({ n2: { state: "draining", replicas: 4 } }),
      "warning leaving: n2 is leaving the cluster; 4 of its replicas still have to move.",
    ],
    [
      "two versions",
      withNodes({ n2: { version: "1.3.0" } }),
      "warning versions: The nodes run different versions: n1 and n3 run 1.2.3; n2 runs 1.3.0.",
    ],
    [
      "a clock that is off",
      withNodes({ n2: { clockOffsetMs: 501 } }),
      "warning clocks: The clock of n2 is 501 ms ahead of the others. This affects log timestamps, but not expiry.",
    ],
    [
      "a clock that is far off, on the node that is asked",
      withNodes({ n2: { clockOffsetMs: 6_000 }, n3: { clockOffsetMs: 6_001 } }),
      "problem clocks: The clock of n1 is 6000 ms behind the others. This affects log timestamps, but not expiry.",
    ],
    [
      "a paused balancer",
      { ...THREE, balancer: PAUSED },
      "warning balancer: The balancer is paused: lost replicas are not replaced, and load is not rebalanced.",
    ],
    [
      "a balancer of which nothing is known",
      { ...THREE, balancer: balancerOf() },
      "warning balancer: The node that runs the balancer did not report its activity.",
    ],
    [
      "one that leads far more than its share",
      ledBy(["n1", "n1", "n1", "n1", "n1", "n2"]),
      "warning even-leaders: Leaders are spread unevenly (n1 5, n2 1, n3 0), and so is the load.",
    ],
  ])("%s", (_, cluster, expected) => {
    expect(troubles(all(cluster))).toEqual([expected]);
  });

  test("leaders concentrated on one node are reported only if they saturate it while the balancer is paused", () => {
    const packed = { ...ledBy(Array<string>(6).fill("n1")), leaderPlacement: "load" };
    const busy = withNodes({ n1: { cpuPercent: 95 } }, packed);
    expect([...troubles(all(packed)), ...troubles(all(busy))]).toEqual([]);
    expect(troubles(all({ ...busy, balancer: PAUSED }))).toContain(
      "warning even-leaders: Leaders are placed by load: n1 6, n2 0, n3 0. The CPU of n1 is saturated.",
    );
  });

  test("replicas that share a machine are reported, unless there is no other machine", () => {
    const shared = withNodes({ n2: { raftAddr: "n1:7431" } });
    expect(troubles(all(shared))).toEqual([
      "warning machines: Replicas of all 6 shards share a machine (n1) and would fail together.",
    ]);
    expect(troubles(all(withNodes({ n3: { raftAddr: "n1:7441" } }, shared)))).toEqual([]);
  });

  test("doctor expects leaders to be distributed according to the nodes' weights", () => {
    const heavy = withNodes({ n1: { weight: 4 } }, ledBy(["n1", "n1", "n1", "n1", "n2", "n3"]));
    expect(troubles(all(heavy))).toEqual([]);
  });
});

describe("shards", () => {
  test.each<[string, ClusterStatus, string]>([
    [
      "without a leader",
      leaderless([1, 4]),
      "problem shard-leaders: Shards 1 and 4 have no leader: writes and linearizable reads there fail.",
    ],
    [
      "one without a leader",
      leaderless([1]),
      "problem shard-leaders: Shard 1 has no leader: writes and linearizable reads there fail.",
    ],
    [
      "of which a replica does not answer",
      withReplicas(N3_AWAY),
      "warning replicas: All 6 shards lack some of their replicas: fewer failures can be tolerated.",
    ],
    [
      "of which most do not answer",
      withReplicas({ ...N3_AWAY, n2: { reachable: false } }),
      "problem replicas: All 6 shards have lost the majority of their replicas: no writes.",
    ],
    [
      "with a replica that does not vote yet",
      withReplicas({ n3: { voter: false, lag: 9_999 } }),
      "problem replicas: All 6 shards have fewer than the 3 configured replicas: a disk failure may lose data.",
    ],
    [
      "with a voter that is far behind",
      withReplicas({ n2: { lag: 1_000 } }),
      "warning lag: n2 is behind on all 6 shards, by up to 1000 entries: reads there wait.",
    ],
    [
      "with data that differs",
      { ...THREE, divergent: [{ shard: 2, nodeId: "n3" }] },
      "problem divergence: The replica of shard 2 on n3 differs from the majority.",
    ],
  ])("%s", (_, cluster, expected) => {
    expect(troubles(all(cluster))).toEqual([expected]);
  });

  test("normal lag under load is not reported", () => {
    expect(troubles(all(withReplicas({ n2: { lag: 999 } })))).toEqual([]);
  });

  test.each<[string, Partial<ClusterStatus>, string]>([
    ["nodes are missing", { replicationFactor: 5 }, "add nodes"],
    ["the balancer is paused", { balancer: PAUSED }, "balancer resume"],
    ["it is being mended", {}, "The balancer creates them"],
  ])("the advice for too few replicas depends on the cause: %s", (_, change, advice) => {
    const cluster = { ...withReplicas({ n3: { voter: false } }), ...change };
    const found = diagnose(all(cluster)).findings.find(({ check }) => check === "replicas");
    expect(found?.advice).toContain(advice);
  });
});

test.each([
  [["a"], "a"],
  [["a", "b"], "a and b"],
  [["a", "b", "c"], "a, b and c"],
  [Array.from({ length: 10 }, (_, at) => at), "0, 1, 2, 3, 4, 5, 6, 7 and 2 more"],
])("%j is formatted as %j", (names, said) => {
  expect(listed(names)).toBe(said);
});

test.each([[N3_AWAY], [{ ...N3_AWAY, n2: { reachable: false } }]])(
  "nobody is advised to restart a node that is up and still opens its replicas",
  (replicas) => {
    const starting = { ...withReplicas(replicas), nodes: THREE.nodes };
    const { advice } = diagnose(all(starting)).findings.find(({ check }) => check === "replicas")!;
    expect(advice).toMatch(/^The replicas on .*n3 are not open yet/);
  },
);

/** `titan doctor` shows each cause once, with advice that works in that state. */
import type { ClusterStatus } from "@titan/client";
import { diagnose, judgedForRestart, type StatusAnswer } from "@titan/client/doctor";
import { toTrouble } from "@titan/platform/status-sentences";
import { expect, test } from "vitest";
import {
  answerOf,
  balancerOf,
  noAnswerOf,
  storeOf,
  THREE,
  withNodes,
  withReplicas,
} from "./cluster-of-three.js";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const HINTS = {
  storeOpen: true,
  keys: 9,
  tombstones: 3,
  hints: 4,
  hintBytes: 10,
  maxHintBytes: 1000,
  damagedRecords: 0,
  comparisonOverdueMs: 3_600_000,
  collectionStalledMs: 3_600_000,
};

function without(away: readonly string[], cluster = THREE): ClusterStatus {
  const down = Object.fromEntries(away.map((nodeId) => [nodeId, { reachable: false }]));
  const seen = withNodes(down, withReplicas(down, cluster));
  const leader = away.length > 1 ? undefined : "n1";
  return { ...seen, metaLeader: leader, shards: seen.shards.map((one) => ({ ...one, leader })) };
}

function onlyCause(answers: readonly StatusAnswer[]) {
  const { causes, findings } = diagnose(answers);
  expect(causes.map(({ meaning }) => meaning)).toHaveLength(1);
  const [cause] = causes;
  expect(cause!.effects).toHaveLength(findings.filter((one) => one.severity !== "ok").length - 1);
  return cause!;
}

function empty(nodeId: string): StatusAnswer {
  return { kind: "status", status: { ...answerOf(nodeId).status, cluster: undefined } };
}

test("diverged Raft logs are reported as one cause, with advice to save the data and no promise of repair", () => {
  const troubles = [
    toTrouble({ kind: "forked-map" }),
    toTrouble({ kind: "forked-replica", shard: 0 }),
  ];
  const cluster = withNodes({ n3: { troubles } }, withReplicas({ n3: { lag: 5_000 } }));
  const own = { ...cluster, epoch: cluster.epoch + 9, metaLeader: undefined };
  const cause = onlyCause([answerOf("n1", cluster), answerOf("n2", cluster), answerOf("n3", own)]);
  expect(cause.meaning).toContain("n3 has a forked history of the cluster map and shard 0");
  expect(cause.advice).toContain("titan backup forked-n3 --stale --endpoint");
  expect(cause.effects).toEqual([]);
});

test("a node that is down is reported as one cause, and the advice to remove it considers quorum keyspaces", () => {
  const cluster = without(["n3"], withNodes({ n1: { quorum: HINTS }, n2: { quorum: HINTS } }));
  const cause = onlyCause([
    answerOf("n1", cluster),
    answerOf("n2", cluster),
    noAnswerOf("n3:7420"),
  ]);
  expect(cause.meaning).toContain("n3 is down");
  expect(cause.advice).toContain("titan leave n3 --force");
  expect(onlyCause([answerOf("n1", without(["n3"]))]).advice).toContain("`titan leave n3`");
});

test.each([
  ["are down", [noAnswerOf("n1:7420"), noAnswerOf("n2:7420")]],
  ["have restarted empty", [empty("n1"), empty("n2")]],
])(
  "when two of three nodes %s, doctor advises a rescue and never the leave command",
  (_, others) => {
    const cluster = without(["n1", "n2"], withNodes({ n3: { quorum: HINTS } }));
    const cause = onlyCause([...others, answerOf("n3", cluster)]);
    expect(cause.meaning).toContain("lost the majority");
    expect(cause.advice).toContain("titan backup DIR --stale --endpoint n3:7420");
    expect(JSON.stringify(cause)).not.toContain("titan leave");
  },
);

test("a shard with no surviving replica needs a backup, although the metadata group works", () => {
  const shards = THREE.shards.map((one) => ({ ...one, replicas: [one.replicas[one.shard % 3]!] }));
  const cluster = without(["n3"], { ...THREE, replicationFactor: 1, shards });
  const cause = onlyCause([answerOf("n1", cluster)]);
  expect(cause.advice).toContain("restore your latest backup");
  expect(JSON.stringify(cause)).not.toContain("titan leave");
});

test("doctor does not advise restarting a member that came back with an empty data directory", () => {
  const cause = onlyCause([answerOf("n1", without(["n3"])), empty("n3")]);
  expect(cause.advice).toMatch(/lacks the data of n3.*titan leave n3/);
});

test("an isolated node and a broken link are each reported as a single cause", () => {
  const most = without(["n3"]);
  const alone = { ...without(["n1", "n2"]), epoch: 11 };
  const views = [answerOf("n1", most), answerOf("n2", most), answerOf("n3", alone)];
  expect(onlyCause(views).meaning).toContain("n3 is running, but n1 and n2 cannot reach it");
  const [n2, n3] = ["n3", "n2"].map((far) => withNodes({ [far]: { reachable: false } }));
  const link = onlyCause([answerOf("n1"), answerOf("n2", n2), answerOf("n3", n3)]);
  expect(link.advice).toContain("Check the network between");
});

test("a full disk is reported as a single cause, and only as a warning until its replicas fall behind", () => {
  const troubles = [toTrouble({ kind: "full-disk" })];
  const full = withNodes({ n1: { troubles } });
  const store = storeOf(0);
  for (const [lag, severity] of [
    [0, "warning"],
    [5_000, "problem"],
  ] as const) {
    const answers = [answerOf("n1", withReplicas({ n1: { lag } }, full), { store })];
    expect(onlyCause(answers).advice).toContain("Enlarge the disk");
    expect(judgedForRestart(diagnose(answers)).causes).toMatchObject([{ severity }]);
  }
});

test("endpoints that need the same remedy are grouped under one cause", () => {
  expect(onlyCause(["a:1", "b:1", "c:1"].map(noAnswerOf)).advice).toBe("Is it running?");
});

test("a leaving node that cannot finish says what it waits for", () => {
  const cause = onlyCause([answerOf("n1", withNodes({ n3: { state: "draining" } }))]);
  expect(cause.advice).toMatch(/too few nodes.*titan leave n3 --cancel/);
});

test.each([
  [toTrouble({ kind: "old-peer", peer: "n3" }), "Stop n3, and start it with this release"],
  [toTrouble({ kind: "stopped-replica", shard: 0, reason: "a" }), "the replica is reopened"],
  [toTrouble({ kind: "damaged-replica", shard: 0, reason: "a" }), "replaced automatically"],
  [{ kind: "full-disk", meaning: "in other words" }, "Enlarge the disk"],
] as const)("the advice for %j follows from its kind", (trouble, advice) => {
  const cause = onlyCause([answerOf("n1", withNodes({ n1: { troubles: [trouble] } }))]);
  expect(cause).toMatchObject({ severity: "problem", advice: expect.stringContaining(advice) });
});

test("a stalled move is a warning", () => {
  const meaning = "shard 3: the copy does not progress";
  const balancer = balancerOf({ stalls: [{ kind: "move", shard: 3, meaning }] });
  const cause = onlyCause([answerOf("n1", { ...THREE, balancer })]);
  expect(cause).toMatchObject({ severity: "warning", meaning: expect.stringContaining("shard 3") });
});

test("unrelated causes are reported separately, each with one label and one remedy", async () => {
  const client = testClient();
  const cluster = without(["n3"], withNodes({ n2: { version: "2" } }));
  client.nodeStatus = answerOf("n1", cluster).status;
  const { stdout } = await titan(["doctor"], { client });
  expect(stdout.match(/^(PROBLEM|warning)/gm)).toEqual(["PROBLEM", "warning"]);
  expect(stdout).toMatch(/^ {9}- All 6 shards lack some of their replicas/m);
  expect(stdout).toMatch(/\n1 problem, 1 warning\n$/);
});

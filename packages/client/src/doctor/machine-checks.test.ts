import { expect, test } from "vitest";
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { checkMachines } from "./machine-checks.js";

const GIB = 1024 ** 3;
const voter = { metaVoter: true };
const limit = (gib: number) => ({ maxMemoryBytes: gib * GIB, machineMemoryBytes: 16 * GIB });

function check(machines: Record<string, object[]>) {
  const nodes = Object.entries(machines).flatMap(([host, local]) =>
    local.map((node, at) => ({ nodeId: `${host}${at}`, raftAddr: `${host}:742${at}`, ...node })),
  );
  return checkMachines({ nodes, shards: [] } as unknown as ClusterStatus);
}

test.each([
  [/a0 and a1 add up to 17.* \(a\) has 16/, { a: [limit(8), limit(9)], b: [limit(16)] }],
  [/a0 and a2 add up to 32/, { a: [limit(16), {}, limit(16)] }],
  [/\(a\) has 3 of .* 5 voters/, { a: [voter, voter, voter], b: [voter, {}], c: [voter, {}] }],
])("the warning %s does not delay a restart", (meaning, machines) => {
  expect(check(machines)).toMatchObject([
    { severity: "warning", meaning: expect.stringMatching(meaning), delaysRestart: false },
  ]);
});

test.each([
  ["limits that fit", { a: [limit(8), limit(8)], b: [limit(16)] }],
  ["a development cluster", { "127.0.0.1": [limit(16), limit(16)] }],
  ["nodes that report no memory", { a: [{}, {}], b: [{}] }],
  ["a minority of voters", { a: [voter, voter, {}], b: [voter, voter], c: [voter] }],
  ["the voters of a single machine", { a: [voter, voter, voter] }],
  ["the only voter of two nodes", { a: [voter], b: [{}] }],
])("doctor's machine checks give no warning for %s", (_what, machines) => {
  expect(check(machines)).toEqual([]);
});

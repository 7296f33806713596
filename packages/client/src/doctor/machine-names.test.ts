import { expect, test } from "vitest";
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { checkMachines } from "./machine-checks.js";

function check(...addresses: string[]) {
  const memory = { maxMemoryBytes: 2 ** 30, machineMemoryBytes: 2 ** 30 };
  const nodes = addresses.map((raftAddr, at) => ({ nodeId: `n${at}`, raftAddr, ...memory }));
  return checkMachines({ nodes, shards: [] } as unknown as ClusterStatus);
}

test("doctor ignores the case of a machine's name, as placement does", () => {
  expect(check("DB1:7421", "db1:7423")).toMatchObject([
    { meaning: expect.stringContaining("machine (db1)") },
  ]);
  expect(check("db1:7421", "db2:7421")).toEqual([]);
  expect(check("[::1]:7421", "[::1]:7423")).toEqual([]);
});

import type { AlterKeyspaceRequest } from "@titan/proto";
import { expect, test } from "vitest";
import type { ClusterParts } from "../../cluster/admin/cluster.js";
import type { ClusterMap, QuorumLevel } from "../../model/map/cluster-map.js";
import { createAlterService } from "./alter-service.js";
import type { Calls } from "./calls.js";

function mapOf(featureLevel: number, r: QuorumLevel = "quorum"): ClusterMap {
  const keyspaces = [
    { name: "shop", defaultTtlMs: 5 },
    { name: "carts", defaultTtlMs: 0, quorum: { r, w: 3 } },
  ];
  return { featureLevel, replicationFactor: 3, nodes: [], keyspaces } as unknown as ClusterMap;
}

/** @returns "changed", or the refusal @param latest the map that the node has yet to fetch */
async function alter(request: Partial<AlterKeyspaceRequest>, known: ClusterMap, latest = known) {
  const map = { current: known };
  let outcome = "nothing";
  const meta = {
    refresh: async () => void (map.current = latest),
    change: async () => void (outcome = "changed"),
  };
  const calls = { write: (_definition: unknown, handler: unknown) => handler } as unknown as Calls;
  const service = createAlterService(() => ({ map, meta }) as unknown as ClusterParts, calls);
  try {
    await service.alterKeyspace({ name: "", force: false, ...request }, {} as never);
  } catch (error) {
    expect([error, outcome]).toMatchObject([{ code: "CLUSTER_STATE" }, "nothing"]);
    return String(error);
  }
  return outcome;
}

test("below level 12, a Raft keyspace gets a new default TTL only by force", async () => {
  const request = { name: "shop", defaultTtlMs: 9 };
  expect(await alter(request, mapOf(11))).toContain("finish the upgrade");
  expect(await alter(request, mapOf(11), mapOf(12))).toBe("changed");
  for (const other of [
    { force: true },
    { defaultTtlMs: 0 },
    { defaultTtlMs: 5 },
    { name: "carts" },
  ])
    expect(await alter({ ...request, ...other }, mapOf(11))).toBe("changed");
});

test("R is lowered only by force, even if it suits the current W", async () => {
  const request = { name: "carts", r: 1 };
  expect(await alter(request, mapOf(12))).toMatch(/from 2 to 1.*--force/);
  expect(await alter(request, mapOf(12, 1), mapOf(12, 3))).toContain("from 3 to 1");
  expect(await alter({ ...request, r: 0 }, mapOf(12, 3))).toContain("from 3 to 2");
  for (const other of [{ force: true }, { r: 0 }, { r: 2 }, { r: 3 }])
    expect(await alter({ ...request, ...other }, mapOf(12))).toBe("changed");
});

import type { AlterKeyspaceRequest } from "@titan/proto";
import { expect, test } from "vitest";
import type { ClusterParts } from "../../cluster/admin/cluster.js";
import type { ClusterMap, QuorumLevel } from "../../model/map/cluster-map.js";
import { createAlterService } from "./alter-service.js";
import type { Calls } from "./calls.js";

function mapOf(r: QuorumLevel = "quorum"): ClusterMap {
  const keyspaces = [{ name: "carts", defaultTtlMs: 0, quorum: { r, w: 3 } }];
  return { replicationFactor: 3, nodes: [], keyspaces } as unknown as ClusterMap;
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

test("R is lowered only by force, even if it suits the current W", async () => {
  const request = { name: "carts", r: 1 };
  expect(await alter(request, mapOf())).toMatch(/from 2 to 1.*--force/);
  expect(await alter(request, mapOf(1), mapOf(3))).toContain("from 3 to 1");
  expect(await alter({ ...request, r: 0 }, mapOf(3))).toContain("from 3 to 2");
  for (const other of [{ force: true }, { r: 0 }, { r: 2 }, { r: 3 }])
    expect(await alter({ ...request, ...other }, mapOf())).toBe("changed");
});

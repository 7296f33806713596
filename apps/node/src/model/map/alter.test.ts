import { expect, test } from "vitest";
import { applyMapCommand } from "./apply-map-command.js";
import type { ClusterMap, QuorumLevel } from "./cluster-map.js";
import { FEATURE_LEVEL } from "./feature-level.js";
import { genesisMap } from "./genesis.js";
import type { FieldsOf, MapCommand } from "./map-command.js";

function clusterOf(replicationFactor: number, r: QuorumLevel = "quorum", w = r): ClusterMap {
  const founders = ["a", "b", "c", "d", "e"].map((id) => {
    return { id, joinToken: id, zone: "", weight: 1, grpcAddr: `${id}:1`, raftAddr: `${id}:2` };
  });
  const map = genesisMap("c", { shards: 2, replicationFactor, virtualNodes: 4 }, founders);
  return after({ ...map, featureLevel: FEATURE_LEVEL }, create("carts", r, w));
}

function create(name: string, r: QuorumLevel, w: QuorumLevel): MapCommand {
  const quorum = { r, w, sloppy: true };
  return { type: "create-quorum-keyspace", name, defaultTtlMs: 7, quorum, secret: "s" };
}

const factor = (value: number, isForced = false) =>
  ({ type: "set-replication-factor", factor: value, isForced }) as const;
const alter = (changes: Partial<FieldsOf<"alter-keyspace">>) =>
  ({ type: "alter-keyspace", name: "carts", isForced: false, ...changes }) as const;

function after(map: ClusterMap, command: MapCommand): ClusterMap {
  const { map: next, result } = applyMapCommand(map, command);
  expect(result).toMatchObject({ type: "done" });
  return next as ClusterMap;
}

function refusal(map: ClusterMap, command: MapCommand): string {
  const { map: next, result } = applyMapCommand(map, command);
  expect(next).toBe(map);
  return result.type === "refused" ? `${result.code}: ${result.message}` : "none";
}

test("the replication factor can rise to the number of active nodes, and can be lowered only by force", () => {
  const raised = after(clusterOf(3), factor(5));
  expect(raised.replicationFactor).toBe(5);
  expect(after(raised, factor(5))).toBe(raised);
  expect(refusal(raised, factor(3))).toMatch(/deletes replicas.*--force/);
  expect(after(raised, factor(3, true)).replicationFactor).toBe(3);
  const draining = after(clusterOf(3), { type: "set-node-state", node: 1, state: "draining" });
  expect(refusal(draining, factor(5, true))).toMatch(/needs 5 active nodes, and the cluster has 4/);
});

test("the replication factor must be compatible with each keyspace's R and W", () => {
  expect(refusal(clusterOf(5, 2, 4), factor(3, true))).toMatch(/carts has R=2 and W=4/);
  expect(refusal(clusterOf(3, 2), factor(4))).toMatch(/could miss acknowledged writes/);
  expect(after(clusterOf(3, 2), factor(4, true)).replicationFactor).toBe(4);
  expect(after(clusterOf(3, 1), factor(5)).replicationFactor).toBe(5);
});

test("while the replication factor changes, R and W must be valid for both the old and the new replica set", () => {
  const lowering = after(clusterOf(5), factor(3, true));
  for (const command of [create("other", 4, 1), alter({ r: 4 })])
    expect(refusal(lowering, command)).toMatch(/^FIELD_INVALID: r: .*factor \(3\)/);
  for (const command of [create("other", 2, 2), alter({ r: 2, w: 2 })])
    expect(refusal(lowering, command)).toMatch(/still has 5 replicas/);
  expect(refusal(after(clusterOf(3), factor(5)), alter({ w: 4 }))).toMatch(/a shard has 3/);
});

test("altering a keyspace changes only the given settings, and is idempotent", () => {
  const altered = after(clusterOf(3), alter({ w: 3 }));
  const quorum = { r: "quorum", w: 3, sloppy: true };
  expect(altered.keyspaces[1]).toEqual({ name: "carts", number: 2, defaultTtlMs: 7, quorum });
  expect(after(altered, alter({ w: 3 }))).toBe(altered);
  const cleared = after(altered, alter({ defaultTtlMs: 0 }));
  expect(cleared.keyspaces[1]).toEqual({ name: "carts", number: 2, defaultTtlMs: 0, quorum });
});

test("a read quorum that could miss earlier writes must be forced, unless R + W > N no longer applies", () => {
  expect(refusal(clusterOf(3), alter({ r: 1, w: 3 }))).toMatch(/raise W first/);
  const changes = [{ r: 1, w: 3, isForced: true }, { r: 1 }];
  for (const change of changes)
    expect(after(clusterOf(3), alter(change)).keyspaces[1]?.quorum?.r).toBe(1);
});

test("a Raft keyspace has no R or W, and an unknown one cannot be altered", () => {
  const map = clusterOf(3);
  expect(refusal(map, alter({ name: "default", defaultTtlMs: 1, r: 1 }))).toMatch(/^NOT_QUORUM/);
  expect(refusal(map, alter({ name: "other", defaultTtlMs: 1 }))).toMatch(/^KEYSPACE_UNKNOWN/);
});

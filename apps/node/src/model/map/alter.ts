/** The commands that change the replication factor and the settings of a keyspace. */

import { isDeepStrictEqual } from "node:util";
import type { ClusterMap, MapKeyspace, QuorumLevel, QuorumSettings } from "./cluster-map.js";
import {
  changed,
  done,
  type FieldsOf,
  type MapChange,
  refuse,
  requireKeyspace,
} from "./map-command.js";

type Levels = Pick<QuorumSettings, "r" | "w">;

/** The balancer carries the change out, with the same moves as for a node that joins or leaves. */
export function setReplicationFactor(
  map: ClusterMap,
  { factor, isForced }: FieldsOf<"set-replication-factor">,
): MapChange {
  const before = map.replicationFactor;
  if (factor === before) return done(map);
  const active = map.nodes.filter(({ state }) => state === "active").length;
  if (factor > active) {
    const message = `a replication factor of ${factor} needs ${factor} active nodes, and the cluster has ${active}: add nodes first`;
    throw refuse("CLUSTER_STATE", message);
  }
  for (const { name, quorum } of map.keyspaces) {
    if (quorum === undefined) continue;
    const has = `keyspace ${name} has ${levelsText(quorum)}`;
    if ([quorum.r, quorum.w].some((level) => countOf(level, factor) > factor)) {
      const message = `${has}, which needs more than ${factor} replicas: lower that first, with titan keyspace alter`;
      throw refuse("CLUSTER_STATE", message, { keyspace: name });
    }
    if (!isForced && overlaps(quorum, before) && !overlaps(quorum, factor)) {
      const message = `${has}, so with ${factor} replicas its reads could miss acknowledged writes: raise R or W first, with titan keyspace alter, or use --force`;
      throw refuse("CLUSTER_STATE", message, { keyspace: name });
    }
  }
  if (factor < before && !isForced) {
    const message = `lowering the replication factor from ${before} to ${factor} deletes replicas, so the cluster tolerates fewer failures: use --force`;
    throw refuse("CLUSTER_STATE", message);
  }
  return changed(map, { replicationFactor: factor });
}

export function alterKeyspace(map: ClusterMap, command: FieldsOf<"alter-keyspace">): MapChange {
  const before = requireKeyspace(map, command.name);
  const { defaultTtlMs = before.defaultTtlMs, r, w } = command;
  const quorum = (r ?? w) === undefined ? undefined : alterLevels(map, before, command);
  const after = { ...before, defaultTtlMs, ...(quorum && { quorum }) };
  if (isDeepStrictEqual(after, before)) return done(map);
  return changed(map, { keyspaces: map.keyspaces.map((one) => (one === before ? after : one)) });
}

function alterLevels(
  map: ClusterMap,
  { name, quorum: before }: MapKeyspace,
  command: FieldsOf<"alter-keyspace">,
): QuorumSettings {
  if (before === undefined) {
    const message = `keyspace ${name} is replicated by Raft: only a quorum keyspace has R and W`;
    throw refuse("NOT_QUORUM_KEYSPACE", message, { keyspace: name });
  }
  const { r = before.r, w = before.w } = command;
  const after = { ...before, r, w };
  if (r === before.r && w === before.w) return before;
  checkLevels(map, after);
  const { fewest, most } = replicaCounts(map);
  for (const field of ["r", "w"] as const) {
    const needed = countOf(after[field], fewest);
    if (after[field] === before[field] || needed <= fewest) continue;
    const message = `${field}: needs ${needed} replicas, and a shard has ${fewest}: add nodes and wait for their replicas`;
    throw refuse("FIELD_INVALID", message, { field });
  }
  const keepsOverlap = overlaps(before, most) && overlaps(after, most);
  if (keepsOverlap && !overlaps({ r, w: before.w }, most) && !command.isForced) {
    const message =
      `with R=${levelText(r)}, reads could miss the writes that were made with W=${levelText(before.w)}: ` +
      "raise W first, and lower R once the replicas have been repaired (--repair-interval); or use --force";
    throw refuse("CLUSTER_STATE", message, { keyspace: name });
  }
  return after;
}

/** Refuses levels that do not fit the replication factor, which may be changing. */
export function checkLevels(map: ClusterMap, levels: Levels): void {
  const factor = map.replicationFactor;
  for (const field of ["r", "w"] as const) {
    if (countOf(levels[field], factor) <= factor) continue;
    const message = `${field}: must be from 1 to the replication factor (${factor}), not ${levels[field]}`;
    throw refuse("FIELD_INVALID", message, { field });
  }
  const { most } = replicaCounts(map);
  if (overlaps(levels, factor) && !overlaps(levels, Math.max(factor, most))) {
    const message = `a shard still has ${most} replicas, so with ${levelsText(levels)} reads could miss acknowledged writes: wait until all have ${factor}`;
    throw refuse("CLUSTER_STATE", message);
  }
}

/** The smallest and the largest number of replicas that any shard has. */
function replicaCounts({ shards }: ClusterMap): { fewest: number; most: number } {
  const counts = shards.map(({ replicas }) => replicas.length);
  return { fewest: Math.min(...counts), most: Math.max(...counts) };
}

export function countOf(level: QuorumLevel, replicas: number): number {
  if (typeof level === "number") return level;
  return level === "all" ? replicas : Math.floor(replicas / 2) + 1;
}

function overlaps({ r, w }: Levels, replicas: number): boolean {
  return countOf(r, replicas) + countOf(w, replicas) > replicas;
}

function levelText(level: QuorumLevel): string {
  return level === "quorum" ? "majority" : String(level);
}

function levelsText({ r, w }: Levels): string {
  return `R=${levelText(r)} and W=${levelText(w)}`;
}

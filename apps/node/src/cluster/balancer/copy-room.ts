/**
 * Checks that nodes have the disk space and the memory for a new replica, before it is copied.
 *
 * While a node is silent and is not leaving, replicas move without an operator, so a copy needs room
 * for the worst case. In a leave, or while all nodes respond, it needs only room for the finished replica.
 * For example, a shard of 4 GiB needs 9 GiB to be rebuilt automatically, and 4 GiB to be moved.
 * Where a size is not measured, the first case takes an estimate, and the second a lower bound.
 */
import { formatSize } from "@titan/platform";
import { nodeOf } from "../../model/map/cluster-map.js";
import { hostOfNode } from "../../model/map/zones.js";
import type { ClusterFacts, Move } from "./facts.js";
import { silentNodes } from "./lost-nodes.js";

/** A snapshot is saved as a file and then unpacked, and writes arrive meanwhile. */
const REBUILD_DISK_FACTOR = 2.25;
/** The memory that a key is assumed to take if the sender has a disk index. */
const KEY_BYTES = 128;
/** No key takes less in a memory index. */
const MIN_KEY_BYTES = 64;
/** A full node makes all its shards refuse new keys, so an automatic rebuild leaves this share free. */
const MEMORY_RESERVE = 0.1;

interface Size {
  readonly snapshotBytes: number;
  readonly diskBytes: number;
  readonly memoryBytes: number;
}

/**
 * Why the receiver cannot take a replica, and the remedy.
 * @param beside the moves that begin together with this one
 */
export function lackOfRoom(
  facts: ClusterFacts,
  move: Move,
  beside: readonly Move[] = [],
): string | undefined {
  const { shard, add, remove } = move;
  const { map, reports, recentCopies = [] } = facts;
  if (add === undefined) return undefined;
  const [node, report] = [nodeOf(map, add), reports?.get(add)];
  if (node === undefined || report === undefined) return undefined;
  let { diskBytes, memoryBytes } = roomFor(facts, move);
  for (const other of [...copiesUnderWay(facts), ...recentCopies, ...beside]) {
    const receiver = other.add === undefined ? undefined : nodeOf(map, other.add);
    // The nodes of one host may share a disk.
    if (receiver === undefined || hostOfNode(receiver) !== hostOfNode(node)) continue;
    const size = roomFor(facts, other);
    diskBytes += size.diskBytes;
    if (receiver === node && !recentCopies.includes(other)) memoryBytes += size.memoryBytes;
  }
  const { diskBytes: freeBytes = Infinity, keyMemory } = report.room ?? {};
  if (report.isDiskLow === true || freeBytes < diskBytes) {
    return `node ${node.id}, which needs ${shown(diskBytes)} of disk space above --min-free-bytes for shard ${shard} and has ${shown(freeBytes)}: free some, or add a node`;
  }
  const isAutomatic =
    remove !== undefined && !facts.reachable.has(remove) && nodeOf(map, remove)?.state === "active";
  if (isAutomatic) memoryBytes += MEMORY_RESERVE * (keyMemory?.maxBytes ?? 0);
  const freeMemory = keyMemory === undefined ? Infinity : keyMemory.maxBytes - keyMemory.usedBytes;
  if (freeMemory < memoryBytes) {
    return `node ${node.id}, which needs ${shown(memoryBytes)} of key memory for shard ${shard} and has ${shown(freeMemory)}: restart it with a higher --max-key-memory or with --index disk, or add a node`;
  }
  if (report.writeRate === undefined || !needsMargin(facts, move)) return undefined;
  return `node ${node.id}, which is too near its memory limit to take shard ${shard}: raise --max-memory, or add a node`;
}

/** The leader writes a snapshot to a file before it sends it. */
export function lackOfRoomToSend(facts: ClusterFacts, shard: number): string | undefined {
  const leader = facts.shards.get(shard)?.leader;
  if (leader === undefined) return undefined;
  const freeBytes = facts.reports?.get(leader)?.room?.diskBytes ?? Infinity;
  const { snapshotBytes } = sizeOf(facts, shard, "estimate");
  if (freeBytes >= snapshotBytes) return undefined;
  return `node ${nodeOf(facts.map, leader)?.id}, which needs ${shown(snapshotBytes)} of disk space above --min-free-bytes to send shard ${shard} and has ${shown(freeBytes)}: free some`;
}

function needsMargin(facts: ClusterFacts, { remove }: Move): boolean {
  const isLeave = remove !== undefined && nodeOf(facts.map, remove)?.state === "draining";
  return !isLeave && silentNodes(facts).some(({ state }) => state === "active");
}

/** The room that a move needs on its receiver. */
function roomFor(facts: ClusterFacts, move: Move): Size {
  const estimate = sizeOf(facts, move.shard, "estimate");
  if (needsMargin(facts, move))
    return { ...estimate, diskBytes: REBUILD_DISK_FACTOR * estimate.diskBytes };
  const least = sizeOf(facts, move.shard, "lower bound");
  // During an upgrade, the cluster drains a lost node without an operator, which must not fill a disk.
  const isRebuild = move.remove !== undefined && !facts.reachable.has(move.remove);
  return isRebuild ? { ...least, diskBytes: estimate.diskBytes } : least;
}

function copiesUnderWay({ map }: ClusterFacts): readonly Move[] {
  return map.shards
    .filter(({ move }) => move !== undefined)
    .map(({ shard, move }) => ({ shard, add: move?.add, remove: move?.remove }));
}

/** What a new replica takes, judging by the leader's. */
function sizeOf(
  { shards, reports }: ClusterFacts,
  shard: number,
  basis: "estimate" | "lower bound",
): Size {
  const leader = shards.get(shard)?.leader;
  const report = leader === undefined ? undefined : reports?.get(leader);
  const status = report?.shards.find((one) => one.shard === shard);
  if (report === undefined || status === undefined) {
    return { snapshotBytes: 0, diskBytes: 0, memoryBytes: 0 };
  }
  const { keyMemory, quorumBytes = 0 } = report.room ?? {};
  const quorumKeys = (report.quorum?.keys ?? 0) + (report.quorum?.tombstones ?? 0);
  const snapshotBytes = status.liveBytes + status.deadBytes;
  const measuredBytes = keyMemory && status.indexBytes;
  if (basis === "lower bound") {
    const { keys, quorumRecords = 0 } = status;
    // The size of the shard's quorum records is known only if the leader has no others.
    const hasAll = quorumRecords > 0 && quorumRecords >= quorumKeys;
    return {
      snapshotBytes,
      diskBytes: snapshotBytes + (hasAll ? quorumBytes : 0),
      memoryBytes: (measuredBytes ?? keys * MIN_KEY_BYTES) + quorumRecords * MIN_KEY_BYTES,
    };
  }
  // A node has one store for its quorum data, which is divided by the shards' numbers of records.
  const share =
    status.quorumRecords === undefined
      ? 1 / report.shards.length
      : status.quorumRecords / Math.max(1, quorumKeys);
  const allKeys = report.shards.reduce((sum, { keys }) => sum + keys, quorumKeys);
  const keyBytes = keyMemory === undefined ? KEY_BYTES : keyMemory.usedBytes / Math.max(1, allKeys);
  const indexBytes = measuredBytes ?? status.keys * keyBytes;
  return {
    snapshotBytes,
    diskBytes: snapshotBytes + share * quorumBytes,
    memoryBytes: indexBytes + share * quorumKeys * keyBytes,
  };
}

function shown(bytes: number): string {
  return formatSize(Math.max(0, Math.ceil(bytes)));
}

/**
 * Checks that a node has the disk space and the memory for a new replica, before it is copied.
 * There are two cases:
 * - A node is unresponsive and is not leaving. Replicas then move without an operator, so a copy
 *   needs room for the worst case. Sizes that are not measured are estimated.
 * - A node is leaving, or all nodes respond. A copy then needs room only for the finished replica.
 *   For sizes that are not measured, a lower bound is used.
 *
 * For example, a shard of 4 GiB needs 9 GiB to be rebuilt automatically, and 4 GiB to be moved.
 *
 * A move that only separates hosts must also leave a part of the receiver's room free. A cluster
 * begins such moves by itself after an upgrade, and they can put all its data on one node.
 */
import { formatSize } from "@titan/platform";
import type { BlockedWork } from "@titan/platform/status-sentences";
import { type MapNode, nodeOf } from "../../model/map/cluster-map.js";
import { hostOfNode, separatesHosts } from "../../model/map/zones.js";
import { isBlocked } from "./blocked-nodes.js";
import type { ClusterFacts, Move } from "./facts.js";
import { silentNodes } from "./lost-nodes.js";

/**
 * A rebuild needs this multiple of the shard's size, because a snapshot is saved as a file and then
 * unpacked, and writes arrive meanwhile.
 */
const REBUILD_DISK_FACTOR = 2.25;
/** The memory that a key is assumed to take if the sender has a disk index. */
const KEY_BYTES = 128;
/** The minimum memory that a key takes in an in-memory index. */
const MIN_KEY_BYTES = 64;
/**
 * The fraction of key memory that an automatic rebuild leaves free while several nodes are silent,
 * because a node that fills up refuses new keys in all its shards.
 */
const MEMORY_RESERVE = 0.1;
/** The fraction of a node's key memory and disk space that a move leaves free if it only separates hosts. */
const SEPARATION_RESERVE = 0.25;

/** The node that a move waits for, with what it lacks, and the remedy. */
export type Lack = Omit<BlockedWork, "kinds">;

interface Size {
  readonly snapshotBytes: number;
  readonly diskBytes: number;
  readonly memoryBytes: number;
}

/**
 * Returns why the receiving node has no room for a replica, or undefined if it has room.
 * @param beside the moves that begin together with this one
 */
export function lackOfRoom(
  facts: ClusterFacts,
  move: Move,
  beside: readonly Move[] = [],
): Lack | undefined {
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
  const { diskBytes: freeBytes = Infinity, keyMemory, quorumBytes = 0 } = report.room ?? {};
  let goal = `shard ${shard}`;
  if (onlySeparatesHosts(facts, move)) {
    const heldBytes = report.shards.reduce((sum, one) => sum + one.liveBytes + one.deadBytes, 0);
    if (freeBytes < Infinity)
      diskBytes += SEPARATION_RESERVE * (freeBytes + heldBytes + quorumBytes);
    memoryBytes += SEPARATION_RESERVE * (keyMemory?.maxBytes ?? 0);
    goal += " (a move that only separates hosts must leave a quarter free)";
  }
  if (report.isDiskLow === true || freeBytes < diskBytes) {
    return {
      cause: `node ${node.id}, which needs ${shown(diskBytes)} of disk space above --min-free-bytes for ${goal} and has ${shown(freeBytes)}`,
      remedy: "free some, or add a node",
    };
  }
  if (isBlocked(facts, add)) {
    return {
      cause: `node ${node.id}, which cannot write`,
      remedy: "repair its disk",
      remedyKind: "repair",
    };
  }
  const isRepair =
    remove === undefined || !facts.reachable.has(remove) || nodeOf(map, remove)?.state !== "active";
  if (report.isOutgrown === true && !isRepair) {
    return {
      cause: `node ${node.id}, whose replicas have filled its disk before`,
      remedy: "enlarge the disk, or restart the node with a lower --weight",
    };
  }
  const isAutomatic =
    remove !== undefined && !facts.reachable.has(remove) && nodeOf(map, remove)?.state === "active";
  if (isAutomatic && silentNodes(facts).length > 1) {
    memoryBytes += MEMORY_RESERVE * (keyMemory?.maxBytes ?? 0);
  }
  const freeMemory = keyMemory === undefined ? Infinity : keyMemory.maxBytes - keyMemory.usedBytes;
  if (freeMemory < memoryBytes) {
    return {
      cause: `node ${node.id}, which needs ${shown(memoryBytes)} of key memory for ${goal} and has ${shown(freeMemory)}`,
      remedy: "restart it with a higher --max-key-memory or with --index disk, or add a node",
    };
  }
  if (report.writeRate === undefined || !needsMargin(facts, move)) return undefined;
  return {
    cause: `node ${node.id}, which is too near its memory limit to take shard ${shard}`,
    remedy: "raise --max-memory, or add a node",
  };
}

/**
 * Like `lackOfRoom`, but checks the shard's leader, which writes the snapshot to a file before it
 * sends it.
 */
export function lackOfRoomToSend(facts: ClusterFacts, shard: number): Lack | undefined {
  const leader = facts.shards.get(shard)?.leader;
  if (leader === undefined) return undefined;
  const freeBytes = facts.reports?.get(leader)?.room?.diskBytes ?? Infinity;
  const { snapshotBytes } = sizeOf(facts, shard, "estimate");
  if (freeBytes >= snapshotBytes) return undefined;
  return {
    cause: `node ${nodeOf(facts.map, leader)?.id}, which needs ${shown(snapshotBytes)} of disk space above --min-free-bytes to send shard ${shard} and has ${shown(freeBytes)}`,
    remedy: "free some",
  };
}

/**
 * Whether a move takes a working replica to a host that has fewer replicas of its shard, without
 * spreading the shard over more of the zones that `--zone` names.
 */
function onlySeparatesHosts({ map, reachable }: ClusterFacts, move: Move): boolean {
  const { shard, add, remove } = move;
  if (add === undefined || remove === undefined || !separatesHosts(map)) return false;
  const [from, to] = [nodeOf(map, remove), nodeOf(map, add)];
  if (from?.state !== "active" || !reachable.has(remove) || to === undefined) return false;
  const others = (map.shards[shard]?.replicas ?? [])
    .filter((number) => number !== remove)
    .flatMap((number) => nodeOf(map, number) ?? []);
  const onHostOf = (node: MapNode): number =>
    others.filter((other) => hostOfNode(other) === hostOfNode(node)).length;
  const inZoneOf = ({ zone }: MapNode): number =>
    others.filter((other) => zone !== "" && other.zone === zone).length;
  return onHostOf(to) < onHostOf(from) && inZoneOf(to) >= inZoneOf(from);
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
  // Draining a lost node rebuilds its replicas, which must not fill a disk.
  const isRebuild = move.remove !== undefined && !facts.reachable.has(move.remove);
  return isRebuild ? { ...least, diskBytes: estimate.diskBytes } : least;
}

function copiesUnderWay({ map }: ClusterFacts): readonly Move[] {
  return map.shards
    .filter(({ move }) => move !== undefined)
    .map(({ shard, move }) => ({ shard, add: move?.add, remove: move?.remove }));
}

/**
 * The disk space and memory that a new replica needs, based on the size of the leader's replica.
 */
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
    // The size of the shard's quorum records is known only if they are all the quorum records on
    // the leader.
    const hasAll = quorumRecords > 0 && quorumRecords >= quorumKeys;
    return {
      snapshotBytes,
      diskBytes: snapshotBytes + (hasAll ? quorumBytes : 0),
      memoryBytes: (measuredBytes ?? keys * MIN_KEY_BYTES) + quorumRecords * MIN_KEY_BYTES,
    };
  }
  // A node keeps the quorum data of all shards in one store. Estimate this shard's share from its
  // number of records.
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

/**
 * Applies a command to the cluster map. All members of the meta group run this pure function. A
 * command that is already in effect succeeds, and a refused one changes nothing.
 */

import { isDeepStrictEqual } from "node:util";
import { DEFAULT_KEYSPACE, KEYSPACE_NAME, MAX_KEYSPACE_NUMBER } from "../kv/keyspace.js";
import { alterKeyspace, checkLevels, setReplicationFactor } from "./alter.js";
import { forgetBackups, reportBackup } from "./backups.js";
import { changeAccess, withoutGrantsOn } from "./change-access.js";
import {
  assertMap,
  type Claim,
  type ClusterMap,
  hasReplicas,
  holdersOf,
  type MapNode,
  NO_CLAIM,
  nodeById,
  nodeOf,
  type ShardMove,
} from "./cluster-map.js";
import { FEATURE_LEVELS, featureLevelOf } from "./feature-level.js";
import {
  changed,
  done,
  type FieldsOf,
  factsOf,
  fenced,
  type MapChange,
  type MapCommand,
  MapRefusal,
  type MapResult,
  type NodeFacts,
  refuse,
  requireKeyspace,
  requireShard,
  withShard,
} from "./map-command.js";
import { beginSplit, cancelSplit, finishSplit, growShards, setAutoSplit } from "./splits.js";
import { changeStandby } from "./standby.js";

export const MAX_KEYSPACES = 1024;
/**
 * Matches the keyspace in which an unfinished restore keeps its progress. One such keyspace is
 * exempt from `MAX_KEYSPACES`.
 */
export const RESTORE_KEYSPACE = /^titan-restore-[0-9a-f]{16}$/;
const MAX_NODES = 1000;

/**
 * @param map undefined before the first command
 * @returns the map to continue with, which is the same object when nothing changed
 */
export function applyMapCommand(
  map: ClusterMap | undefined,
  command: MapCommand,
): { readonly map: ClusterMap | undefined; readonly result: MapResult } {
  try {
    const next = command.type === "found" ? found(map, command.map) : change(map, command);
    if (next.map !== map) assertMap(next.map);
    return { map: next.map, result: { type: "done", epoch: next.map.epoch, number: next.number } };
  } catch (error) {
    if (!(error instanceof MapRefusal)) throw error;
    return { map, result: error.result };
  }
}

function found(map: ClusterMap | undefined, first: ClusterMap): MapChange {
  if (map === undefined) return { map: first, number: undefined };
  if (map.clusterId === first.clusterId) return done(map);
  throw refuse("WRONG_CLUSTER", `this is cluster ${map.clusterId}, not ${first.clusterId}`, {
    cluster_id: map.clusterId,
    expected: first.clusterId,
  });
}

function change(
  map: ClusterMap | undefined,
  command: Exclude<MapCommand, { readonly type: "found" }>,
): MapChange {
  // This is temporary: the leader is about to commit the initial map.
  if (map === undefined) throw refuse("NO_LEADER", "the cluster is being founded");
  if ("ifEpoch" in command) checkEpoch(map, command.ifEpoch);
  switch (command.type) {
    case "add-node":
      return addNode(map, command);
    case "update-node":
      return updateNode(map, requireNode(map, command.node), command);
    case "claim-node":
      return claimNode(map, requireNode(map, command.node), command.claim);
    case "set-node-state":
      return setNodeState(map, command);
    case "force-leave":
      return forceLeave(map, command.node);
    case "create-keyspace":
      return createKeyspace(map, command);
    case "create-quorum-keyspace":
      return createQuorumKeyspace(map, command);
    case "begin-restore":
      return beginRestore(map, command);
    case "alter-keyspace":
      return alterKeyspace(map, command);
    case "set-replication-factor":
      return setReplicationFactor(map, command);
    case "fence-quorum":
      return fenced(changed(map, {}));
    case "set-quota":
      return setQuota(map, command);
    case "drop-keyspace":
      return dropKeyspace(map, command.name);
    case "finish-drop-keyspace":
      return finishDrop(map, command.keyspace);
    case "change-access":
      return changeAccess(map, command);
    case "begin-move":
      return beginMove(map, command.shard, command.move);
    case "finish-move":
      return finishMove(map, command);
    case "set-replica-order":
      return setReplicaOrder(map, command.shard, command.replicas);
    case "grow-shards":
      return growShards(map, command);
    case "set-auto-split":
      return setAutoSplit(map, command);
    case "begin-split":
      return beginSplit(map, command.shard);
    case "finish-split":
      return finishSplit(map, command);
    case "cancel-split":
      return cancelSplit(map, command);
    case "claim-standby":
    case "update-standby":
    case "promote-standby":
      return changeStandby(map, command);
    case "report-backup":
      return reportBackup(map, command);
    case "forget-backups":
      return forgetBackups(map, command.target);
    case "pause-balancer":
      if (map.isBalancerPaused === command.isPaused) return done(map);
      return changed(map, { isBalancerPaused: command.isPaused });
    case "raise-feature-level":
      return raiseLevel(map, command.level);
  }
}

function checkEpoch({ epoch }: ClusterMap, expected: number | undefined): void {
  if (expected === undefined || expected === epoch) return;
  const message = `the map has changed: it has epoch ${epoch}, not ${expected}`;
  throw refuse("CLUSTER_STATE", message, { epoch: String(epoch) });
}

function addNode(
  map: ClusterMap,
  { id, joinToken, featureLevel, ...facts }: FieldsOf<"add-node">,
): MapChange {
  const level = featureLevelOf(map);
  if (featureLevel === undefined && level > 0) {
    // The node that took the request did not know of the level yet, and left the field out.
    const message = `the cluster has begun to use features of level ${level}: ask again`;
    throw refuse("PEER_UNREACHABLE", message, { node_id: id });
  }
  if ((featureLevel ?? 0) < level) {
    const message =
      `node ${id} runs an earlier release than the cluster, which uses features of level ${level}: start it with ` +
      "the release that the other nodes run";
    throw refuse("CLUSTER_STATE", message, { node_id: id });
  }
  const same = map.nodes.find((node) => node.joinToken === joinToken);
  if (same !== undefined) {
    if (same.state === "left") {
      const message = `node ${same.id} has left the cluster for good: start it with an empty --data-dir`;
      throw refuse("CLUSTER_STATE", message, { node_id: same.id });
    }
    if (same.id !== id) {
      throw refuse("CLUSTER_STATE", `this node is ${same.id} in the cluster, not ${id}`);
    }
    return { ...updateNode(map, same, facts), number: same.number };
  }
  if (nodeById(map, id) !== undefined) {
    const how = map.keyspaces.some(({ quorum }) => quorum !== undefined)
      ? `titan leave ${id} --force, which gives up the quorum writes that only it had`
      : `titan leave ${id}, or wait for --replace-after`;
    const message =
      `there is a node ${id} already, with another data directory. If that one has lost its disk, remove it ` +
      `first (${how}). Otherwise, start this node with another --node-id`;
    throw refuse("NODE_ID_IN_USE", message, { node_id: id });
  }
  requireFreeAddresses(map, undefined, facts);
  if (map.nodes.length >= MAX_NODES) {
    throw refuse("CLUSTER_STATE", `a cluster has at most ${MAX_NODES} nodes in its life`);
  }
  const number = map.nextNodeNumber;
  const node: MapNode = { number, id, ...factsOf(facts), state: "active", joinToken };
  return changed(map, { nodes: [...map.nodes, node], nextNodeNumber: number + 1 }, number);
}

function updateNode(map: ClusterMap, node: MapNode, facts: NodeFacts): MapChange {
  if (isDeepStrictEqual(factsOf(node), factsOf(facts))) return done(map);
  if (node.state === "left") throw refuse("CLUSTER_STATE", `node ${node.id} has left the cluster`);
  requireFreeAddresses(map, node.number, facts);
  return withNode(map, { ...node, ...factsOf(facts) });
}

function claimNode(map: ClusterMap, node: MapNode, claim: Claim): MapChange {
  const held = node.claim ?? NO_CLAIM;
  if (claim.generation > held.generation) return withNode(map, { ...node, claim });
  if (claim.token === held.token) return done(map);
  throw refuse("CLUSTER_STATE", `node ${node.id} has started on another copy of its data`);
}

/**
 * Refuses addresses that another node has, because the two nodes would be mistaken for each other.
 */
function requireFreeAddresses(map: ClusterMap, self: number | undefined, facts: NodeFacts): void {
  const { grpcAddr, raftAddr } = facts;
  for (const node of map.nodes) {
    if (node.number === self || node.state === "left") continue;
    const isTaken = node.raftAddr === raftAddr || node.grpcAddr === grpcAddr;
    if (!isTaken) continue;
    const address = node.raftAddr === raftAddr ? raftAddr : grpcAddr;
    if (node.state === "draining") {
      // The address will soon be free, and this code makes the joining node ask again.
      const message = `node ${node.id} has been at ${address} and is leaving: the address is free once it has left`;
      throw refuse("PEER_UNREACHABLE", message, { node_id: node.id });
    }
    const message =
      `node ${node.id} is at ${address} already. If it is lost for good, remove it first (titan leave ${node.id}). ` +
      "Otherwise, give each node an address of its own, and advertise one that the others can dial " +
      "(--advertise-grpc-addr, --advertise-raft-addr)";
    throw refuse("CLUSTER_STATE", message, { node_id: node.id });
  }
}

function setNodeState(
  map: ClusterMap,
  { node: number, state, ifState }: FieldsOf<"set-node-state">,
): MapChange {
  const node = requireNode(map, number);
  if (node.state === state) return done(map);
  if (ifState !== undefined && node.state !== ifState) {
    throw refuse("CLUSTER_STATE", `node ${node.id} is ${node.state}, not ${ifState}`);
  }
  if (node.state === "left") {
    throw refuse("CLUSTER_STATE", `node ${node.id} has left the cluster for good`);
  }
  const others = map.nodes.filter((one) => one.number !== number && one.state === "active");
  if (state !== "active" && others.length === 0) {
    throw refuse("CLUSTER_STATE", `node ${node.id} is the last active node: add another one first`);
  }
  if (state === "left" && hasReplicas(map, number)) {
    throw refuse("CLUSTER_STATE", `node ${node.id} still keeps replicas of shards`);
  }
  const { isForced: _, ...unforced } = node;
  return withNode(map, { ...unforced, state });
}

function forceLeave(map: ClusterMap, number: number): MapChange {
  const { state, isForced } = requireNode(map, number);
  if (state === "left" || isForced === true) return done(map);
  const draining = setNodeState(map, { node: number, state: "draining" }).map;
  return withNode(map, { ...requireNode(draining, number), isForced: true });
}

function createKeyspace(
  map: ClusterMap,
  { name, defaultTtlMs }: FieldsOf<"create-keyspace">,
): MapChange {
  if (!KEYSPACE_NAME.test(name)) {
    const message = 'keyspace.name: 1 to 64 of a-z, 0-9, "-", "_", beginning with a letter';
    throw refuse("FIELD_INVALID", message, { field: "keyspace.name" });
  }
  if (map.keyspaces.some((keyspace) => keyspace.name === name)) {
    throw refuse("KEYSPACE_EXISTS", `there is a keyspace ${name} already`, { keyspace: name });
  }
  const number = map.nextKeyspaceNumber;
  const hasExtra =
    featureLevelOf(map) >= FEATURE_LEVELS.restoreSteps &&
    [...map.keyspaces, { name }].some((one) => RESTORE_KEYSPACE.test(one.name));
  if (map.keyspaces.length >= MAX_KEYSPACES + Number(hasExtra) || number > MAX_KEYSPACE_NUMBER) {
    const message =
      number > MAX_KEYSPACE_NUMBER
        ? "no numbers are left for keyspaces: they are never used again"
        : `there are ${MAX_KEYSPACES} keyspaces already`;
    throw refuse("CLUSTER_STATE", message);
  }
  const keyspaces = [...map.keyspaces, { name, number, defaultTtlMs }];
  return changed(map, { keyspaces, nextKeyspaceNumber: number + 1 }, number);
}

function createQuorumKeyspace(
  before: ClusterMap,
  { quorum, secret, ...command }: FieldsOf<"create-quorum-keyspace">,
): MapChange {
  const { map, number } = createKeyspace(before, command);
  // The replication factor may have changed since the request was checked.
  if (featureLevelOf(map) >= FEATURE_LEVELS.alterations) checkLevels(map, quorum);
  const keyspaces = map.keyspaces.map((one) => (one.number === number ? { ...one, quorum } : one));
  const quorumSecret = map.quorumSecret ?? secret;
  return { map: { ...map, keyspaces, quorumSecret, quorumFence: map.epoch }, number };
}

function beginRestore(
  before: ClusterMap,
  { name, number, fills }: FieldsOf<"begin-restore">,
): MapChange {
  if (before.keyspaces.some((one) => one.name === name && one.number === number))
    return done(before);
  if (before.keyspaces.some((one) => one.fills?.some((other) => fills.includes(other))))
    throw refuse("CLUSTER_STATE", "another restore is unfinished: resume it, or abandon it");
  // Otherwise a delayed copy of the command could close the keyspaces of a finished restore.
  if (number !== before.nextKeyspaceNumber) {
    const message = "a keyspace was created while the restore began: try again";
    throw refuse("CLUSTER_STATE", message, { restore: "outdated" });
  }
  const { map } = createKeyspace(before, { name, defaultTtlMs: 0 });
  const keyspaces = map.keyspaces.map((one) => (one.number === number ? { ...one, fills } : one));
  return { map: { ...map, keyspaces }, number };
}

function dropKeyspace(map: ClusterMap, name: string): MapChange {
  if (name === DEFAULT_KEYSPACE) {
    const message = `name: the keyspace ${DEFAULT_KEYSPACE} cannot be dropped`;
    throw refuse("FIELD_INVALID", message, { field: "name" });
  }
  const dropped = requireKeyspace(map, name);
  return changed(map, {
    keyspaces: map.keyspaces.filter((keyspace) => keyspace !== dropped),
    droppedKeyspaces: [...map.droppedKeyspaces, dropped.number],
    ...(map.access && { access: withoutGrantsOn(map.access, name) }),
  });
}

function finishDrop(map: ClusterMap, keyspace: number): MapChange {
  const droppedKeyspaces = map.droppedKeyspaces.filter((one) => one !== keyspace);
  const isKnown = droppedKeyspaces.length < map.droppedKeyspaces.length;
  return isKnown ? changed(map, { droppedKeyspaces }) : done(map);
}

function raiseLevel(map: ClusterMap, featureLevel: number): MapChange {
  return featureLevelOf(map) >= featureLevel ? done(map) : changed(map, { featureLevel });
}

function beginMove(map: ClusterMap, number: number, move: ShardMove): MapChange {
  const shard = requireShard(map, number);
  if (shard.move !== undefined) {
    if (isSameMove(shard.move, move)) return done(map);
    throw refuse("CLUSTER_STATE", `shard ${number} is being moved already`);
  }
  if (shard.split !== undefined) throw refuse("CLUSTER_STATE", `shard ${number} is being split`);
  const { add, remove } = move;
  if (add === undefined && remove === undefined) {
    throw refuse("CLUSTER_STATE", `a move of shard ${number} that moves nothing`);
  }
  if (add !== undefined) {
    const node = requireNode(map, add);
    if (node.state !== "active") {
      throw refuse("CLUSTER_STATE", `node ${node.id} is ${node.state}: it gets no replicas`);
    }
    if (shard.replicas.includes(add)) {
      throw refuse("CLUSTER_STATE", `node ${node.id} has a replica of shard ${number} already`);
    }
  }
  if (remove !== undefined && !shard.replicas.includes(remove)) {
    throw refuse("CLUSTER_STATE", `node ${remove} has no replica of shard ${number}`);
  }
  if (add === undefined && shard.replicas.length === 1) {
    throw refuse("CLUSTER_STATE", `shard ${number} has one replica only`);
  }
  return fenced(withShard(map, { ...shard, move: { add, remove } }));
}

function finishMove(
  map: ClusterMap,
  { shard: number, move, replicas }: FieldsOf<"finish-move">,
): MapChange {
  const shard = requireShard(map, number);
  if (shard.move === undefined && isDeepStrictEqual(shard.replicas, replicas)) return done(map);
  if (shard.move === undefined || !isSameMove(shard.move, move)) {
    throw refuse("CLUSTER_STATE", `no such move of shard ${number} is under way`);
  }
  if (replicas.length === 0 || !isSelection(replicas, holdersOf(shard))) {
    throw refuse(
      "CLUSTER_STATE",
      `nodes ${replicas.join(", ")} cannot be what keeps shard ${number}`,
    );
  }
  return fenced(withShard(map, { ...shard, replicas, move: undefined }));
}

function setReplicaOrder(map: ClusterMap, number: number, replicas: readonly number[]): MapChange {
  const shard = requireShard(map, number);
  if (isDeepStrictEqual(shard.replicas, replicas)) return done(map);
  if (replicas.length !== shard.replicas.length || !isSelection(replicas, shard.replicas)) {
    throw refuse("CLUSTER_STATE", `not the replicas of shard ${number} in another order`);
  }
  return withShard(map, { ...shard, replicas });
}

function requireNode(map: ClusterMap, number: number): MapNode {
  const node = nodeOf(map, number);
  if (node !== undefined) return node;
  throw refuse("NODE_UNKNOWN", `there is no node ${number}`, { node_id: String(number) });
}

/** Whether each of `nodes` is among `allowed`, and none is named twice. */
function isSelection(nodes: readonly number[], allowed: readonly number[]): boolean {
  return new Set(nodes).size === nodes.length && nodes.every((node) => allowed.includes(node));
}

function isSameMove(a: ShardMove, b: ShardMove): boolean {
  return a.add === b.add && a.remove === b.remove;
}

function withNode(map: ClusterMap, node: MapNode): MapChange {
  const nodes = map.nodes.map((one) => (one.number === node.number ? node : one));
  return changed(map, { nodes });
}

function setQuota(map: ClusterMap, command: FieldsOf<"set-quota">): MapChange {
  const { keyspace } = command;
  const target = map.keyspaces.find(({ name }) => name === keyspace);
  if (target === undefined) {
    const message = `there is no keyspace ${JSON.stringify(keyspace)}`;
    throw refuse("KEYSPACE_UNKNOWN", message, { keyspace });
  }
  const { quota: old = { maxBytes: 0, maxKeys: 0, maxRate: 0 }, ...rest } = target;
  const { maxBytes = old.maxBytes, maxKeys = old.maxKeys, maxRate = old.maxRate } = command;
  const isSame = maxBytes === old.maxBytes && maxKeys === old.maxKeys && maxRate === old.maxRate;
  if (isSame) return done(map);
  const isLimited = maxBytes + maxKeys + maxRate > 0;
  const next = isLimited ? { ...rest, quota: { maxBytes, maxKeys, maxRate } } : rest;
  return changed(map, { keyspaces: map.keyspaces.map((one) => (one === target ? next : one)) });
}

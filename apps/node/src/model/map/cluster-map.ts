/**
 * What all nodes agree on: the members, who keeps which shard, and the keyspaces. The meta group
 * replicates it to every node. It is immutable: a change makes a new map with the next epoch.
 */
import type { AccessState } from "./access-state.js";

/** A `draining` node is being emptied; one that has `left` keeps nothing and never returns. */
export type NodeState = "active" | "draining" | "left";

export interface MapNode {
  /** The node's id in all Raft groups. It is never reused. */
  readonly number: number;
  /** The `--node-id`, which is free again once its node has left. */
  readonly id: string;
  /** The address that clients dial. */
  readonly grpcAddr: string;
  /** The address that peers dial. */
  readonly raftAddr: string;
  /** With "" the node is a zone by itself. */
  readonly zone: string;
  readonly weight: number;
  readonly state: NodeState;
  /** An operator has let it leave without handing over its quorum data. */
  readonly isForced?: boolean | undefined;
  /** Drawn by the node. It tells a repeated join from that of another node with the same id. */
  readonly joinToken: string;
  /** Absent until the node's first restart at feature level 7. */
  readonly claim?: Claim | undefined;
}

/** Identifies the copy of a data directory that last started as a node. */
export interface Claim {
  readonly generation: number;
  readonly token: string;
}

export const NO_CLAIM: Claim = { generation: 0, token: "" };

/** A change of a shard's replicas under way; see balancer. */
export interface ShardMove {
  /** Node that gets a replica; undefined when one is only removed. */
  readonly add: number | undefined;
  /** Node that loses its replica; undefined when one is only added. */
  readonly remove: number | undefined;
}

export interface MapShard {
  readonly shard: number;
  /** First token, in 16 hex digits; the range ends where the next shard's begins. */
  readonly start: string;
  /** Node numbers; the first one should lead. */
  readonly replicas: readonly number[];
  /** The members that the group was founded with. */
  readonly founders: readonly number[];
  readonly move: ShardMove | undefined;
}

export interface MapKeyspace {
  readonly name: string;
  /** The keyspace "default" has 1. Numbers are never reused. */
  readonly number: number;
  readonly defaultTtlMs: number;
  readonly quota?: Quota | undefined;
  /** Absent for a keyspace that is replicated by Raft. */
  readonly quorum?: QuorumSettings | undefined;
}

/** How many of a key's replicas must respond: a count, a majority, or all. */
export type QuorumLevel = number | "quorum" | "all";

export interface QuorumSettings {
  readonly r: QuorumLevel;
  readonly w: QuorumLevel;
  /** Whether other nodes count toward a quorum in place of unreachable replicas. */
  readonly sloppy: boolean;
  /** Whether a node that cannot confirm its access rules may use the saved ones. */
  readonly savedRules?: boolean | undefined;
}

/** Limits of a keyspace; 0 means none. */
export interface Quota {
  readonly maxBytes: number;
  readonly maxKeys: number;
  readonly maxRate: number;
}

export interface ClusterMap {
  readonly clusterId: string;
  /** Grows by one with every change. */
  readonly epoch: number;
  readonly replicationFactor: number;
  /** Virtual nodes per unit of weight. */
  readonly virtualNodes: number;
  /** Sorted by number. Nodes that have left stay. */
  readonly nodes: readonly MapNode[];
  /** A shard's number is its index. */
  readonly shards: readonly MapShard[];
  /** Sorted by number. */
  readonly keyspaces: readonly MapKeyspace[];
  /** Keyspaces whose keys are still being removed. */
  readonly droppedKeyspaces: readonly number[];
  readonly nextNodeNumber: number;
  readonly nextKeyspaceNumber: number;
  /** Users and roles. Absent until the first change of them. */
  readonly access?: AccessState | undefined;
  readonly isBalancerPaused: boolean;
  /** The level that every node knows; see `feature-level.ts`. Absent means 0. */
  readonly featureLevel?: number | undefined;
  /** Quorum operations of earlier epochs are refused. Absent until the first quorum keyspace. */
  readonly quorumFence?: number | undefined;
  /** Authenticates the contexts that clients receive. */
  readonly quorumSecret?: string | undefined;
}

export const META_GROUP = 1;

export function groupOfShard(shard: number): number {
  return shard + META_GROUP + 1;
}

export function shardOfGroup(group: number): number {
  return group - META_GROUP - 1;
}

/** The node of that number, whatever its state. */
export function nodeOf(map: ClusterMap, number: number): MapNode | undefined {
  return map.nodes.find((node) => node.number === number);
}

/** The node that bears that id now. */
export function nodeById(map: ClusterMap, id: string): MapNode | undefined {
  return map.nodes.find((node) => node.id === id && node.state !== "left");
}

/** Nodes that keep a replica of the shard, or may while it moves. */
export function holdersOf({ replicas, move }: MapShard): readonly number[] {
  return move?.add === undefined ? replicas : [...replicas, move.add];
}

/** Whether a node keeps anything that others rely on. */
export function holdsReplicas(map: ClusterMap, node: number): boolean {
  return map.shards.some((shard) => holdersOf(shard).includes(node));
}

/** The nodes that have not left. */
export function presentNodes({ nodes }: Pick<ClusterMap, "nodes">): readonly MapNode[] {
  return nodes.filter((node) => node.state !== "left");
}

/**
 * What is true of every map. A map that breaks it is a defect and stops the group that holds it.
 * @throws Error that names the invariant
 */
export function assertMap(map: ClusterMap): void {
  assertNodes(map);
  assertShards(map);
  assertKeyspaces(map);
}

function assertNodes({ nodes, nextNodeNumber }: ClusterMap): void {
  demand(nodes.length > 0, "there is a node");
  demand(isAscending(nodes.map(({ number }) => number)), "nodes are sorted by number");
  demand((nodes.at(-1)?.number ?? 0) < nextNodeNumber, "the next node's number is unused");
  const present = nodes.filter(({ state }) => state !== "left");
  demand(areDistinct(present.map(({ id }) => id)), "node ids are unique");
  demand(areDistinct(nodes.map(({ joinToken }) => joinToken)), "join tokens are unique");
  demand(
    present.some(({ state }) => state === "active"),
    "a node is active",
  );
}

function assertShards(map: ClusterMap): void {
  const { shards } = map;
  demand(shards[0]?.start === "0".repeat(16), "the first shard begins at token 0");
  for (const [at, shard] of shards.entries()) {
    const { replicas, founders, move, start } = shard;
    demand(shard.shard === at, `shard ${at} is at its own index`);
    const before = shards[at - 1]?.start;
    demand(before === undefined || before < start, `shard ${at} begins after the previous shard`);
    demand(replicas.length > 0, `shard ${at} has a replica`);
    demand(founders.length > 0, `shard ${at} has founders`);
    const holders = holdersOf(shard);
    demand(areDistinct(holders), `replicas of shard ${at} are on different nodes`);
    for (const holder of holders) {
      const state = nodeOf(map, holder)?.state;
      demand(state === "active" || state === "draining", `node ${holder} of shard ${at} exists`);
    }
    demand(
      move?.remove === undefined || replicas.includes(move.remove),
      `a move of shard ${at} removes one of its replicas`,
    );
  }
}

function assertKeyspaces(map: ClusterMap): void {
  const { keyspaces, droppedKeyspaces, nextKeyspaceNumber } = map;
  const numbers = keyspaces.map(({ number }) => number);
  demand(keyspaces[0]?.number === 1, "the default keyspace exists");
  demand(isAscending(numbers), "keyspaces are sorted by number");
  demand(areDistinct(keyspaces.map(({ name }) => name)), "names of keyspaces are unique");
  demand(areDistinct([...numbers, ...droppedKeyspaces]), "numbers of keyspaces are unique");
  const largest = Math.max(...numbers, ...droppedKeyspaces);
  demand(largest < nextKeyspaceNumber, "the next keyspace's number is unused");
}

function demand(isTrue: boolean, invariant: string): void {
  if (!isTrue) throw new Error(`the cluster map violates an invariant: ${invariant}`);
}

function areDistinct(values: readonly (string | number)[]): boolean {
  return new Set(values).size === values.length;
}

function isAscending(values: readonly number[]): boolean {
  return values.every((value, at) => at === 0 || (values[at - 1] as number) < value);
}

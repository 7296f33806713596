/**
 * What all nodes agree on: the members, who keeps which shard, and the keyspaces. The meta group
 * replicates it to every node. It is immutable: a change makes a new map with the next epoch.
 * Its types derive from the schemas of its JSON, which keep the fields of later releases as they are.
 */
import { z } from "zod";
import { accessSchema } from "./access-state.js";

type Immutable<Of> = {
  readonly [Name in keyof Of]: Of[Name] extends (infer Item)[] ? readonly Item[] : Of[Name];
};

/** Unknown fields pass at run time but not in the type, so that misspelt ones do not compile. */
function record<Fields extends z.ZodRawShape>(fields: Fields) {
  return z.looseObject(fields) as unknown as z.ZodType<Immutable<z.output<z.ZodObject<Fields>>>>;
}

export const count = z.int().min(1);
export const text = z.string().min(1).max(1024);

/** A `draining` node is being emptied; one that has `left` keeps nothing and never returns. */
export const nodeState = z.enum(["active", "draining", "left"]);
export type NodeState = z.output<typeof nodeState>;

/** What a node says of itself, and may change from start to start. */
export const nodeFacts = {
  /** The address that clients dial. */
  grpcAddr: text,
  /** The address that peers dial. */
  raftAddr: text,
  /** "" if the node has no `--zone`; see `zones.ts`. */
  zone: z.string().max(255),
  weight: z.number().min(0.01).max(1000),
};

/** Identifies the copy of a data directory that last started as a node. */
export const claimSchema = z.object({ generation: count, token: text });
export type Claim = Readonly<z.output<typeof claimSchema>>;
export const NO_CLAIM: Claim = { generation: 0, token: "" };

const nodeSchema = record({
  /** The node's id in all Raft groups. It is never reused. */
  number: count,
  /** The `--node-id`, which is free again once its node has left. */
  id: text,
  ...nodeFacts,
  state: nodeState,
  /** An operator has let it leave without handing over its quorum data. */
  isForced: z.boolean().optional(),
  /** Drawn by the node. It tells a repeated join from that of another node with the same id. */
  joinToken: text,
  /** Absent until the node's first restart at feature level 7. */
  claim: claimSchema.optional(),
});
export type MapNode = z.output<typeof nodeSchema>;

/** A change of a shard's replicas in progress; see balancer. */
export const moveSchema = record({
  /** Node that gets a replica; undefined when one is only removed. */
  add: count.optional(),
  /** Node that loses its replica; undefined when one is only added. */
  remove: count.optional(),
}).transform(({ add, remove }) => ({ add, remove }) as const);
export type ShardMove = z.output<typeof moveSchema>;

export const MAX_SHARDS = 1024;

/** A token, in 16 hex digits. */
const token = z.string().regex(/^[0-9a-f]{16}$/);

/** Why the shard count grows: `requested`, `size`, `keys`, `nodes` or `load`. */
export const splitReason = z.string().min(1).max(32);

/** A split that has begun. The shard's leader carries it out. */
const splitSchema = record({
  /** The number of the new shard. */
  child: count,
  /** The child's first token. The parent keeps the tokens below it. */
  start: token,
  /** The epoch at which the split began. It tells this attempt from a cancelled one. */
  epoch: count,
  reason: splitReason,
});

/** Where a shard that a split made comes from. */
const originSchema = record({
  parent: z.int().min(0),
  /** The index of the seal in the parent's log. */
  index: count,
  /** The revision of that entry. The child's own changes have higher ones. */
  revision: count,
  reason: splitReason,
});

const shardSchema = record({
  shard: z.int().min(0),
  /** The first token. The range ends at the next higher `start` of any shard; see `shard-layout.ts`. */
  start: token,
  /** Node numbers; the first one should lead. */
  replicas: z.array(count).min(1),
  /** The members that the group was founded with. */
  founders: z.array(count).min(1),
  move: moveSchema.optional(),
  split: splitSchema.optional(),
  /** Absent for the shards that the cluster was founded with. */
  origin: originSchema.optional(),
}).transform((shard) => ({ ...shard, move: shard.move }) as const);
export type MapShard = z.output<typeof shardSchema>;

/** How many of a key's replicas must respond: a count, a majority, or all. */
export const quorumLevel = z.union([count, z.enum(["quorum", "all"])]);
export type QuorumLevel = z.output<typeof quorumLevel>;

export const quorumSchema = record({
  r: quorumLevel,
  w: quorumLevel,
  /** Whether other nodes count toward a quorum in place of unreachable replicas. */
  sloppy: z.boolean(),
  /** Whether a node that cannot confirm its access rules may use the saved ones. */
  savedRules: z.boolean().optional(),
});
export type QuorumSettings = z.output<typeof quorumSchema>;

/** Limits of a keyspace; 0 means none. */
const limit = z.int().min(0);
export const quotaSchema = z.object({ maxBytes: limit, maxKeys: limit, maxRate: limit });
export type Quota = Readonly<z.output<typeof quotaSchema>>;

const keyspaceSchema = record({
  name: text,
  /** The keyspace "default" has 1. Numbers are never reused. */
  number: count,
  defaultTtlMs: z.int().min(0),
  quota: record(quotaSchema.shape).optional(),
  /** Absent for a keyspace that is replicated by Raft. */
  quorum: quorumSchema.optional(),
});
export type MapKeyspace = z.output<typeof keyspaceSchema>;

/** See `standby.ts`. */
const standbySchema = record({
  /** Grows with each restorer or promotion that takes over. */
  term: z.int().min(0),
  /** Who holds the term; "" for nobody. */
  holder: z.string().max(64),
  /** The last update of the term that was applied to the map. */
  sequence: z.int().min(0),
  isPromoting: z.boolean(),
  /** Whether reads are refused, because a base backup is being loaded. */
  isLoading: z.boolean(),
  /** The primary's number of each keyspace, by its number here. */
  sources: z.record(z.string(), count),
  /** The users and roles that came from the primary. All others are the standby's own. */
  users: z.array(text),
  roles: z.array(text),
});
export type Standby = z.output<typeof standbySchema>;

/** `momentMs` is the primary's moment that the standby had reached. */
export const promotionSchema = record({
  atMs: z.int().min(0),
  momentMs: count.optional(),
  isPartial: z.boolean(),
  /** The cluster that it followed. Releases up to 0.3.0 keep this field, but do not set it. */
  primaryClusterId: text.optional(),
});

/** The last report of a continuous backup. Times are the cluster's. */
export const feedSchema = record({
  target: text,
  reportedAtMs: z.int(),
  lagMs: z.int().min(0),
  gaps: z.int().min(0),
  lastGapAtMs: z.int().optional(),
  needsBase: z.boolean().optional(),
  problem: text.optional(),
  failed: z.boolean().optional(),
  id: text.optional(),
  replacedId: text.optional(),
});
export type MapFeed = z.output<typeof feedSchema>;

export const mapSchema = record({
  clusterId: text,
  /** Grows by one with every change. */
  epoch: count,
  replicationFactor: count,
  /** Virtual nodes per unit of weight. */
  virtualNodes: count,
  /** Sorted by number. Nodes that have left stay. */
  nodes: z.array(nodeSchema).min(1),
  /** A shard's number is its index. After a split this is not the order of their tokens. */
  shards: z.array(shardSchema).min(1),
  /** The balancer splits shards until there are `target`. Absent once there are. */
  growth: record({
    target: count,
    reason: splitReason,
    /** Why the last split was cancelled, for people. Absent once the next one has begun. */
    failure: z.string().optional(),
  }).optional(),
  /** Whether the balancer sets `growth` by itself. */
  isAutoSplit: z.boolean().optional(),
  /** `lastAtMs` is the moment of the newest backup of all keys. */
  backups: record({ lastAtMs: z.int().optional(), feeds: z.array(feedSchema) }).optional(),
  /** Sorted by number. */
  keyspaces: z.array(keyspaceSchema).min(1),
  /** Keyspaces whose keys are still being removed. */
  droppedKeyspaces: z.array(count),
  nextNodeNumber: count,
  nextKeyspaceNumber: count,
  /** Users and roles. Absent until the first change of them. */
  access: accessSchema.optional(),
  isBalancerPaused: z.boolean(),
  /** The level that every node knows; see `feature-level.ts`. Absent means 0. */
  featureLevel: count.optional(),
  /** Quorum operations of earlier epochs are refused. Absent until the first quorum keyspace. */
  quorumFence: count.optional(),
  /** Authenticates the contexts that clients receive. */
  quorumSecret: text.optional(),
  /** Present from the founding of a standby until its promotion. It needs feature level 7. */
  standby: standbySchema.optional(),
  promotion: promotionSchema.optional(),
});
export type ClusterMap = z.output<typeof mapSchema>;

export const META_GROUP = 1;

export function groupOfShard(shard: number): number {
  return shard + META_GROUP + 1;
}

export function shardOfGroup(group: number): number {
  return group - META_GROUP - 1;
}

/** The node of that number, whatever its state. */
export function nodeOf(map: ClusterMap, number: number): MapNode | undefined {
  // Nodes are numbered from 1 and never removed, so the search is rarely needed.
  const likely = map.nodes[number - 1];
  return likely?.number === number ? likely : map.nodes.find((node) => node.number === number);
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
export function hasReplicas(map: ClusterMap, node: number): boolean {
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
  const present = new Set(presentNodes(map).map(({ number }) => number));
  demand(shards[0]?.start === "0".repeat(16), "the first shard begins at token 0");
  demand(areDistinct(shards.map(({ start }) => start)), "shards begin at different tokens");
  demand(shards.filter(({ split }) => split).length <= 1, "one shard splits at a time");
  for (const [at, shard] of shards.entries()) {
    const { replicas, founders, move, start } = shard;
    demand(shard.shard === at, `shard ${at} is at its own index`);
    const before = shards[shard.origin?.parent ?? at - 1];
    demand(
      at === 0 || (before !== undefined && before.shard < at && before.start < start),
      `shard ${at} begins after ${shard.origin ? "its parent" : "the previous shard"}`,
    );
    demand(
      shard.origin !== undefined || before?.origin === undefined,
      `founding shard ${at} precedes all children`,
    );
    demand(
      shard.split === undefined || (move === undefined && shard.split.child === shards.length),
      `a split of shard ${at} makes the next shard, and excludes a move`,
    );
    demand(replicas.length > 0, `shard ${at} has a replica`);
    demand(founders.length > 0, `shard ${at} has founders`);
    const holders = holdersOf(shard);
    demand(areDistinct(holders), `replicas of shard ${at} are on different nodes`);
    for (const holder of holders) {
      demand(present.has(holder), `node ${holder} of shard ${at} exists`);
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

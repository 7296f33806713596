/**
 * The map and its commands as JSON: in the meta group's log and snapshots, and in a node's directory. Fields of later
 * releases are kept as they are; those that change what a command does wait for a feature level.
 */
import { z } from "zod";
import { decodeJson, encodeJson } from "../../json.js";
import { accessChangeSchema, accessSchema } from "./access-state.js";
import type { ClusterMap } from "./cluster-map.js";
import { assertKnownLevel } from "./feature-level.js";
import type { MapCommand } from "./map-command.js";

const count = z.int().min(1);
const text = z.string().min(1).max(1024);
/** Absent in JSON where it is undefined. */
const optionalNode = count.optional().transform((value) => value);

const moveSchema = z
  .looseObject({ add: optionalNode, remove: optionalNode })
  .transform(({ add, remove }) => ({ add, remove }));
const nodeState = z.enum(["active", "draining", "left"]);

const nodeFacts = {
  grpcAddr: text,
  raftAddr: text,
  zone: z.string().max(255),
  weight: z.number().min(0.01).max(1000),
};
const nodeSchema = z.looseObject({
  number: count,
  id: text,
  ...nodeFacts,
  state: nodeState,
  joinToken: text,
});

const shardSchema = z
  .looseObject({
    shard: z.int().min(0),
    start: z.string().regex(/^[0-9a-f]{16}$/),
    replicas: z.array(count).min(1),
    founders: z.array(count).min(1),
    move: moveSchema.optional(),
  })
  .transform((shard) => ({ ...shard, move: shard.move }));

/** 0 means no limit. */
const limit = z.int().min(0);
const quotaSchema = z.object({ maxBytes: limit, maxKeys: limit, maxRate: limit });

/** A limit that is left out stays as it is. */
export const setQuotaSchema = quotaSchema
  .partial()
  .extend({ type: z.literal("set-quota"), keyspace: z.string().max(64) });

const keyspaceSchema = z.looseObject({
  name: text,
  number: count,
  defaultTtlMs: z.int().min(0),
  quota: quotaSchema.loose().optional(),
});

const mapSchema = z.looseObject({
  clusterId: text,
  epoch: count,
  replicationFactor: count,
  virtualNodes: count,
  nodes: z.array(nodeSchema).min(1),
  shards: z.array(shardSchema).min(1),
  keyspaces: z.array(keyspaceSchema).min(1),
  droppedKeyspaces: z.array(count),
  nextNodeNumber: count,
  nextKeyspaceNumber: count,
  access: accessSchema.optional(),
  isBalancerPaused: z.boolean(),
  featureLevel: count.optional(),
}) satisfies z.ZodType<ClusterMap>;

const ifEpoch = count.optional();
const movesShard = { shard: z.int().min(0), move: moveSchema, ifEpoch };

export const mapCommandSchema = z.discriminatedUnion("type", [
  z.looseObject({ type: z.literal("found"), map: mapSchema }),
  z.looseObject({
    type: z.literal("add-node"),
    id: text,
    joinToken: text,
    ...nodeFacts,
    // 0 for a node of a release that has no levels.
    featureLevel: z.int().min(0).optional(),
  }),
  z.looseObject({ type: z.literal("update-node"), node: count, ...nodeFacts }),
  z.looseObject({
    type: z.literal("set-node-state"),
    node: count,
    state: nodeState,
    ifState: nodeState.optional(),
  }),
  z.looseObject({
    type: z.literal("create-keyspace"),
    name: text,
    defaultTtlMs: z.int().min(0),
  }),
  setQuotaSchema,
  z.looseObject({ type: z.literal("drop-keyspace"), name: text }),
  z.looseObject({ type: z.literal("finish-drop-keyspace"), keyspace: count }),
  z.looseObject({
    type: z.literal("change-access"),
    change: accessChangeSchema,
    nowMs: z.int(),
    hasRootToken: z.boolean(),
  }),
  z.looseObject({ type: z.literal("begin-move"), ...movesShard }),
  z.looseObject({
    type: z.literal("finish-move"),
    ...movesShard,
    replicas: z.array(count).min(1),
  }),
  z.looseObject({
    type: z.literal("set-replica-order"),
    shard: z.int().min(0),
    replicas: z.array(count).min(1),
    ifEpoch,
  }),
  z.looseObject({ type: z.literal("pause-balancer"), isPaused: z.boolean() }),
  z.looseObject({ type: z.literal("raise-feature-level"), level: count, ifEpoch: count }),
]) satisfies z.ZodType<MapCommand>;

/** The inverse of {@link decodeMap}. */
export function encodeMap(map: ClusterMap): Uint8Array {
  return encodeJson(map);
}

/**
 * @throws NodeError `NODE_DATA_NEWER` for the map of a cluster that this release cannot take part in; Error (zod's, or
 *   JSON's) for bytes that are no map
 */
export function decodeMap(bytes: Uint8Array): ClusterMap {
  const map = decodeJson(mapSchema, bytes);
  assertKnownLevel(map);
  return map;
}

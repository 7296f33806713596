/**
 * The map and its commands as JSON, in the meta group's log and snapshots and in a node's
 * directory. Fields of later releases are kept as they are.
 *
 * In the commands that split a shard, the *intent* is the map's record that the split has begun, and
 * the *seal* is the entry of the shard's log at which its store is cloned for the new shard.
 */
import { z } from "zod";
import { decodeJson, encodeJson } from "../json.js";
import { KEYSPACE_NAME } from "../kv/keyspace.js";
import { accessChangeSchema, accessSchema } from "./access-state.js";
import {
  type ClusterMap,
  claimSchema,
  count,
  feedSchema,
  mapSchema,
  moveSchema,
  nodeFacts,
  nodeState,
  promotionSchema,
  quorumLevel,
  quorumSchema,
  quotaSchema,
  splitReason,
  text,
} from "./cluster-map.js";
import { assertKnownLevel } from "./feature-level.js";

/** Unknown fields pass at run time but not in the type, so that misspelt ones do not compile. */
function command<Type extends string, Fields extends z.ZodRawShape>(type: Type, fields: Fields) {
  const shape = { type: z.literal(type), ...fields };
  return z.looseObject(shape) as unknown as z.ZodObject<{ type: z.ZodLiteral<Type> } & Fields>;
}

/** A command with `ifEpoch` is refused when the map has another epoch. */
const ofShard = { shard: z.int().min(0), ifEpoch: count.optional() };
const replicas = z.array(count).min(1).readonly();

/** A limit that is left out stays as it is. */
export const setQuotaSchema = quotaSchema
  .partial()
  .extend({ type: z.literal("set-quota"), keyspace: z.string().max(64) });

/** The keyspaces, users and roles that a standby copies from its primary. */
export const catalogSchema = z.object({
  keyspaces: z.array(
    z.object({
      source: count,
      name: z.string().regex(KEYSPACE_NAME),
      defaultTtlMs: z.int().min(0),
      quorum: quorumSchema.optional(),
      quota: quotaSchema.optional(),
    }),
  ),
  /** The quorum secret to use if this creates the standby's first quorum keyspace. */
  secret: text,
  /** `keptUser` stays as it is, with its roles, whatever the primary has done to it. */
  access: accessSchema.extend({ keptUser: text.optional() }).optional(),
});

export const mapCommandSchema = z.discriminatedUnion("type", [
  // Sets the initial map. It has no effect if the same cluster already has one.
  command("found", { map: mapSchema }),
  // Adds a node. If the same node repeats it, it only updates its addresses, zone and weight.
  // `featureLevel` is the highest level that the node supports. Stored logs may lack it.
  command("add-node", {
    id: text,
    joinToken: text,
    ...nodeFacts,
    featureLevel: z.int().min(0).optional(),
  }),
  command("update-node", { node: count, ...nodeFacts }),
  // Each generation can be claimed once.
  command("claim-node", { node: count, claim: claimSchema }),
  command("set-node-state", { node: count, state: nodeState, ifState: nodeState.optional() }),
  // Drains a node and waives the handover of its quorum data.
  command("force-leave", { node: count }),
  command("create-keyspace", { name: text, defaultTtlMs: z.int().min(0) }),
  // `secret` is used only if the map has none yet.
  command("create-quorum-keyspace", {
    name: text,
    defaultTtlMs: z.int().min(0),
    quorum: quorumSchema,
    secret: text,
  }),
  // Creates a restore's progress keyspace, provided that it gets this `number`.
  command("begin-restore", { name: text, number: count, fills: z.array(text) }),
  // A setting that is left out stays as it is.
  command("alter-keyspace", {
    name: z.string().max(64),
    defaultTtlMs: z.int().min(0).optional(),
    r: quorumLevel.optional(),
    w: quorumLevel.optional(),
    isForced: z.boolean(),
  }),
  command("set-replication-factor", { factor: count, isForced: z.boolean() }),
  command("fence-quorum", { ifEpoch: count.optional() }),
  setQuotaSchema,
  command("drop-keyspace", { name: text }),
  // All shards have removed the keyspace's keys.
  command("finish-drop-keyspace", { keyspace: count }),
  // `nowMs` tells which tokens have expired. A node with a root token needs no other administrator.
  command("change-access", {
    change: accessChangeSchema,
    nowMs: z.int(),
    hasRootToken: z.boolean(),
    // The names in the caller's verified certificate. If present, it selects the stricter check of
    // admin-lockout.ts.
    presented: z.array(z.string()).readonly().optional(),
  }),
  // Records a replica move. From now on, node `move.add` may have a replica.
  command("begin-move", { ...ofShard, move: moveSchema }),
  // Ends the given move. `replicas` is the membership of the shard's Raft group after it.
  command("finish-move", { ...ofShard, move: moveSchema, replicas }),
  // The same replicas in another order; the first one should lead.
  command("set-replica-order", { ...ofShard, replicas }),
  // A target equal to the current shard count stops further splits.
  command("grow-shards", { target: count, reason: splitReason, ifEpoch: count.optional() }),
  // Turning it off also ends an automatic growth. `stopsGrowth` ends a requested one too.
  command("set-auto-split", { isOn: z.boolean(), stopsGrowth: z.boolean().optional() }),
  command("begin-split", ofShard),
  // A majority of `founders` has cloned the shard as of its seal. `epoch` is that of the intent.
  command("finish-split", {
    shard: ofShard.shard,
    epoch: count,
    index: count,
    revision: count,
    founders: replicas,
  }),
  // Only one of `finish-split` and `cancel-split` succeeds for an intent.
  command("cancel-split", { shard: ofShard.shard, epoch: count, failure: z.string().optional() }),
  // The next three commands apply only to a standby.
  command("claim-standby", { term: count, holder: z.string().max(64), isPromoting: z.boolean() }),
  command("update-standby", {
    term: count,
    sequence: count,
    isLoading: z.boolean(),
    catalog: catalogSchema.optional(),
  }),
  command("promote-standby", { term: count, promotion: promotionSchema }),
  command("report-backup", { backupAtMs: z.int().optional(), feed: feedSchema.optional() }),
  command("forget-backups", { target: z.string().max(1024) }),
  command("pause-balancer", { isPaused: z.boolean() }),
  // Every node that can run in the map of that epoch knows this level.
  command("raise-feature-level", { level: count, ifEpoch: count }),
]);

/**
 * Caches each map's encoding, because a map is immutable and every peer that starts asks for it.
 */
const ENCODED = new WeakMap<ClusterMap, Uint8Array>();

/** Callers share the bytes, and must not change them. */
export function encodeMap(map: ClusterMap): Uint8Array {
  return ENCODED.getOrInsertComputed(map, encodeJson);
}

/** @throws NodeError `NODE_DATA_NEWER` for an unknown feature level; Error for malformed bytes */
export function decodeMap(bytes: Uint8Array): ClusterMap {
  const map = decodeJson(mapSchema, bytes);
  assertKnownLevel(map);
  return map;
}

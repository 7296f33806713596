/** The types of the commands that change the cluster map, and of their results. */

import { z } from "zod";
import { type KvErrorCode, shownName } from "../kv/kv-error.js";
import type { ClusterMap, MapKeyspace, MapNode, MapShard, nodeFacts } from "./cluster-map.js";
import type { mapCommandSchema } from "./map-schema.js";

export type NodeFacts = Pick<MapNode, keyof typeof nodeFacts>;

export function factsOf({ grpcAddr, raftAddr, zone, weight }: NodeFacts): NodeFacts {
  return { grpcAddr, raftAddr, zone, weight };
}

export type MapCommand = z.output<typeof mapCommandSchema>;

/** The result of a command. `epoch` is that of the map which holds the change. */
export const mapResultSchema = z.union([
  // `number` is that of the node that was added, or of the keyspace that was made.
  z.object({ type: z.literal("done"), epoch: z.int(), number: z.int().optional() }),
  z.object({
    type: z.literal("refused"),
    code: z.string().transform((code) => code as KvErrorCode),
    message: z.string(),
    metadata: z.record(z.string(), z.string()),
  }),
]);
export type MapResult = Readonly<z.output<typeof mapResultSchema>>;

/** The fields of one type of command. */
export type FieldsOf<Type extends string> = Omit<
  Extract<MapCommand, { readonly type: Type }>,
  "type"
>;

/** The map after a command, and the number of the node or keyspace that it made. */
export interface MapChange {
  readonly map: ClusterMap;
  readonly number: number | undefined;
}

export class MapRefusal extends Error {
  override readonly name: string = "MapRefusal";
  readonly result: MapResult;

  constructor(result: MapResult & { readonly type: "refused" }) {
    super(result.message);
    this.result = result;
  }
}

export function refuse(
  code: KvErrorCode,
  message: string,
  metadata: Readonly<Record<string, string>> = {},
): MapRefusal {
  return new MapRefusal({ type: "refused", code, message, metadata });
}

export function done(map: ClusterMap): MapChange {
  return { map, number: undefined };
}

export function changed(map: ClusterMap, change: Partial<ClusterMap>, number?: number): MapChange {
  return { map: { ...map, ...change, epoch: map.epoch + 1 }, number };
}

/** Makes nodes refuse the quorum operations that began before this change. */
export function fenced({ map, number }: MapChange): MapChange {
  return { map: map.quorumFence === undefined ? map : { ...map, quorumFence: map.epoch }, number };
}

export function requireKeyspace(map: ClusterMap, name: string): MapKeyspace {
  const found = map.keyspaces.find((one) => one.name === name);
  if (found !== undefined) return found;
  const keyspace = shownName(name);
  const message = `there is no keyspace ${JSON.stringify(keyspace)}`;
  throw refuse("KEYSPACE_UNKNOWN", message, { keyspace });
}

export function requireShard(map: ClusterMap, number: number): MapShard {
  const shard = map.shards[number];
  if (shard !== undefined) return shard;
  throw refuse("CLUSTER_STATE", `there is no shard ${number}`);
}

export function withShard(map: ClusterMap, shard: MapShard): MapChange {
  const shards = map.shards.map((one) => (one.shard === shard.shard ? shard : one));
  return changed(map, { shards });
}

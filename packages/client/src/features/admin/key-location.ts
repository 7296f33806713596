/** Finds the shard and the nodes that store a key. */

import { checkOptions } from "@titan/platform";
import { tokenOf } from "@titan/ring";
import type { Caller } from "../../call/caller.js";
import { type Key, keyToBytes } from "../../model/keys.js";
import { CALL_OPTIONS } from "../../model/options.js";
import type { CallOptions } from "../../model/requests.js";
import { WITHOUT_WAITING } from "../../routing/cluster-identity.js";
import { shardRangesOf } from "../../routing/leader-routes.js";
import { nodeStatus, type ShardStatus } from "./cluster-status.js";

/** Where a key is stored, or would be. The location is the same in every keyspace. */
export interface KeyLocation {
  /** The hash of the key or of its hash tag, in 16 hexadecimal digits. */
  readonly token: string;
  readonly shard: number;
  /** The shard's leader, if it has one. Quorum keyspaces do not use it. */
  readonly leader: string | undefined;
  readonly replicationFactor: number;
  readonly replicas: readonly (ShardStatus["replicas"][number] & {
    readonly grpcAddr: string;
    readonly zone: string;
  })[];
}

export async function locateKey(
  caller: Caller,
  key: Key,
  options: CallOptions | undefined,
): Promise<KeyLocation> {
  checkOptions(options, CALL_OPTIONS, "locate()");
  const token = tokenOf(keyToBytes(key));
  const { answer: map } = await caller.call("getClusterMap", WITHOUT_WAITING, options);
  const { endpoint, answer } = await caller.call("getStatus", {}, options);
  const { cluster } = nodeStatus(endpoint, answer);
  const shard = map.shards[shardRangesOf(map).rangeOfToken(token)]?.shard ?? 0;
  const { leader, replicas = [] } = cluster?.shards.find((one) => one.shard === shard) ?? {};
  return {
    token: token.toString(16).padStart(16, "0"),
    shard,
    leader,
    replicationFactor: cluster?.replicationFactor ?? 0,
    replicas: replicas.map((replica) => {
      const node = map.nodes.find(({ nodeId }) => nodeId === replica.nodeId);
      return { ...replica, grpcAddr: node?.grpcAddr ?? "", zone: node?.zone ?? "" };
    }),
  };
}

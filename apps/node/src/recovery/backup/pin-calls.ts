/** Chooses the replicas that *pin* a shard (keep a frozen view of it for a backup), and calls them. */

import { PinShardsRequest, ShardPin, type ShardToPin } from "@titan/proto";
import { toKvError } from "../../model/kv/engine-failure.js";
import { invalidField, KvError, type KvErrorCode } from "../../model/kv/kv-error.js";
import { isSnapshotLost } from "../../model/kv/snapshot-id.js";
import { holdersOf } from "../../model/map/cluster-map.js";
import type { Deadline, RequestScope } from "../../model/request-scope.js";
import type { Timers } from "../../model/waiting.js";
import { type PeerCall, peerCall, protobuf } from "../../peer/peer-call.js";
import type { ClusterView } from "../../routing/shard-routes.js";

/** A client's request for pins, on the node that coordinates it. */
export interface PinJob {
  readonly view: ClusterView;
  readonly clock: Timers;
  readonly request: PinShardsRequest;
  readonly deadline: Deadline;
}

type PinCall = PeerCall<PinShardsRequest, ShardPin>;
const REQUEST = protobuf(PinShardsRequest);
export const PIN_SHARD: PinCall = peerCall(40, "pinShard", "plain", REQUEST, protobuf(ShardPin));

/** Failures which mean that a replica is gone, and not just busy. */
export const GONE: ReadonlySet<KvErrorCode> = new Set([
  "PEER_UNREACHABLE",
  "TIMED_OUT",
  "NOT_LEADER",
  "NOT_SERVING",
  "STORE_FAILED",
  "READ_FAILED",
  "CORRUPT",
]);

export function pinOn(
  { view, request }: PinJob,
  node: number,
  shard: ShardToPin,
  scope: RequestScope,
): Promise<ShardPin> {
  return view.peers.call(node, PIN_SHARD, { ...request, shards: [shard] }, scope);
}

/**
 * Returns the nodes that hold a shard, best first. This node is preferred, because reading from it
 * saves a network hop.
 */
export function rankHolders(view: ClusterView, shard: number, avoidNode: number): number[] {
  const { map, nodeNumber, peers } = view;
  const place = map.shards[shard];
  if (place === undefined) throw invalidField("shards", `there is no shard ${shard}`);
  const rank = (node: number): number => {
    if (!peers.isReachable(node)) return 3;
    if (node === avoidNode) return 2;
    return node === nodeNumber ? 0 : 1;
  };
  return [...holdersOf(place)].sort((a, b) => rank(a) - rank(b));
}

/**
 * Returns the shard's reachable holders, best first. If none is reachable, it returns one anyway.
 */
export function reachableHolders(view: ClusterView, shard: number): number[] {
  return rankHolders(view, shard, 0).filter((node, at) => at === 0 || view.peers.isReachable(node));
}

/** The most informative of the replicas' errors. @throws any unexpected one */
export function pinFailure(shard: number, errors: readonly unknown[]): KvError {
  const known = errors.map((error) => {
    if (error instanceof KvError) return error;
    throw error;
  });
  const cause = known.find(isSnapshotLost) ?? known[0];
  const { code = "NO_LEADER", metadata = {} } = cause ?? {};
  const message = `shard ${shard} cannot be backed up: ${cause?.message}`;
  return new KvError({ code, message, metadata }, { cause });
}

/** Tells the client that its pins cannot be replaced. */
export function startOver(reason: string): KvError {
  const message = `${reason}: start a new backup`;
  return new KvError({ code: "CLUSTER_STATE", message, metadata: { snapshot: "lost" } });
}

export function shardsChanged(): KvError {
  return startOver("a shard has split since the backup began");
}

export function goneOrThrow(error: unknown): KvError {
  const known = toKvError(error);
  if (known === undefined || !GONE.has(known.code)) throw error;
  return known;
}

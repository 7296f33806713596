/**
 * Pins a cut, which is how a backup normally starts.
 *
 * Invariant: pins with the same `cut` show the same instant. Every reachable replica is pinned at the
 * start, since a view cannot be claimed later. Nothing is recorded: the client names its cut.
 *
 * Example: a backup has copied shard 0 when `a` is written there, and then `b` on shard 1. If it loses
 * its pin of shard 1, it reads another replica's, which also lacks `b`. If there is none, the client
 * takes a new cut, sees from `latestChange` that shard 0 has changed, and starts over.
 */

import type { PinShardsRequest, ShardPin } from "@titan/proto";
import { KvError } from "../../model/kv/kv-error.js";
import { decode, encode, struct, text } from "../../model/layout.js";
import type { Deadline, RequestScope } from "../../model/request-scope.js";
import { noReplica } from "../../routing/shard-access.js";
import type { ClusterView } from "../../routing/shard-routes.js";
import { SHARD_CUT, type ShardCut } from "../../shard/cut/cut-types.js";
import type { Cuts } from "../cuts/cuts.js";
import { GONE, pinFailure, pinOn, reachableHolders } from "./pin-calls.js";
import type { PinSource, ShardSnapshot } from "./shard-pin.js";

/** How long a replica has to reach the mark of a cut. */
const CLAIM_MS = 5_000;
/** The `mark` of a `ShardToPin`. */
const MARK_TO_PIN = struct({ cut: text, part: SHARD_CUT });

export async function pinCut(
  view: ClusterView,
  cuts: Cuts,
  request: PinShardsRequest,
  deadline: Deadline,
): Promise<ShardPin[]> {
  const { id: cut, shards } = await cuts.take(deadline.scope());
  const scope = { timeoutMs: Math.min(CLAIM_MS, deadline.leftMs / 2) };
  const pinReplicas = (part: ShardCut) => {
    const mark = encode(MARK_TO_PIN, { cut, part });
    const wanted = { shard: part.shard, shardCount: shards.length, mark };
    const nodes = reachableHolders(view, part.shard);
    // A pin that arrived after the backup's release would stay until its lease ends.
    return Promise.allSettled(nodes.map((node) => pinOn(view, node, wanted, request, scope)));
  };
  return (await Promise.all(shards.map(pinReplicas))).map((results, shard) => {
    const best = results.find((one) => one.status === "fulfilled");
    if (best !== undefined) return best.value;
    const errors = results.map((one): unknown => (one as PromiseRejectedResult).reason);
    const cause = pinFailure(shard, errors);
    if (cause.code !== "TOO_STALE" && !GONE.has(cause.code)) throw cause;
    // Clients retry this code, and so get a new cut.
    throw new KvError({ code: "PEER_UNREACHABLE", message: cause.message }, { cause });
  });
}

/** Claims this node's view of a cut. @throws KvError those of a claim */
export async function pinMark(
  source: PinSource,
  mark: Uint8Array,
  scope: RequestScope,
): Promise<ShardSnapshot> {
  const { cut, part } = decode(MARK_TO_PIN, mark);
  const { shard, revision, nowMs: logMs } = part;
  const replica = source.replica(shard);
  if (replica?.cuts === undefined) throw noReplica(shard);
  const { keys } = replica.status();
  const view = await replica.cuts.claim(part, scope);
  const { nowMs, latestChange } = replica.cuts.describe(part);
  // With `unrecorded`, a client of release 0.2.0 starts over instead of resuming with gates.
  const ofCut = { cut, latestChange, unrecorded: true };
  return { view, revision, lastCommit: 0, keys, nowMs, logMs, end: undefined, ofCut };
}

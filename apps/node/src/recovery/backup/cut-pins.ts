/**
 * Pins a cut, which is how a backup normally starts.
 *
 * Invariant: pins with the same `cut` show the same instant. Every reachable replica is pinned at the
 * start, since a view cannot be claimed later. Nothing is recorded: the client names its cut.
 *
 * Example: a backup has copied shard 0 when `a` is written there, and then `b` on shard 1. If it loses
 * its pin of shard 1, it reads another replica's, which also lacks `b`. If there is none, the client
 * takes a new cut, sees from `latestChange` that shard 0 has changed, and starts over.
 *
 * A *cut* is the state of all shards at one instant, and a *pin* is one replica's frozen view of it.
 */

import type { ShardPin } from "@titan/proto";
import { KvError } from "../../model/kv/kv-error.js";
import { encode } from "../../model/layout.js";
import { noReplica } from "../../routing/shard-access.js";
import type { ShardCut } from "../../shard/cut/cut-types.js";
import type { Cuts } from "../cuts/cuts.js";
import { GONE, type PinJob, pinFailure, pinOn, reachableHolders } from "./pin-calls.js";
import { type CutRequest, MARK_TO_PIN } from "./pin-request.js";
import type { PinSteps } from "./shard-pin.js";

/** How long a replica has to apply the log command (the mark) that defines the cut. */
const CLAIM_MS = 5_000;

export async function pinCut(job: PinJob, cuts: Cuts): Promise<ShardPin[]> {
  const { view, deadline } = job;
  const { id: cut, shards } = await cuts.take(deadline.scope());
  const scope = { timeoutMs: Math.min(CLAIM_MS, deadline.leftMs / 2) };
  const pinReplicas = (part: ShardCut) => {
    const mark = encode(MARK_TO_PIN, { cut, part });
    const wanted = { shard: part.shard, shardCount: shards.length, mark };
    const nodes = reachableHolders(view, part.shard);
    // Wait for all replicas, since a pin that arrived after the backup's release would stay until
    // its lease ends.
    return Promise.allSettled(nodes.map((node) => pinOn(job, node, wanted, scope)));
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

/**
 * The steps by which this node pins its view of a cut. `take` throws if the view cannot be claimed.
 */
export function cutSteps({ cut, part }: CutRequest): PinSteps {
  return {
    canReuse: () => false,
    async take(source, scope) {
      const { shard, revision, nowMs: logMs } = part;
      const replica = source.replica(shard);
      if (replica?.cuts === undefined) throw noReplica(shard);
      const { keys } = replica.status();
      const view = await replica.cuts.claim(part, scope);
      const { nowMs, latestChange } = replica.cuts.describe(part);
      return { view, revision, lastCommit: 0, keys, nowMs, logMs, latestChange };
    },
    describe: ({ latestChange }) => ({ cut, latestChange }),
  };
}

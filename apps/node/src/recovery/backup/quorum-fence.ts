/**
 * Keeps a superseded restore from writing to quorum keyspaces, which have no log to order writes. Each
 * write carries the cluster map epoch at which its *step*, its position in the restore, was found to be
 * current. A restore that takes over raises the *fence*, the oldest epoch that nodes accept, above it.
 */

import type { ClusterParts } from "../../cluster/admin/cluster.js";
import { KvError } from "../../model/kv/kv-error.js";
import { holdersOf, presentNodes } from "../../model/map/cluster-map.js";
import type { MapView } from "../../model/map/map-source.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { waitFor } from "../../model/waiting.js";

type FenceParts = Pick<ClusterParts, "map" | "meta" | "calls" | "clock" | "repair">;

/**
 * Caches the check of a restore step until the fence is raised.
 * @param check fails if the step is superseded
 * @returns a function that returns an epoch at which the step was current
 */
export function admission(map: MapView, check: () => Promise<void>): () => Promise<number> {
  let last: { readonly epoch: number; readonly checked: Promise<void> } | undefined;
  return async () => {
    const { epoch, quorumFence = 0 } = map.current;
    if (last === undefined || last.epoch < quorumFence) last = { epoch, checked: check() };
    const own = last;
    await own.checked;
    return own.epoch;
  };
}

/**
 * Makes the nodes refuse all restore writes that were admitted so far. A node that does not answer
 * may still start such a write. The other nodes no longer tell it their versions, so that write
 * cannot replace a later one.
 * @returns the ID of a node that did not answer, if it holds a replica
 * @throws KvError
 */
export async function fenceQuorumWrites(
  { map, meta, calls, clock, repair }: FenceParts,
  scope: RequestScope,
): Promise<string | undefined> {
  const deadline = new Deadline(clock, scope);
  await meta.refresh(deadline.scope());
  if (map.current.keyspaces.every(({ quorum }) => quorum === undefined)) return undefined;
  const { epoch } = await meta.change({ type: "fence-quorum" }, deadline.scope());
  const fenced = new Set<number>();
  const adoptions = presentNodes(map.current)
    .filter(({ number }) => calls.isReachable(number))
    .map(({ number }) => repair.adopt(number, epoch).then(() => fenced.add(number)));
  const settled = Promise.allSettled(adoptions);
  await waitFor(clock, Math.max(0, deadline.leftMs / 2), scope.signal, (wake) => {
    void settled.then(wake);
  });
  const unfenced = map.current.shards.find(
    ({ replicas }) => 2 * replicas.filter((node) => fenced.has(node)).length <= replicas.length,
  );
  const holders = new Set(map.current.shards.flatMap(holdersOf));
  const silent = map.current.nodes.find(({ number }) => holders.has(number) && !fenced.has(number));
  if (unfenced === undefined) return silent?.id;
  const message = `too few replicas of shard ${unfenced.shard} have confirmed that they refuse the writes of earlier restores`;
  throw new KvError({ code: "QUORUM_UNAVAILABLE", message });
}

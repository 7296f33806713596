/** Drives, for the balancer, the transfers that must precede the end of a move or a departure. */

import { reasonOf } from "@titan/platform";
import { type ClusterMap, holdsReplicas, nodeOf } from "../../model/map/cluster-map.js";
import type { QuorumTransfers } from "../balancer/quorum-gates.js";
import type { RepairCalls, Task } from "./repair-calls.js";

/** Starts or polls each transfer that `map` needs. */
export async function pollTransfers(
  peers: RepairCalls,
  map: ClusterMap,
  reachable: ReadonlySet<number>,
): Promise<QuorumTransfers> {
  /** @returns undefined when the task has completed, otherwise what it is doing */
  const poll = async (node: number, task: Task, verb: string): Promise<string | undefined> => {
    const pending = `node ${nodeOf(map, node)?.id} has yet to ${verb} its quorum data`;
    if (!reachable.has(node)) return `${pending}; if it is lost for good, use titan leave --force`;
    try {
      return (await peers.call(node, map.epoch, { type: "task", task })) ? undefined : pending;
    } catch (error) {
      return nodeOf(map, node)?.isForced === true ? undefined : `${pending}: ${reasonOf(error)}`;
    }
  };
  const moving = map.shards.find(({ move }) => move !== undefined);
  const departures = new Map<number, string | undefined>();
  let copy: string | undefined;
  if (moving === undefined) {
    for (const { number, state, isForced } of map.nodes) {
      if (state !== "draining" || isForced === true || holdsReplicas(map, number)) continue;
      departures.set(
        number,
        await poll(number, { kind: "leave", id: `${map.epoch}` }, "hand over"),
      );
    }
  } else {
    const sources = moving.replicas.filter((node) => reachable.has(node));
    // The others could have a write that a majority acknowledged, or still accept one.
    if (sources.length * 2 <= moving.replicas.length) copy = "too few replicas are responding";
    // One source at a time, so that the later ones send only what is still missing.
    for (const source of sources) {
      copy ??= await poll(source, { kind: "copy", id: `${map.quorumFence}` }, "copy");
    }
  }
  return { epoch: map.epoch, copy, departures };
}

/**
 * Starts and polls the transfers of quorum records that must complete before the balancer may finish a
 * replica move, or let a draining node leave the cluster.
 */

import { reasonOf } from "@titan/platform";
import {
  type ClusterMap,
  hasReplicas,
  type MapShard,
  nodeOf,
} from "../../model/map/cluster-map.js";
import { isStaleEpoch } from "../replication/epochs.js";
import type { RepairCalls, Task } from "./repair-calls.js";

/**
 * The state of each transfer: a message that says what it is waiting for, or undefined when it has
 * completed.
 */
export interface QuorumTransfers {
  /** The epoch of the map that these results are for. */
  readonly epoch: number;
  /** The state of each moving shard's copy, keyed by shard number. */
  readonly copies: ReadonlyMap<number, string | undefined>;
  /** The shards whose copy has just failed. @default none */
  readonly failing?: ReadonlySet<number>;
  /**
   * The state of the handover of each draining node that holds no replica, keyed by node number.
   */
  readonly departures: ReadonlyMap<number, string | undefined>;
}

/** Starts or polls each transfer that `map` needs. */
export async function pollTransfers(
  peers: RepairCalls,
  map: ClusterMap,
  reachable: ReadonlySet<number>,
): Promise<QuorumTransfers> {
  const failing = new Set<number>();
  /** @returns undefined when the task has completed, otherwise what it is doing */
  const poll = async (node: number, task: Task, verb: string): Promise<string | undefined> => {
    const { id, isForced } = nodeOf(map, node) ?? {};
    const pending = `node ${id} has yet to ${verb} its quorum data`;
    if (!reachable.has(node)) {
      return `${pending}; if it is lost for good, run titan leave ${id} --force`;
    }
    try {
      return (await peers.call(node, map.epoch, { type: "task", task })) ? undefined : pending;
    } catch (error) {
      // Another move has invalidated this map epoch. That is not a failure: the task just restarts.
      if (isStaleEpoch(error)) return pending;
      if (isForced === true) return undefined;
      if (task.shard !== undefined) failing.add(task.shard);
      return `${pending}: ${reasonOf(error)}`;
    }
  };
  const copy = async ({ shard, replicas }: MapShard): Promise<string | undefined> => {
    const sources = replicas.filter((node) => reachable.has(node));
    // Without a majority, the copy could miss a write that the unreachable replicas have or may
    // still accept.
    if (sources.length * 2 <= replicas.length) return "too few replicas are responding";
    let pending: string | undefined;
    // One source at a time, so that the later ones send only what is still missing.
    for (const source of sources) {
      pending ??= await poll(source, { kind: "copy", id: `${map.quorumFence}`, shard }, "copy");
    }
    return pending;
  };
  const moving = map.shards.filter(({ move }) => move !== undefined);
  const copies = Promise.all(
    moving.map(async (place) => [place.shard, await copy(place)] as const),
  );
  const departures = new Map<number, string | undefined>();
  for (const { number, state, isForced } of map.nodes) {
    if (state !== "draining" || isForced === true || hasReplicas(map, number)) continue;
    departures.set(number, await poll(number, { kind: "leave", id: `${map.epoch}` }, "hand over"));
  }
  return { epoch: map.epoch, copies: new Map(await copies), failing, departures };
}

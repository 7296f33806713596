/**
 * Places the replicas of a set of shards on the nodes of a ring, so that
 *
 * 1. a shard's replicas are on different nodes, as many as there are, up to `replicas`;
 * 2. no zone has two replicas of a shard as long as there is a zone without one;
 * 3. no node has more than `loadFactor` times its share, rounded up, nor less than its share by
 *    `loadFactor`, rounded down, where 1 and 2 leave a choice. Shares follow the weights, and with
 *    `zoneShares` also what 2 leaves to each zone;
 * 4. what was placed before stays where it is, where 1 to 3 leave a choice;
 * 5. else a shard goes where the ring puts it (Mirrokni et al., "Consistent hashing with bounded
 *    loads", 2016: clockwise, past nodes that are full);
 * 6. each node comes first, as the preferred leader, in its share of the shards.
 *
 * The same input gives the same placement on every machine.
 */

import { wrongType } from "@titan/platform/portable-checks";
import { checkCount, checkNumber, checkOptions } from "./checks.js";
import { assignLeaders } from "./leaders.js";
import { Loads } from "./loads.js";
import { checkRing, type Ring } from "./ring.js";
import type { ResolvedNode } from "./ring-node.js";

/** Replicas by shard: ids of different nodes, the one that should lead first. */
export type Placement = readonly (readonly string[])[];

export interface PlacementOptions {
  /** How many shards there are; they are numbered from 0. From 1 to 65,536. */
  readonly shards: number;
  /** Replicas of each shard, if there are as many nodes. From 1 to 100. */
  readonly replicas: number;
  /**
   * How far from its share a node's load may be, from 1 to 10. The closer to 1, the more moves when
   * nodes come and go. @default 1.1
   */
  readonly loadFactor?: number | undefined;
  /**
   * The relative size of each shard, as integers from 1 to 1,024: for example 2 for a shard that has
   * not been split yet, and 1 for the halves of one that has. @default all 1
   */
  readonly sizes?: readonly number[] | undefined;
  /** Where replicas are now. Nodes that the ring does not have are ignored. @default nowhere */
  readonly previous?: Placement | undefined;
  /**
   * Divides the replicas among the zones first, and then by weight within each. Without it, equal
   * nodes can have very different loads if the zones differ in size. @default false
   */
  readonly zoneShares?: boolean | undefined;
}

const OPTIONS: readonly string[] = [
  "shards",
  "replicas",
  "loadFactor",
  "sizes",
  "previous",
  "zoneShares",
];
const DEFAULT_LOAD_FACTOR = 1.1;

/**
 * @throws TypeError for an argument of the wrong type
 * @throws RangeError for a number out of range, an empty ring, or a `previous` of another number of
 *   shards
 */
export function placeShards(ring: Ring, options: PlacementOptions): Placement {
  checkRing("ring", ring);
  checkOptions(options, OPTIONS, "placeShards()");
  const { shards, replicas, previous, zoneShares = false } = options;
  const loadFactor = options.loadFactor ?? DEFAULT_LOAD_FACTOR;
  checkCount("shards", shards, 65_536);
  checkCount("replicas", replicas, 100);
  checkNumber("loadFactor", loadFactor, 1, 10);
  if (typeof zoneShares !== "boolean") throw wrongType("zoneShares", "true or false", zoneShares);
  if (previous !== undefined) checkPlacement("previous", previous);
  if (ring.nodes.length === 0) throw new RangeError("cannot place shards on a ring without nodes");
  if (previous !== undefined && previous.length !== shards) {
    throw new RangeError(`the previous placement has ${previous.length} shards, not ${shards}`);
  }
  const sizes = options.sizes ?? Array.from({ length: shards }, () => 1);
  checkSizes(sizes, shards);
  const wanted = Math.min(replicas, ring.nodes.length);
  const loads = new Loads(ring.nodes, { sizes, wanted, loadFactor });
  if (previous !== undefined) keep(previous, ring, loads);
  fill(ring, loads, previous !== undefined);
  loads.balance();
  if (zoneShares) loads.shareZones();
  return assignLeaders(loads.placement(), ring.nodes, previous, sizes);
}

function checkSizes(sizes: readonly number[], shards: number): void {
  if (!Array.isArray(sizes)) throw wrongType("sizes", "an array of integers", sizes);
  if (sizes.length !== shards) {
    throw new RangeError(`sizes has ${sizes.length} entries, but there are ${shards} shards`);
  }
  for (const [shard, size] of sizes.entries()) checkCount(`sizes[${shard}]`, size, 1024);
}

/** Keeps the previous replicas that are still allowed. */
function keep(previous: Placement, ring: Ring, loads: Loads): void {
  for (const [shard, ids] of previous.entries()) {
    const nodes = ids.flatMap((id) => ring.node(id) ?? []);
    // A node whose zone has a replica may become allowed once other zones have theirs.
    while (loads.needsMore(shard)) {
      const next = nodes.find((node) => loads.isAllowed(shard, node));
      if (next === undefined) break;
      loads.add(shard, next);
    }
  }
}

/**
 * Places what is missing, in the ring's order.
 * @param lowFirst prefers nodes that have less than they should, which saves moves to them later
 */
function fill(ring: Ring, loads: Loads, lowFirst: boolean): void {
  for (let shard = 0; shard < loads.shards; shard += 1) {
    if (!loads.needsMore(shard)) continue;
    const order = ring
      .preferenceList(`shard#${shard}`, ring.nodes.length)
      .map((id) => ring.node(id) as ResolvedNode);
    while (loads.needsMore(shard)) {
      const allowed = order.filter((node) => loads.isAllowed(shard, node));
      const low = lowFirst ? allowed.find((node) => loads.isLow(node)) : undefined;
      const free = low ?? allowed.find((node) => loads.hasRoom(shard, node));
      if (free !== undefined) loads.add(shard, free);
      else if (!loads.makeRoom(shard, allowed)) loads.add(shard, loads.leastLoaded(allowed));
    }
  }
}

export function checkPlacement(name: string, placement: Placement): void {
  if (!Array.isArray(placement)) throw wrongType(name, "a result of placeShards()", placement);
  for (const [shard, ids] of placement.entries()) {
    if (!Array.isArray(ids)) throw wrongType(`${name}[${shard}]`, "an array of node ids", ids);
    const at = ids.findIndex((id) => typeof id !== "string");
    if (at >= 0) throw wrongType(`${name}[${shard}][${at}]`, "a node's id as a string", ids[at]);
  }
}

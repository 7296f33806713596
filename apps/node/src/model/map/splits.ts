/**
 * Applies the cluster map commands that increase the number of shards. A *growth* is a target shard
 * count, which the cluster reaches by splitting shards. An *intent* is the map's record of a split
 * that has begun.
 */

import { isDeepStrictEqual } from "node:util";
import { type ClusterMap, MAX_SHARDS, type MapShard } from "./cluster-map.js";
import { FEATURE_LEVELS, featureLevelOf } from "./feature-level.js";
import {
  changed,
  done,
  type FieldsOf,
  fenced,
  type MapChange,
  refuse,
  requireShard,
  withShard,
} from "./map-command.js";
import { formatToken, layoutOf } from "./shard-layout.js";

/** The reason that is recorded when an operator asks for more shards. */
export const REQUESTED = "requested";
export const SPLIT_REASONS = [REQUESTED, "size", "keys", "nodes", "load"] as const;
const MAX_FAILURE_LENGTH = 300;

/** The shard that is being split, if any. */
export function splittingShard({ shards }: Pick<ClusterMap, "shards">): MapShard | undefined {
  return shards.find(({ split }) => split !== undefined);
}

export function growShards(
  map: ClusterMap,
  { target, reason }: FieldsOf<"grow-shards">,
): MapChange {
  const problem = targetProblem(map, target);
  if (problem !== undefined) throw refuse("FIELD_INVALID", problem, { field: "count" });
  const growth = target > map.shards.length ? { target, reason } : undefined;
  return isDeepStrictEqual(growth, map.growth) ? done(map) : withGrowth(changed(map, {}), growth);
}

/** Why a cluster cannot grow to that number of shards, if it cannot. */
export function targetProblem({ shards }: ClusterMap, target: number): string | undefined {
  if (target > MAX_SHARDS)
    return `count: a cluster has at most ${MAX_SHARDS} shards, not ${target}`;
  if (target >= shards.length) return undefined;
  return `count: the cluster has ${shards.length} shards, and shards cannot be merged: to have fewer, restore a backup into a new cluster`;
}

export function setAutoSplit(
  map: ClusterMap,
  { isOn, stopsGrowth }: FieldsOf<"set-auto-split">,
): MapChange {
  const keepsGrowth = stopsGrowth !== true && (isOn || map.growth?.reason === REQUESTED);
  const growth = keepsGrowth ? map.growth : undefined;
  if (isOn === (map.isAutoSplit === true) && growth === map.growth) return done(map);
  return withGrowth(changed(map, { isAutoSplit: isOn }), growth);
}

export function beginSplit(map: ClusterMap, number: number): MapChange {
  const shard = requireShard(map, number);
  if (shard.split !== undefined) return done(map);
  const obstacle = obstacleTo(map, shard);
  if (obstacle !== undefined) throw refuse("CLUSTER_STATE", obstacle);
  const { start, end } = layoutOf(map).rangeOf(number);
  const split = {
    child: map.shards.length,
    start: formatToken((start + end) / 2n),
    epoch: map.epoch + 1,
    reason: map.growth?.reason ?? REQUESTED,
  };
  return withFailure(withShard(map, { ...shard, split }), undefined);
}

function obstacleTo(map: ClusterMap, { shard, move }: MapShard): string | undefined {
  if (featureLevelOf(map) < FEATURE_LEVELS.splits) return "not all nodes can split shards";
  if (map.shards.length >= MAX_SHARDS) return `there are ${MAX_SHARDS} shards already`;
  if (move !== undefined) return `shard ${shard} is being moved`;
  const { start, end } = layoutOf(map).rangeOf(shard);
  if (end - start < 2n) return `shard ${shard} has only one token`;
  const other = splittingShard(map);
  return other && `shard ${other.shard} is being split`;
}

export function finishSplit(
  map: ClusterMap,
  { shard: number, epoch, index, revision, founders }: FieldsOf<"finish-split">,
): MapChange {
  const { split, ...parent } = requireShard(map, number);
  if (split?.epoch !== epoch) {
    if (map.shards.some(({ origin }) => origin?.parent === number && origin.index === index)) {
      return done(map);
    }
    throw refuse("CLUSTER_STATE", `no such split of shard ${number} is under way`);
  }
  const child: MapShard = {
    shard: split.child,
    start: split.start,
    replicas: parent.replicas,
    founders,
    move: undefined,
    origin: { parent: number, index, revision, reason: split.reason },
  };
  const shards = [...map.shards.with(number, parent), child];
  const isReached = shards.length >= (map.growth?.target ?? 0);
  return fenced(withGrowth(changed(map, { shards }), isReached ? undefined : map.growth));
}

/**
 * Cancels a split. If its intent is already gone, this succeeds without a change, and the caller
 * can see in the resulting map how the split ended.
 */
export function cancelSplit(
  map: ClusterMap,
  { shard: number, epoch, failure }: FieldsOf<"cancel-split">,
): MapChange {
  const { split, ...shard } = requireShard(map, number);
  if (split?.epoch !== epoch) return done(map);
  return withFailure(withShard(map, shard), failure?.slice(0, MAX_FAILURE_LENGTH));
}

function withFailure(change: MapChange, failure: string | undefined): MapChange {
  if (change.map.growth === undefined) return change;
  const { target, reason } = change.map.growth;
  return withGrowth(change, { target, reason, ...(failure !== undefined && { failure }) });
}

function withGrowth({ map, number }: MapChange, growth: ClusterMap["growth"]): MapChange {
  const { growth: _, ...rest } = map;
  return { map: growth === undefined ? rest : { ...rest, growth }, number };
}

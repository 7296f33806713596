/**
 * Groups concurrent moves into *waves*, so that growing a cluster by 10 % takes about as long at
 * any size. A cluster of fewer than eight nodes moves one replica or leader at a time.
 */
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { lackOfRoom } from "./copy-room.js";
import type { ClusterFacts, Move, Plan, Step } from "./facts.js";
import { hasQuorumKeyspaces } from "./quorum-gates.js";

/** A copy occupies two nodes, so this leaves at least half of the nodes undisturbed. */
const NODES_PER_MOVE = 4;
const MAX_BATCH = 64;

function widthOf({ nodes }: ClusterMap): number {
  const active = nodes.filter(({ state }) => state === "active").length;
  return Math.min(MAX_BATCH, Math.max(1, Math.floor(active / NODES_PER_MOVE)));
}

/** Picks the first moves that can run concurrently without any node taking part in two copies. */
export function waveOf(moves: readonly Move[], facts: ClusterFacts): readonly Step[] {
  const { map, shards } = facts;
  const width = widthOf(map);
  const wave = new Map<number, Step & Move>();
  const busy = new Set<number | undefined>();
  for (const move of moves) {
    if (wave.size === width) break;
    const nodes = move.add === undefined ? [] : [move.add, shards.get(move.shard)?.leader];
    if (wave.has(move.shard) || nodes.some((node) => busy.has(node))) continue;
    if (lackOfRoom(facts, move, [...wave.values()]) !== undefined) continue;
    wave.set(move.shard, { type: "begin-move", ...move });
    for (const node of nodes) busy.add(node);
  }
  return [...wave.values()];
}

/**
 * Returns the steps that the moves in progress can take now. Finishing one move makes the others
 * restart their copies of quorum data, so the moves of a wave finish together.
 */
export function dueSteps(
  moves: readonly { readonly plan: Plan; readonly isStalled: boolean }[],
  map: ClusterMap,
): readonly Step[] {
  const isFinishing = (plan: Plan): boolean =>
    plan.type === "step" && plan.step.type === "finish-move";
  const mustWait =
    widthOf(map) > 1 &&
    hasQuorumKeyspaces(map) &&
    moves.some(({ plan, isStalled }) => !isStalled && !isFinishing(plan));
  return moves.flatMap(({ plan }) =>
    plan.type === "step" && !(mustWait && isFinishing(plan)) ? [plan.step] : [],
  );
}

/** @param steps at most one for each shard */
export function batchOf([step, ...more]: readonly Step[], map: ClusterMap): Plan | undefined {
  if (step === undefined) return undefined;
  // Changes of preferred leaders depend on each other. They are always batched, because a new plan
  // could undo a partly applied set.
  const isAlone = more.length === 0 || (widthOf(map) === 1 && step.type !== "prefer");
  return { type: "step", step, ...(!isAlone && { more: more.slice(0, MAX_BATCH - 1) }) };
}

/** Computes where the replicas should be, and which moves towards that placement can begin. */
import { planReplicaMoves } from "@titan/ring";
import { type ClusterMap, nodeOf } from "../../model/map/cluster-map.js";
import { placeReplicas } from "../../model/map/genesis.js";
import { hostOfNode, separatesHosts, zoneOf } from "../../model/map/zones.js";
import { isFull } from "./blocked-nodes.js";
import { type Lack, lackOfRoom, lackOfRoomToSend } from "./copy-room.js";
import type { ClusterFacts, Move } from "./facts.js";
import { respondingNodes } from "./lost-nodes.js";

export type Target = readonly (readonly number[])[];

export interface Placement {
  readonly target: Target;
  /** The nodes that keep their replicas: those that are active and not lost. */
  readonly staying: ReadonlySet<number>;
  readonly moves: readonly Move[];
  /**
   * The moves that cannot begin. `lack` describes the missing disk space or memory. If it is
   * undefined, the receiving node is not responding.
   */
  readonly blocked: readonly (Move & { readonly lack: Lack | undefined })[];
}

/** @returns undefined if no node is active */
export function placementOf(facts: ClusterFacts, lost: readonly number[]): Placement | undefined {
  const { map } = facts;
  const active = map.nodes.filter(({ state }) => state === "active").map(({ number }) => number);
  const staying = new Set(active.filter((node) => !lost.includes(node)));
  if (staying.size === 0) return undefined;
  const target = targetReplicas(map, staying);
  const moves: Move[] = [];
  const blocked: Placement["blocked"][number][] = [];
  // The hash ring ignores hosts, so it may put two replicas of a shard on one host within a zone.
  const avoidsHosts = separatesHosts(map);
  for (const wanted of movesTo(target, map)) {
    const isCrowded = avoidsHosts && crowdingOf(map, wanted).host > 0;
    const isFine = !isCrowded && canReceive(facts, wanted);
    const move = isFine ? wanted : (redirected(facts, wanted, staying) ?? wanted);
    if (isCrowded && onlyCrowdsHost(map, move, staying)) continue;
    // Only a rebuild needs free disk space on the sender. Other moves may be meant to free that
    // disk.
    const isRebuild = move.add !== undefined && lost.some((node) => node === move.remove);
    const needsRoom = isRebuild && !relievesFullNode(facts, move);
    const lack = needsRoom ? lackOfRoomToSend(facts, move.shard) : undefined;
    if (lack === undefined && (isFine || canReceive(facts, move))) moves.push(move);
    else blocked.push({ ...move, lack: lackOfRoom(facts, move) ?? lack });
  }
  const moving = new Set([...moves, ...blocked].map(({ shard }) => shard));
  for (const { shard, move } of avoidsHosts ? map.shards : []) {
    if (move !== undefined || moving.has(shard)) continue;
    const candidates = movesToOtherHost(facts, shard);
    const better = candidates.find((one) => canReceive(facts, one));
    const [wanted] = candidates;
    if (better !== undefined) moves.push(better);
    else if (wanted !== undefined) blocked.push({ ...wanted, lack: lackOfRoom(facts, wanted) });
  }
  return { target, staying, moves, blocked };
}

/** Whether a move off a full node also evens out the load, as it does after a node has been added. */
function relievesFullNode(facts: ClusterFacts, { add, remove }: Move): boolean {
  if (add === undefined || remove === undefined || !isFull(facts, remove)) return false;
  const { map } = facts;
  const loadOf = (node: number, change: number): number => {
    const held = map.shards.filter(({ replicas }) => replicas.includes(node)).length;
    return (held + change) / (nodeOf(map, node)?.weight ?? 1);
  };
  return loadOf(add, 1) < loadOf(remove, -1);
}

function canReceive(facts: ClusterFacts, move: Move): boolean {
  if (move.add === undefined) return true;
  return facts.reachable.has(move.add) && lackOfRoom(facts, move) === undefined;
}

/**
 * For a shard that lacks a replica, finds another receiving node that spreads the replicas over
 * zones and hosts at least as well.
 */
function redirected(
  facts: ClusterFacts,
  move: Move,
  staying: ReadonlySet<number>,
): Move | undefined {
  const { map, reachable, silentMs } = facts;
  const { shard, add } = move;
  // One late report is no reason to deviate from the placement.
  if (add === undefined || !(reachable.has(add) || silentMs.has(add))) return undefined;
  const replicas = map.shards[shard]?.replicas ?? [];
  const departing = replicas.filter((node) => !staying.has(node));
  if (replicas.length - departing.length >= map.replicationFactor) return undefined;
  const remove = departing.find((node) => node === move.remove) ?? departing[0];
  const limit = crowdingOf(map, { shard, add, remove });
  return rankedMoves(facts, { shard, remove }, limit).find((other) => canReceive(facts, other));
}

/** The moves that would separate two replicas that share both a zone and a host, the best first. */
function movesToOtherHost(facts: ClusterFacts, shard: number): readonly Move[] {
  return (facts.map.shards[shard]?.replicas.toReversed() ?? []).flatMap((remove) => {
    const { zone, host } = crowdingOf(facts.map, { shard, add: remove, remove });
    return host > 0 ? rankedMoves(facts, { shard, remove }, { zone, host: host - 1 }) : [];
  });
}

/**
 * Orders the receiving nodes by how well they spread the shard over zones and hosts. Ties go to the
 * node with the fewest replicas for its weight.
 */
function rankedMoves(
  facts: ClusterFacts,
  { shard, remove }: Omit<Move, "add">,
  limit: Crowding,
): readonly Move[] {
  const { map, reports } = facts;
  const replicas = map.shards[shard]?.replicas ?? [];
  return respondingNodes(facts)
    .filter(({ number }) => !replicas.includes(number))
    .map(({ number, weight }) => {
      const other = { shard, add: number, remove };
      const load = (reports?.get(number)?.shards.length ?? 0) / weight;
      return { other, load, ...crowdingOf(map, other) };
    })
    .filter(({ zone, host }) => zone <= limit.zone && host <= limit.host)
    .toSorted((a, b) => a.zone - b.zone || a.host - b.host || a.load - b.load)
    .map(({ other }) => other);
}

/**
 * Counts the shard's other replicas in the receiving node's zone after a move (`zone`), and how
 * many of those are also on its host (`host`).
 */
interface Crowding {
  readonly zone: number;
  readonly host: number;
}

function crowdingOf(map: ClusterMap, { shard, add, remove }: Move): Crowding {
  const receiver = add === undefined ? undefined : nodeOf(map, add);
  if (receiver === undefined) return { zone: 0, host: 0 };
  const inZone = (map.shards[shard]?.replicas ?? [])
    .filter((node) => node !== remove && zoneOf(map, node) === zoneOf(map, receiver.number))
    .flatMap((node) => nodeOf(map, node) ?? []);
  const onHost = inZone.filter((node) => hostOfNode(node) === hostOfNode(receiver));
  return { zone: inZone.length, host: onHost.length };
}

/** Whether a move only balances the load, and would put another replica on the same host. */
function onlyCrowdsHost(map: ClusterMap, move: Move, staying: ReadonlySet<number>): boolean {
  if (move.remove === undefined || !staying.has(move.remove)) return false;
  const before = crowdingOf(map, { ...move, add: move.remove });
  const after = crowdingOf(map, move);
  return after.zone >= before.zone && after.host > before.host;
}

function movesTo(target: Target, map: ClusterMap): readonly Move[] {
  return planReplicaMoves(asIds(map.shards.map(({ replicas }) => replicas)), asIds(target))
    .map(({ shard, to, from }) => ({ shard, add: toNumber(to), remove: toNumber(from) }))
    .map((move) => withinZone(move, target, map))
    .filter(({ shard }) => map.shards[shard]?.move === undefined);
}

/**
 * Pairs a new replica with one that is leaving the same zone, if there is one. Otherwise the zone
 * would have two replicas for a while.
 */
function withinZone(move: Move, target: Target, map: ClusterMap): Move {
  const { shard, add, remove } = move;
  if (add === undefined) return move;
  const leaving = (map.shards[shard]?.replicas ?? []).filter(
    (node) => !target[shard]?.includes(node) && zoneOf(map, node) === zoneOf(map, add),
  );
  const isPaired = remove === undefined || leaving.includes(remove);
  return isPaired ? move : { shard, add, remove: leaving[0] ?? remove };
}

function asIds(replicas: Target): readonly (readonly string[])[] {
  return replicas.map((numbers) => numbers.map(String));
}

function toNumber(id: string | undefined): number | undefined {
  return id === undefined ? undefined : Number(id);
}

/** The result is cached per map, because computing it hashes every virtual node. */
function targetReplicas(map: ClusterMap, staying: ReadonlySet<number>): Target {
  const key = [...staying].join();
  const known = targets.get(map);
  if (known?.key === key) return known.target;
  const nodes = map.nodes
    .filter(({ number }) => staying.has(number))
    .map((node) => ({ ...node, zone: zoneOf(map, node.number) }));
  const target = placeReplicas(nodes, { ...map, shards: map.shards.length }, map.shards);
  targets.set(map, { key, target });
  return target;
}

const targets = new WeakMap<ClusterMap, { readonly key: string; readonly target: Target }>();

/** Reads and restores the entries of quorum keyspaces, which are not in a shard's snapshot. */

import type { KeyValue, ReadPinRequest, ReadPinResponse } from "@titan/proto";
import type { Cluster } from "../../cluster/admin/cluster.js";
import { withPages } from "../../model/joined-pages.js";
import { invalidField, KvError } from "../../model/kv/kv-error.js";
import { type ClusterMap, holdersOf, type MapKeyspace } from "../../model/map/cluster-map.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { MAX_LISTED_PAGES } from "../../quorum/replication/quorum-list.js";
import { acrossEpochs } from "../../quorum/replication/tally.js";
import { withUnknownOutcome } from "../../routing/attempts.js";
import { joined } from "../../routing/growing-fetches.js";
import type { Router } from "../../routing/router.js";
import { behind, toShardRange } from "../../routing/scan-range.js";
import type { ClusterView } from "../../routing/shard-routes.js";
import { PAGE_BYTES } from "./local-pins.js";

const PAGE = { maxKeys: 1024, maxBytes: PAGE_BYTES, keysOnly: false };
const CONCURRENT_WRITES = 256;
const NOTHING = new Uint8Array(0);
const FORWARD = { start: NOTHING, end: NOTHING, cursor: NOTHING, reverse: false };

interface ReaderDeps {
  readonly view: Pick<ClusterView, "map" | "peers" | "nodeNumber" | "isMapForked">;
  readonly router: Pick<Router, "quorum">;
  readonly clock: Pick<Cluster["clock"], "wallMs">;
}

/** The memory that a page takes: each replica sends its own copy, and the response is another. */
export function quorumPageBytes({ replicationFactor }: ClusterMap): number {
  return (replicationFactor + 1) * PAGE_BYTES;
}

/** A client that does not know quorum keyspaces would save them as empty. @throws KvError */
export function checkReader(map: ClusterMap, { keyspaceId, quorum }: ReadPinRequest): void {
  const keyspace = map.keyspaces.find(({ number }) => number === keyspaceId);
  if (keyspace?.quorum === undefined || quorum !== undefined) return;
  const message =
    `"${keyspace.name}" is a quorum keyspace, and this backup was started by a release that cannot ` +
    "save it: start a new one with an upgraded client, or choose other keyspaces with --keyspace";
  throw new KvError({ code: "CLUSTER_STATE", message });
}

/**
 * Reads a page of a quorum keyspace for a backup. It merges all reachable replicas, because a write
 * may have reached only one. It must run on the node that holds the pin, since TTLs are measured on
 * that node's clock.
 * @param forked peers whose map has forked, which count as unreachable
 */
export async function readQuorumPage(
  deps: ReaderDeps,
  request: ReadPinRequest,
  scope: RequestScope,
  forked: ReadonlySet<number> = new Set(),
): Promise<ReadPinResponse> {
  const { router, clock } = deps;
  const { map, peers, nodeNumber } = deps.view;
  const { keyspaceId, pin, prefix, after, quorum } = request;
  const keyspace = keyspaceOf(map, keyspaceId);
  if (pin?.shardCount === undefined || pin.shard >= pin.shardCount)
    throw invalidField("pin", "does not name a shard");
  const { shard, shardCount } = pin;
  if (shardCount > map.shards.length) {
    throw new KvError({ code: "NOT_SERVING", message: "the node does not know all shards yet" });
  }
  const layout = layoutOf(map);
  const whole = toShardRange({ ...FORWARD, keyspace: keyspaceId, prefix });
  const range = whole && after.length > 0 ? behind(whole, after) : whole;
  if (range === undefined) return { entries: [], more: false, lost: "" };
  // The shards that were split off since the pin hold a part of its range.
  const owners = new Set([shard, ...layout.descendantsOf(shard, shardCount - 1)]);
  const isUnread = (node: number): boolean =>
    deps.view.isMapForked?.() ? node !== nodeNumber : forked.has(node) || !peers.isReachable(node);
  const places = map.shards
    .filter((place) => owners.has(place.shard))
    .map((place) => {
      const unread = holdersOf(place).filter(isUnread).length;
      return { unread, reachable: place.replicas.length - unread };
    });
  const unreadReplicas = Math.max(...places.map(({ unread }) => unread));
  const reachable = Math.min(...places.map((place) => place.reachable));
  const isEnough = quorum?.stale === true || places.every((one) => one.reachable > one.unread);
  const r = unreadReplicas === 0 ? "all" : isEnough ? Math.max(1, reachable) : "quorum";
  const strict = { ...keyspace, quorum: { r, w: 1, sloppy: false } } as const;
  const refused = new Set(forked);
  const onForked = (node: number): void => void refused.add(node);
  const list = (pages: number): ReturnType<typeof router.quorum.list> => {
    const size = joined(PAGE, pages, Infinity);
    return router.quorum.list(
      strict,
      { range, page: size, pages, shard, shardCount, onForked },
      scope,
    );
  };
  const wanted = Math.max(1, Math.min(request.pages ?? 1, MAX_LISTED_PAGES));
  let page: Awaited<ReturnType<typeof list>>;
  try {
    // A call without `memory` comes from this node, whose service has already reserved the pages.
    page = await (scope.memory === undefined
      ? list(wanted)
      : withPages(scope.memory, wanted, quorumPageBytes(map), list));
  } catch (error) {
    if (refused.size === forked.size) throw error;
    // Copy the set, so that late refusals of this attempt do not affect the next one.
    return readQuorumPage(deps, request, scope, new Set(refused));
  }
  const pinAgeMs = Math.floor(clock.wallMs()) - pin.pinnedAtMs;
  const entries = page.entries.map(({ key, siblings: values, nowMs }): KeyValue => {
    const siblings = values.map(({ value, writtenAtMs, expiresAtMs }) => ({
      value,
      writtenAtMs,
      ttlMs: expiresAtMs === undefined ? undefined : Math.max(1, expiresAtMs - nowMs + pinAgeMs),
    }));
    return { key, value: NOTHING, revision: 0, versions: { count: siblings.length, siblings } };
  });
  return { entries, more: page.isMore, lost: "", unreadReplicas };
}

function keyspaceOf(map: ClusterMap, id: number): MapKeyspace {
  const keyspace = map.keyspaces.find(({ number }) => number === id);
  if (keyspace !== undefined) return keyspace;
  if (id >= map.nextKeyspaceNumber) {
    throw new KvError({ code: "NOT_SERVING", message: "the node does not know the keyspace yet" });
  }
  const message = "a quorum keyspace was dropped before it was copied: start a new backup";
  throw new KvError({ code: "CLUSTER_STATE", message });
}

interface Restoring {
  /** Whether existing keys are left unchanged. A concurrent write becomes a sibling. */
  readonly onlyAbsent: boolean;
  /** How many replicas' values a write replaces. */
  readonly r: "quorum" | "all";
  /** Checks that the restore has not been superseded, and returns the map epoch of that check. */
  readonly admit: () => Promise<number>;
}

/**
 * Writes restored entries to a quorum keyspace. R and W are at least a majority, so that a repeated
 * call replaces the earlier call's values.
 * @returns how many existing keys were left unchanged
 */
export async function restoreSiblings(
  parts: Pick<Cluster, "map" | "clock" | "clusterClock"> & { router: Router },
  keyspace: MapKeyspace,
  entries: readonly KeyValue[],
  scope: RequestScope,
  { onlyAbsent, r, admit }: Restoring,
): Promise<number> {
  const { router, map, clock, clusterClock } = parts;
  const { w: usual = 1 } = keyspace.quorum ?? {};
  // While the replication factor is falling, shards have more replicas than it says.
  const { replicationFactor, shards } = map.current;
  const most = Math.max(replicationFactor, ...shards.map(({ replicas }) => replicas.length));
  const w = typeof usual === "number" && 2 * usual <= most ? "quorum" : usual;
  const strict = { ...keyspace, quorum: { r, w, sloppy: false } } as const;
  const nowMs = clusterClock.nowMs();
  const deadline = new Deadline(clock, scope);
  let kept = 0;
  const restore = async ({ key, versions }: KeyValue): Promise<void> => {
    const values = (versions?.siblings ?? []).map(({ value, writtenAtMs, ttlMs }) => {
      return { value, writtenAtMs, expiresAtMs: ttlMs === undefined ? undefined : nowMs + ttlMs };
    });
    const admittedAt = await admit();
    const current = onlyAbsent ? await router.quorum.get(strict, key, {}, scope) : undefined;
    const found = current?.siblings ?? [];
    if (found.length > 0) kept += 1;
    // The same values are written again, since a failed attempt may have left them on one replica.
    if (found.length > 0 && !areSameValues(found, values)) return;
    const how = { context: current?.context, admittedAt };
    await router.quorum.restore(strict, key, values, scope, how);
  };
  for (let at = 0; at < entries.length; at += CONCURRENT_WRITES) {
    const results = await Promise.allSettled(
      entries
        .slice(at, at + CONCURRENT_WRITES)
        .map((entry) => acrossEpochs(deadline, () => restore(entry))),
    );
    const error: unknown = results.find((result) => result.status === "rejected")?.reason;
    if (error instanceof KvError) throw withUnknownOutcome(error);
    if (error instanceof Error) throw error;
  }
  return kept;
}

type Written = readonly { readonly value: Uint8Array; readonly writtenAtMs: number }[];

function areSameValues(a: Written, b: Written): boolean {
  const isInB = ({ value, writtenAtMs }: Written[number]): boolean =>
    b.some((one) => one.writtenAtMs === writtenAtMs && Buffer.compare(one.value, value) === 0);
  return a.length === b.length && a.every(isInB);
}

/**
 * Implements FeedService, for continuous backups. `takeCut` opens a *cut*, a snapshot of all shards at
 * one instant, and `listChanges` lists a shard's changes between two cuts. The client,
 * `@titan/client/backup`, drives these calls and writes the files.
 */

import type { ListChangesRequest, TakeCutRequest, TakeCutResponse } from "@titan/proto";
import { clientOf } from "../../calls/rpc/admission.js";
import type { CallScope, Calls, ServiceHandlers } from "../../calls/rpc/calls.js";
import { BACKUP_PAGE_BYTES } from "../../calls/rpc/response-sizes.js";
import type { Cluster } from "../../cluster/admin/cluster.js";
import { SYSTEM_KEYSPACE } from "../../model/kv/keyspace.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { scopeOf } from "../../model/kv/snapshot-id.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import { layoutOf } from "../../model/map/shard-layout.js";
import { Deadline, type RequestScope } from "../../model/request-scope.js";
import { BACKUP_STEP, pinnedKeyspaces } from "../backup/backup-service.js";
import type { Cuts } from "../cuts/cuts.js";
import type { ClusterSnapshots } from "../snapshots/cluster-snapshots.js";
import { LEASE_MS } from "../snapshots/snapshot-leases.js";
import { PAGE_BYTES } from "./change-pages.js";
import type { ClusterChanges } from "./cluster-changes.js";

type Parts = Pick<Cluster, "map" | "meta" | "clock" | "clusterClock"> & {
  readonly cuts: Cuts;
  readonly snapshots: ClusterSnapshots;
  readonly changes: ClusterChanges;
};

const NO_CUT = { snapshotId: new Uint8Array(0), leaseMs: 0, wallMs: 0, epoch: 0 };

/** @param parts throws `NOT_SERVING` until the node is part of a cluster */
export function createFeedService(
  parts: () => Parts,
  calls: Calls,
  timeoutMs: number,
): ServiceHandlers<"feed"> {
  const take = async (request: TakeCutRequest, scope: CallScope) =>
    takeCut(parts(), request, scope);
  const list = async (request: ListChangesRequest, scope: RequestScope) => {
    if (request.shard >= scopeOf(request.snapshotId).shardCount) {
      throw invalidField("shard", `the snapshot has no shard ${request.shard}`);
    }
    if (request.keyspaces.some(({ id }) => id === SYSTEM_KEYSPACE)) {
      throw invalidField("keyspaces", "an id must be at least 1");
    }
    return parts().changes.list(request, scope);
  };
  return {
    takeCut: calls.unary({ ...BACKUP_STEP, serve: take }, timeoutMs),
    listChanges: calls.unary(
      {
        ...BACKUP_STEP,
        requestBytes: () => PAGE_BYTES,
        responseBytes: { of: ({ changes }) => changes.length, before: () => BACKUP_PAGE_BYTES },
        serve: list,
      },
      timeoutMs,
    ),
  };
}

async function takeCut(
  parts: Parts,
  request: TakeCutRequest,
  scope: CallScope,
): Promise<TakeCutResponse> {
  const { map, snapshots, clock, clusterClock } = parts;
  const deadline = new Deadline(clock, scope);
  const { clusterId } = map.current;
  const earlier = request.revisions.map(({ revision }) => revision);
  if (await isUnchanged(parts, earlier, request.unlessEpoch, deadline)) {
    return { clusterId, ...NO_CUT, revisions: [], since: [], keyspaces: [] };
  }
  const owner = scope.caller === undefined ? "" : clientOf(scope.caller);
  // Opening also brings the map up to date.
  const opened = await snapshots.open({ owner, forBackup: true }, deadline.scope());
  // If the client has gone, release the snapshot now, since nobody else knows its ID.
  if (scope.client?.isGone === true) await snapshots.release(opened.id);
  const ageMs = Math.max(0, clusterClock.nowMs() - opened.takenAtMs);
  const byShard = (revision: number, shard: number) => ({ shard, revision });
  return {
    clusterId,
    snapshotId: opened.id,
    leaseMs: LEASE_MS,
    revisions: opened.revisions.map(byShard),
    since: startsOf(map.current, earlier, opened.revisions).map(byShard),
    wallMs: Math.floor(clock.wallMs() - ageMs),
    epoch: map.current.epoch,
    keyspaces: pinnedKeyspaces(map.current),
  };
}

async function isUnchanged(
  { map, meta, cuts }: Parts,
  revisions: readonly number[],
  epoch: number | undefined,
  deadline: Deadline,
): Promise<boolean> {
  if (epoch !== map.current.epoch) return false;
  if ((await cuts.unchangedAt(revisions, deadline.scope())) === undefined) return false;
  await meta.refresh({ timeoutMs: deadline.leftMs });
  return epoch === map.current.epoch;
}

/**
 * Returns the revision after which each shard's changes begin. The result is empty unless the
 * earlier cut precedes the later one.
 */
function startsOf(map: ClusterMap, earlier: readonly number[], later: readonly number[]): number[] {
  const layout = layoutOf(map);
  const precedes = earlier.every((revision, shard) => revision <= (later[shard] ?? -1));
  if (!precedes || earlier.length < layout.foundingCount) return [];
  return later.map((_, shard) => {
    const known = [shard, ...layout.ancestorsOf(shard)].find((one) => one < earlier.length);
    return earlier[known ?? shard] ?? 0;
  });
}

/**
 * Stores the progress of the *restorer*, the process that applies a continuous backup to a standby
 * cluster. It is one key in a hidden keyspace, because it changes twice a second, which is too often
 * for the cluster map. Each new restorer has a higher *term*, and numbers its updates by *sequence*.
 */

import {
  type ClusterStatus,
  StandbyProgress,
  type StandbyStatus,
  type UpdateStandbyRequest,
} from "@titan/proto";
import type { Cluster } from "../../cluster/admin/cluster.js";
import { KvError } from "../../model/kv/kv-error.js";
import type { ClusterMap, Standby } from "../../model/map/cluster-map.js";
import { PROGRESS_KEYSPACE, SUPERSEDED } from "../../model/map/standby.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { Router } from "../../routing/router.js";
import type { ClusterSnapshots } from "../snapshots/cluster-snapshots.js";

export type StandbyParts = Pick<Cluster, "map" | "clusterClock"> & { readonly router: Router };

/** The restore ID under which the progress is written. */
export const PROGRESS_RESTORE = "standby-progress";

const KEYSPACE = { name: "", number: PROGRESS_KEYSPACE, defaultTtlMs: 0 };
const KEY = Buffer.from("progress");
const MAX_BYTES = 8192;
const STATUS_LIMITS = { timeoutMs: 500 };

export async function readProgress(
  router: Router,
  scope: RequestScope,
  consistency: "linearizable" | "stale" = "linearizable",
): Promise<StandbyProgress | undefined> {
  const level = { consistency, maxStalenessMs: 0, atLeast: new Map<number, number>() };
  const { entry } = await router.get(KEYSPACE, KEY, level, { timeoutMs: scope.timeoutMs });
  return entry && StandbyProgress.decode(entry.value);
}

export async function progressIn(
  snapshots: Pick<ClusterSnapshots, "read">,
  id: Uint8Array,
  { timeoutMs }: RequestScope,
): Promise<StandbyProgress | undefined> {
  const call = {
    id,
    keyspace: PROGRESS_KEYSPACE,
    keys: [KEY],
    keysOnly: false,
    maxBytes: MAX_BYTES,
  };
  const [read] = await snapshots.read(call, { timeoutMs });
  return read?.entry && StandbyProgress.decode(read.entry.value);
}

/**
 * Checks that the standby still has the progress that the restorer has recorded. After a rollback
 * of the standby, the restorer would otherwise skip the changes that were lost.
 * @throws KvError `CLUSTER_STATE`
 */
export async function requireConfirmed(
  router: Router,
  { term, confirmedSequence }: UpdateStandbyRequest,
  scope: RequestScope,
): Promise<void> {
  if (confirmedSequence === 0) return;
  const saved = await readProgress(router, scope);
  if (saved?.term === term && (saved.sequence ?? 0) >= confirmedSequence) return;
  const message = "the standby no longer has the progress that this restorer has recorded";
  throw new KvError({ code: "CLUSTER_STATE", message, metadata: SUPERSEDED });
}

/** Fails if a later term or sequence has been written. */
export async function writeProgress(
  router: Router,
  { term, sequence }: { readonly term: number; readonly sequence: number },
  progress: StandbyProgress,
  scope: RequestScope,
): Promise<void> {
  const value = StandbyProgress.encode({ ...progress, term, sequence }).finish();
  await router.restores.write(
    {
      type: "restore-write",
      at: { restoreId: PROGRESS_RESTORE, run: term, step: sequence },
      keyspace: PROGRESS_KEYSPACE,
      onlyAbsent: false,
      operations: [{ type: "put", key: KEY, value, expiresAtMs: 0 }],
    },
    scope,
  );
}

/**
 * Returns the standby fields of the cluster's status. It answers within a second, even without a
 * majority.
 */
export async function standbyStatus(
  parts: StandbyParts,
): Promise<Pick<ClusterStatus, "standby" | "promotion">> {
  const { standby } = parts.map.current;
  if (standby === undefined) return { promotion: toPromotion(parts.map.current) };
  try {
    const progress = await readProgress(parts.router, STATUS_LIMITS).catch(() =>
      readProgress(parts.router, STATUS_LIMITS, "stale"),
    );
    return { standby: toStatus(standby, progress, parts.clusterClock.nowMs()) };
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    return { standby: { state: "unknown", primaryClusterId: "" } };
  }
}

export function toStatus(
  standby: Standby,
  progress: StandbyProgress | undefined,
  nowMs: number,
): StandbyStatus {
  const { momentMs = 0, partial = false, primaryClusterId = "" } = progress ?? {};
  const lagMs = Math.max(0, nowMs - (progress?.quorumMs ?? momentMs));
  const reached = momentMs > 0 && { momentMs, lagMs };
  const [whole, changing] = reached ? ["following", "applying"] : ["empty", "loading"];
  const state = standby.isPromoting ? "promoting" : partial ? changing : whole;
  return { state, primaryClusterId, ...reached };
}

export function toPromotion({ promotion }: ClusterMap): ClusterStatus["promotion"] {
  if (promotion === undefined) return undefined;
  return { atMs: promotion.atMs, momentMs: promotion.momentMs, partial: promotion.isPartial };
}

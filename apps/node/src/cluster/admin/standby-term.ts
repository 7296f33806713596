/**
 * A standby is a read-only cluster into which a *restorer* process applies another cluster's
 * continuous backup. Each restorer has a term number. Once a newer restorer takes over, these
 * checks reject the calls of the old one.
 */

import type { RestoreStep } from "@titan/proto";
import { invalidField, KvError } from "../../model/kv/kv-error.js";
import { standbyRefusal } from "../../model/kv/standby-refusal.js";
import type { Standby } from "../../model/map/cluster-map.js";
import { SUPERSEDED, termProblem } from "../../model/map/standby.js";
import type { RequestScope } from "../../model/request-scope.js";
import type { ClusterParts } from "./cluster.js";

/** The restore ID that marks a write as coming from a standby's restorer. */
export const STANDBY_RESTORE = "standby";

/**
 * Checks that a restore may perform a write. A standby accepts writes only from its current
 * restorer. Other clusters reject all writes from a standby's restorer.
 * @param isUnordered true if no shard checks the write's step, so this node must refresh its map
 *   first
 * @throws KvError `CLUSTER_STATE`
 */
export async function admitStep(
  parts: Pick<ClusterParts, "map" | "meta">,
  { restoreId, run }: RestoreStep,
  isUnordered: boolean,
  { timeoutMs }: RequestScope,
): Promise<void> {
  if (restoreId !== STANDBY_RESTORE) {
    if (parts.map.current.standby !== undefined) throw standbyRefusal("write");
    return;
  }
  if (isUnordered) await parts.meta.refresh({ timeoutMs });
  await requireTerm(parts, run, { timeoutMs });
}

export async function requireTerm(
  { map, meta }: Pick<ClusterParts, "map" | "meta">,
  term: number,
  scope: RequestScope,
): Promise<Standby> {
  if (term < 1) throw invalidField("term", "must be at least 1");
  if (termProblem(map.current, term) !== undefined) await meta.refresh(scope);
  const { standby } = map.current;
  const message = termProblem(map.current, term);
  if (standby !== undefined && message === undefined) return standby;
  throw new KvError({ code: "CLUSTER_STATE", message: message ?? "", metadata: SUPERSEDED });
}

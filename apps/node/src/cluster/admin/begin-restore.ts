/** Begins a restore into empty keyspaces, which refuse other calls until it has finished. */

import type { RestoreStart } from "@titan/proto";
import { KEYSPACE_NAME } from "../../model/kv/keyspace.js";
import { invalidField } from "../../model/kv/kv-error.js";
import { MAX_KEYSPACES, RESTORE_KEYSPACE } from "../../model/map/apply-map-command.js";
import { refusalUntilRaised } from "../../model/map/feature-level.js";
import type { ClusterParts } from "./cluster.js";
import { changeEverywhere } from "./cluster-admin.js";

/**
 * @param name the keyspace to create for the restore's progress
 * @throws KvError `FIELD_INVALID`, `KEYSPACE_EXISTS`, `CLUSTER_STATE`, `NO_LEADER`, and as `MetaGroup.change`
 */
export async function beginRestore(
  cluster: ClusterParts,
  name: string,
  { keyspaces: fills, nextId: number }: RestoreStart,
): Promise<void> {
  if (!RESTORE_KEYSPACE.test(name))
    throw invalidField("keyspace.name", "must be titan-restore- and 16 hex digits");
  const areValid = fills.every((one) => KEYSPACE_NAME.test(one) && one !== name);
  if (!areValid || fills.length > MAX_KEYSPACES)
    throw invalidField("restore.keyspaces", `must name at most ${MAX_KEYSPACES} other keyspaces`);
  if (number < 1) throw invalidField("restore.next_id", "must be at least 1");
  const early = refusalUntilRaised(cluster.map.current);
  if (early !== undefined) throw early;
  await changeEverywhere(cluster, { type: "begin-restore", name, number, fills });
}

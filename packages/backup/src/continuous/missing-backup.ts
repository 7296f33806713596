/**
 * Keeps a follower from beginning a second backup of a cluster in one directory. A volume that is not
 * mounted looks like an empty directory, so the first backup is remembered elsewhere: by the cluster,
 * for a follower that has lost its spool, and by the spool, for one that stopped before it reported.
 */

import { reportedFeed } from "../create/status-report.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { mismatch } from "../model/errors.js";
import type { BackupStorage } from "../model/storage.js";
import { DirectoryStorage } from "../storage/directory-storage.js";
import type { FeedStore } from "./feed-store.js";

/**
 * @param storage a target that has no backup
 * @param known the spool's copy of the header that the target had at the last run
 * @throws BackupError `BACKUP_MISMATCH` if the target has had a backup of this cluster
 */
export async function checkNeverUsed(
  calls: ClusterCalls,
  storage: BackupStorage,
  known: FeedStore | undefined,
): Promise<void> {
  if (!(storage instanceof DirectoryStorage)) return;
  const { location } = storage;
  const status = await calls.read("getStatus", {});
  const isInSpool = known !== undefined && known.identity.clusterId === status.cluster?.clusterId;
  if (!isInSpool && reportedFeed(status, location)?.id === undefined) return;
  const inSpool = isInSpool ? ` and remove ${known.storage.location}` : "";
  throw mismatch(
    `${location} had a continuous backup of this cluster, and now has none: check that its volume is mounted. ` +
      "If another follower has this path, choose a different one. " +
      `If the backup is gone, use a new location, or run \`titan backup forget ${location}\`${inSpool}`,
  );
}

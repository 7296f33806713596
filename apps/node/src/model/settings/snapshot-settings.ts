/** The limits of snapshots. */

import { duration, setting, wholeNumber } from "./value-types.js";

export const SNAPSHOT_SETTINGS = {
  // Ten new snapshots per second, each held until its lease expires, stay below this limit. Abandoned
  // snapshots therefore do not lock out other clients.
  maxSnapshots: setting(
    wholeNumber(1, 900).default(384),
    "COUNT",
    "Maximum number of open snapshots on this node. Up to 64 that were taken at the same instant count as one. Backups have their own limit.",
  ),
  maxClientSnapshots: setting(
    wholeNumber(1, 900).default(64),
    "COUNT",
    "Maximum number of open snapshots per client on this node, counted in the same way.",
  ),
  maxSnapshotAge: setting(
    duration(1_000, 7 * 86_400_000).default(3_600_000),
    "TIME",
    "Age at which a snapshot ends even if it is renewed. An open snapshot keeps overwritten data in memory and on disk.",
  ),
};

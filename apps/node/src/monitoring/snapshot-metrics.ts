/** Metrics of the snapshots that this node holds. */

import type { SnapshotLeases } from "../recovery/snapshots/snapshot-leases.js";
import type { Sampler } from "./sampler.js";

export function declareSnapshots(add: Sampler<SnapshotLeases>): void {
  add.one("titan_open_snapshots", "Snapshots that this node holds.", ({ size }) => size);
  add.one(
    "titan_oldest_snapshot_age_seconds",
    "Age of the oldest snapshot that this node holds, or 0.",
    ({ oldestAgeMs }) => oldestAgeMs / 1_000,
  );
  add.by(
    "reason",
    "titan_ended_snapshots_total",
    "Snapshots that ended on this node: released, expired (not renewed), age, disk or memory.",
    ({ ends }) => Object.entries(ends),
  );
}

/** Checks how far a standby is behind. Other clusters get no finding. */

import { formatDuration } from "@titan/platform";
import type { ClusterStatus } from "../features/admin/cluster-status.js";
import { type Observation, ok, warning } from "./finding.js";

/** The threshold matches that of the monitoring alert. */
const MAX_LAG_MS = 60_000;
const CHECK_BOTH =
  "Check that `titan restore --follow` runs here, and `titan backup --follow` on the primary.";

export function checkStandby({ standby }: ClusterStatus): readonly Observation[] {
  // The shard checks report why the state is unknown.
  if (standby === undefined || standby.state === "unknown") return [];
  const { state, lagMs } = standby;
  if (state === "promoting") {
    const advice = "If `titan promote` was interrupted, repeat it.";
    return [
      warning("troubles", "The standby is being promoted, and still refuses writes.", advice),
    ];
  }
  if (lagMs === undefined) {
    const what = state === "loading" ? "is loading a base backup, and refuses reads" : "is empty";
    return [warning("troubles", `The standby ${what}.`, CHECK_BOTH)];
  }
  const meaning = `This cluster is a standby, ${formatDuration(lagMs)} behind its primary.`;
  return [lagMs > MAX_LAG_MS ? warning("troubles", meaning, CHECK_BOTH) : ok("troubles", meaning)];
}

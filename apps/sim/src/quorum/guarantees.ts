/** What an acknowledgement promises, given the keyspace and the faults of the run so far. */
import type { SimCluster } from "../cluster/sim-cluster.js";
import { type Level, levelsOverlap, type Write } from "./causal-history.js";

export const KEYSPACE = "carts";
export const HOUR_MS = 3_600_000;
export const LEVELS: readonly Level[] = ["one", "one", "quorum", "quorum", "quorum", "all"];

export type Acknowledgement = Pick<Write, "level" | "ackMs">;

/** A write at `one` may have been only on the disk that the run destroys or damages. */
export function isDurable({ victim }: SimCluster, { level, ackMs }: Acknowledgement): boolean {
  return ackMs < Infinity && (level !== "one" || victim === undefined);
}

/** Whether a call that starts at `startMs` has to find the write. */
export function mustFind(
  cluster: SimCluster,
  { level, startMs }: Pick<Write, "level" | "startMs">,
  write: Acknowledgement,
): boolean {
  const { scenario, victim } = cluster;
  if (scenario.quorum?.sloppy || victim !== undefined) return false;
  // A former holder that is cut off still serves at `one`. The final check needs every write anyway.
  if (cluster.hasReplacedHolder && [level, write.level].includes("one")) return false;
  return write.ackMs < startMs && levelsOverlap(level, write.level);
}

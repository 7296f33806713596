/**
 * Decides which acknowledged writes to a quorum keyspace must survive and be visible, given their
 * consistency levels and the faults so far. The *victim* is the one node whose disk the simulation
 * may destroy or damage.
 */
import type { SimCluster } from "../cluster/sim-cluster.js";
import { type Level, levelsOverlap, type Write } from "./causal-history.js";

export const KEYSPACE = "carts";
export const HOUR_MS = 3_600_000;
export const LEVELS: readonly Level[] = ["one", "one", "quorum", "quorum", "quorum", "all"];

export type Acknowledgement = Pick<Write, "level" | "ackMs">;

/** Whether a write must survive. One at level `one` may have been stored only on the victim. */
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
  // A partitioned node whose replica was reassigned still serves calls at level `one`, so they may
  // miss each other. The final check still requires every write.
  if (cluster.hasReplacedHolder && [level, write.level].includes("one")) return false;
  return write.ackMs < startMs && levelsOverlap(level, write.level);
}

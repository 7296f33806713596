/** The scenario of `--aging`: lasting data, and a turnover that keeps the live data constant. */
import { sample } from "@titan/testkit/transactions";
import type { TestRandom } from "@titan/testkit/world";
import { type ClusterPlan, faultlessPlan } from "../cluster/cluster-plan.js";
import { TURNOVERS } from "./workload.js";

export const SEGMENT_BYTES = 12_288;
export const DATA_FILE_BYTES = 4_096;
export const COMPACT_EVERY_BYTES = 4_096;

/** @param slowRaft settings with slow ticks, which save CPU time */
export function agingPlanOf(
  seed: number,
  random: TestRandom,
  slowRaft: Partial<ClusterPlan["settings"]>,
): ClusterPlan {
  const nodes = random.pick([1, 3, 3]);
  const index = random.pick(["memory", "memory", "disk"] as const);
  const settings = {
    ...slowRaft,
    shards: random.pick([1, 1, 2]),
    replicationFactor: 3,
    virtualNodes: 4,
    repairInterval: 500,
    maxHintBytes: 2_000,
    index,
  };
  return {
    ...faultlessPlan(seed, nodes, settings),
    aging: {
      lastingKeys: random.pick([0, 5, 20]),
      valueBytes: random.pick([20, 200, 600]),
      turnovers: sample(random, TURNOVERS, random.pick([2, 3])),
      restarts: random.pick([[], [], ["stop"], ["kill"], ["stop", "kill", "power cut"]] as const),
      hasOpenSnapshot: random.chance(0.25),
      hasAbsentMember: nodes === 3 && random.chance(0.5),
    },
    log: { segmentBytes: SEGMENT_BYTES, maxBatchBytes: 8_192 },
    store: { dataFileMaxBytes: DATA_FILE_BYTES, ...(index === "disk" && { memtableEntries: 64 }) },
    compaction: {
      everyBytes: COMPACT_EVERY_BYTES,
      keepBytes: COMPACT_EVERY_BYTES,
      checkpointBytes: COMPACT_EVERY_BYTES / 2,
    },
  };
}

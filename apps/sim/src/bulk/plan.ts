/** The scenario of `--bulk`: `putMany` on three nodes, during a split and changes of leaders. */
import type { TestRandom } from "@titan/testkit/world";
import type { ClusterPlan } from "../cluster/cluster-plan.js";

/** Each of these faults can replace a leader, or lose the responses to a batch of puts. */
const LEADER_FAULTS = [
  "frozen leader",
  "isolation",
  "partition",
  "kill",
  "stop",
  "power cut",
  "reset connections",
] as const;

const SPLITS = ["split", "interrupted split", "split before a retry"] as const;

export function bulkPlanOf(seed: number, random: TestRandom, settings: ClusterPlan["settings"]) {
  const names = ["transfer leader", random.pick(LEADER_FAULTS), random.pick(SPLITS)] as const;
  return {
    nodes: 3,
    founding: "peers",
    settings: {
      ...settings,
      shards: random.pick([1, 1, 2]),
      replicationFactor: 3,
      replaceAfter: 1_800_000,
      scanPageKeys: 1_000,
      // With the low limit, a node accepts some puts of a batch and refuses the others.
      maxConcurrentRequests: seed % 4 === 0 ? 16 : 1_024,
    },
    splits: { mostShards: 3, isAuto: false },
    workloads: ["bulk"],
    faults: names.map((name, at) => ({
      number: at + 1,
      name,
      atMs: 200 + random.nextInt(2_000),
      forMs: name === "transfer leader" ? 0 : random.nextInt(4_000),
      seed: random.fork().seed,
    })),
  } as const;
}

/** Derives the scenario of a collections run from its seed. */
import type { TestRandom } from "@titan/testkit/world";
import type { ClusterPlan } from "../cluster/cluster-plan.js";

/** Faults that leave locks behind, or stale replicas that clients can still reach. */
export const COLLECTION_FAULTS = [
  "isolation",
  "isolation",
  "frozen leader",
  "interrupted prepare",
  "interrupted decision",
  "interrupted finish",
] as const;

const UNTAGGED = ["orders", "users"];
const TAGGED = [
  ["{shop}orders", "{shop}users"],
  ["{shop}orders", "{shop}users"],
  ["{shop}orders", "{crm}users"],
  ["{shop}orders", "users"],
];

/**
 * With an even seed, the collections have no hash tags and so span all shards. In most runs, each
 * node has all shards and leads only some of them. A quarter of the seeds have more nodes than
 * replicas, so that queries must read from peers.
 */
export function collectionPlanOf(
  seed: number,
  random: TestRandom,
  settings: ClusterPlan["settings"],
): Pick<ClusterPlan, "collections" | "nodes" | "settings"> {
  const plan: Pick<ClusterPlan, "collections" | "nodes" | "settings"> = {
    collections: seed % 2 === 0 ? UNTAGGED : random.pick(TAGGED),
    nodes: random.pick([1, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4]),
    settings: {
      ...settings,
      maxConcurrentRequests: random.chance(0.1) ? 8 : 1_024,
      shards: random.pick([2, 2, 2, 3]),
      replicationFactor: random.pick([2, 3, 3, 3, 3, 3, 3, 3]),
      ...(random.chance(0.8) && { leaderPlacement: "even" }),
    },
  };
  if (![2, 3].includes(seed % 8)) return plan;
  return { ...plan, nodes: random.pick([5, 5, 6]), settings: { ...plan.settings, shards: 4 } };
}

/** Whether the clock of a client jumps while it adds or runs jobs. */
export function jumpsClientClock(seed: number): boolean {
  return seed % 5 === 3;
}

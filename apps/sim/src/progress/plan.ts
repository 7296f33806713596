/** The scenario of `--progress`. Timeouts keep their defaults, since the runs measure pauses. */
import type { TestRandom } from "@titan/testkit/world";
import { type ClusterPlan, faultlessPlan } from "../cluster/cluster-plan.js";
import { LASTING_FAULTS, type LastingFault } from "./lasting-fault.js";

/** The seed's remainder selects the first fault, so that consecutive seeds cover all of them. */
const FIRST_FAULTS = [...LASTING_FAULTS, "dead leader"] as const;
const LAYOUTS = [
  { nodes: 3, replicationFactor: 3 },
  { nodes: 3, replicationFactor: 3 },
  { nodes: 3, replicationFactor: 3 },
  { nodes: 4, replicationFactor: 3 },
  { nodes: 5, replicationFactor: 5 },
] as const;
/** Short enough for a spare node to take over replicas during a run. */
const EARLY_REPLACEMENT_MS = 8_000;

export function progressPlanOf(seed: number, random: TestRandom): ClusterPlan {
  const first = FIRST_FAULTS[seed % FIRST_FAULTS.length] ?? "dead leader";
  const slowsAllDisks = first === "dead leader";
  const { nodes, replicationFactor } = slowsAllDisks ? LAYOUTS[0] : random.pick(LAYOUTS);
  const names = replicationFactor === 5 ? [first, random.pick(LASTING_FAULTS)] : [first];
  const faults = names.map(
    (name): LastingFault => ({
      name,
      hitsLeader: slowsAllDisks || random.chance(0.5),
      seed: random.fork().seed,
    }),
  );
  const settings = {
    // Each further group is another chance for an election to go wrong.
    shards: slowsAllDisks ? random.pick([4, 8]) : random.pick([2, 3]),
    replicationFactor,
    virtualNodes: 4,
    leaderPlacement: random.pick(["load", "load", "even"] as const),
    ...(nodes > replicationFactor && { replaceAfter: EARLY_REPLACEMENT_MS }),
  };
  return {
    ...faultlessPlan(seed, nodes, settings),
    progress: { faults, sharedSyncMs: slowsAllDisks ? random.pick([200, 330, 400, 430]) : 0 },
  };
}

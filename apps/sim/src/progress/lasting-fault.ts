/** What goes wrong in a progress run. */

export const LASTING_FAULTS = [
  "hung syncs",
  "slow syncs",
  "full disk",
  "cut link",
  "one-way cut",
  "delay",
  "starved CPU",
  "crash loop",
] as const;
export type LastingFaultName = (typeof LASTING_FAULTS)[number] | "dead leader";

export interface LastingFault {
  readonly name: LastingFaultName;
  /** Whether it hits the node that leads the most shards, or else the one that leads the fewest. */
  readonly hitsLeader: boolean;
  readonly seed: number;
}

export interface ProgressPlan {
  /** Each hits another node, and all begin together. */
  readonly faults: readonly LastingFault[];
  /** If above 0, every sync of every node takes this long from before the faults. */
  readonly sharedSyncMs: number;
}

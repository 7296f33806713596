import type { FollowOptions } from "@titan/client/backup";
import type { TestRandom } from "@titan/testkit/world";

export const SIDE_KEYSPACES = { cache: {}, carts: { quorum: true } } as const;
export type SideKeyspace = keyof typeof SIDE_KEYSPACES;
const DISASTERS = ["rescue", "restore", "standby"] as const;

export interface RecoveryPlan {
  /** How the run ends. */
  readonly disaster: (typeof DISASTERS)[number];
  /** The share of the steps of transactions and cuts that are delayed. */
  readonly stallRate: number;
  /** Whether read barriers are delayed too, so that commits pass between a release and its answer. */
  readonly stallsBarriers: boolean;
  readonly follow: FollowOptions;
  readonly keyspaces: readonly SideKeyspace[];
  /** The cluster into which the backup is restored. */
  readonly site: { readonly nodes: number; readonly shards: number };
}

export function recoveryPlanOf(seed: number, random: TestRandom): RecoveryPlan {
  const bases = { baseIntervalMs: 4_000, fullIntervalMs: 8_000, keep: random.pick([1, undefined]) };
  const spoolBytes = [0, 1_500][seed % 7];
  return {
    disaster: DISASTERS[seed % DISASTERS.length] ?? "rescue",
    stallRate: random.pick([0.05, 0.15, 0.3]),
    stallsBarriers: seed % 10 === 9,
    follow: {
      intervalMs: random.pick([500, 1_000, 1_000]),
      ...(random.chance(0.25) && bases),
      spoolBytes,
    },
    site: { nodes: random.chance(0.1) ? 3 : 1, shards: random.pick([1, 2, 2, 3]) },
    keyspaces: (["cache", "carts"] as const).filter(() => random.chance(0.4)),
  };
}

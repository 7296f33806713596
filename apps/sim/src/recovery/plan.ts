/**
 * Chooses the parameters of a recovery simulation from its seed: the backup's options, the keyspaces in
 * addition to the default one, and how the data is recovered after the cluster is destroyed.
 */
import type { FollowOptions } from "@titan/client/backup";
import type { TestRandom } from "@titan/testkit/world";

export const SIDE_KEYSPACES = { cache: {}, carts: { quorum: true } } as const;
export type SideKeyspace = keyof typeof SIDE_KEYSPACES;
const DISASTERS = ["rescue", "restore", "standby"] as const;

export interface RecoveryPlan {
  /** How the run ends. */
  readonly disaster: (typeof DISASTERS)[number];
  /** The fraction of the protocol steps of transactions and cluster-wide snapshots that are delayed. */
  readonly stallRate: number;
  /**
   * Whether read barriers are delayed too. Transactions can then commit after a snapshot has released a
   * shard's writes, but before the shard has responded.
   */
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

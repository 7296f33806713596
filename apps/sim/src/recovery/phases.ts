/**
 * The phases that a recovery simulation adds to an ordinary one. A continuous backup runs alongside the
 * workloads. At the end comes a *disaster*, from which the data is recovered by a restore, by promoting
 * a standby cluster, or by a *rescue* (a backup of the surviving minority of nodes).
 */
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { runClient } from "../quorum/phases.js";
import { tagsOfRanges } from "../splits/phases.js";
import { Backup } from "./backup.js";
import { auditFeed } from "./feed-audit.js";
import type { RecoveryPlan } from "./plan.js";
import { SIDE_KEYSPACES } from "./plan.js";
import { rescue } from "./rescue.js";
import { restoreMoments } from "./restore.js";
import { runCommand } from "./site.js";
import { Standby } from "./standby.js";

export interface Recovery {
  readonly backup: Backup;
  readonly standby: Standby | undefined;
}

const TAGS = 4;
const ALWAYS_CHECKED = "checked: cuts of the backup";
const CHECKED = {
  restore: "checked: restored moments",
  standby: "checked: promoted standbys",
  rescue: "checked: rescues",
};

const recoveries = new WeakMap<SimCluster, Recovery>();

export function recoveryOf(cluster: SimCluster): Recovery {
  const recovery = recoveries.get(cluster);
  if (recovery === undefined) throw new Error("this is no recovery run");
  return recovery;
}

/** Starts the backup follower and the standby. The cluster must have been bootstrapped. */
export async function startRecovery(cluster: SimCluster, plan: RecoveryPlan): Promise<void> {
  for (const name of plan.keyspaces) {
    await runCommand(cluster, name, ({ sdk }) =>
      sdk.admin.createKeyspace(name, SIDE_KEYSPACES[name]),
    );
  }
  cluster.shardTags = tagsOfRanges(cluster, TAGS);
  cluster.stallRate = plan.stallRate;
  const backup = new Backup(cluster, plan.follow);
  const standby = plan.disaster === "standby" ? new Standby(backup) : undefined;
  recoveries.set(cluster, { backup, standby });
}

/** Runs the disaster, once the cluster has healed, and then checks the whole backup. */
export async function runDisaster(cluster: SimCluster, { disaster }: RecoveryPlan): Promise<void> {
  const { backup, standby } = recoveryOf(cluster);
  await backup.awaitFollower();
  if (standby === undefined) await backup.follower.stop();
  if (disaster === "restore") await restoreMoments(backup);
  if (disaster === "rescue") await rescue(backup);
  await standby?.takeOver();
  const auditor = new SimClient(cluster, "auditor");
  await runClient(auditor, () => auditFeed(backup, auditor));
  for (const what of [ALWAYS_CHECKED, CHECKED[disaster]]) {
    if (!cluster.counts[what]) cluster.world.fail("checks", `the run has not ${what}`);
  }
}

/** What a recovery run adds: a continuous backup beside the workloads, and a disaster at the end. */
import type { FollowProgress } from "@titan/client/backup";
import { SimClient } from "../cluster/sim-client.js";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { runClient } from "../quorum/phases.js";
import { tagsOfRanges } from "../splits/phases.js";
import { auditFeed } from "./feed-audit.js";
import { ObjectStore } from "./object-store.js";
import type { RecoveryPlan } from "./plan.js";
import { Program } from "./program.js";
import { rescue } from "./rescue.js";
import { restoreMoments } from "./restore.js";
import { Standby } from "./standby.js";
import { WriteLog } from "./write-log.js";

const TAGS = 4;
/** A base backup that has failed several times is repeated after a long pause. */
const CATCH_UP_WITHIN_MS = 180_000;
const ALWAYS_CHECKED = "checked: cuts of the backup";
const CHECKED = {
  restore: "checked: restored moments",
  standby: "checked: promoted standbys",
  rescue: "checked: rescues",
};

export class Recovery {
  readonly cluster: SimCluster;
  readonly writes: WriteLog;
  readonly store: ObjectStore;
  readonly follower: Program;
  readonly standby: Standby | undefined;
  readonly #plan: RecoveryPlan;
  #progress: FollowProgress | undefined;

  /** Starts the follower and the standby. The cluster must be founded. */
  constructor(cluster: SimCluster, plan: RecoveryPlan) {
    this.cluster = cluster;
    this.#plan = plan;
    cluster.shardTags = tagsOfRanges(cluster, TAGS);
    cluster.stallRate = plan.stallRate;
    this.writes = new WriteLog(cluster);
    this.store = new ObjectStore(cluster);
    this.follower = this.follow("follower");
    this.standby = plan.disaster === "standby" ? new Standby(this) : undefined;
  }

  follow(name: string): Program {
    const { followBackup } = this.cluster.releases.checkout.backups;
    const onProgress = (progress: FollowProgress): void => void (this.#progress = progress);
    const own = { ...this.#plan.follow, timeoutMs: 4_000, onProgress };
    return new Program(this.cluster, name, (sdk, options) =>
      followBackup(sdk, this.store.storage, { ...own, ...options }),
    );
  }

  /** Runs the disaster, once the cluster has healed, and then checks the whole backup. */
  async finish(): Promise<void> {
    const { cluster, standby } = this;
    const { disaster } = this.#plan;
    await this.#awaitFollower();
    if (standby === undefined) await this.follower.stop();
    if (disaster === "restore") await restoreMoments(this);
    if (disaster === "rescue") await rescue(this);
    await standby?.takeOver();
    const auditor = new SimClient(cluster, "auditor");
    await runClient(auditor, () => auditFeed(this, auditor));
    for (const what of [ALWAYS_CHECKED, CHECKED[disaster]]) {
      if (!cluster.counts[what]) cluster.world.fail("checks", `the run has not ${what}`);
    }
  }

  async #awaitFollower(): Promise<void> {
    const { cluster } = this;
    if (this.follower.client.isStranded) await this.follower.restart(async () => {});
    const healedMs = this.follower.client.process.machine.wallMs();
    const isCurrent = (): boolean =>
      this.#progress?.isRestorable === true && this.#progress.throughMs > healedMs;
    if (!(await cluster.until(isCurrent, CATCH_UP_WITHIN_MS))) {
      const progress = JSON.stringify(this.#progress);
      cluster.world.fail("heals", `the follower has not caught up after the faults: ${progress}`);
    }
    cluster.count("recovery: gaps", this.#progress?.gaps);
  }
}

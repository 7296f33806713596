/**
 * Sets up the continuous backup of a simulated cluster: the *follower* (the process that runs `titan
 * backup --follow`), its object store, and the log of writes against which the backup is checked.
 */
import type { FollowProgress } from "@titan/client/backup";
import type { SimCluster } from "../cluster/sim-cluster.js";
import { ObjectStore } from "./object-store.js";
import type { RecoveryPlan } from "./plan.js";
import { Program } from "./program.js";
import { type WriteLog, writesOf } from "./write-log.js";

/** The follower's time to catch up. It is long because a failing base backup retries with backoff. */
const CATCH_UP_WITHIN_MS = 180_000;
/** These faults must not cause a gap, which is a period that the backup cannot restore. */
const HARMLESS = new Set(["failing storage", "storage outage", "split"]);

export class Backup {
  readonly cluster: SimCluster;
  readonly writes: WriteLog;
  readonly store: ObjectStore;
  readonly follower: Program;
  readonly #options: RecoveryPlan["follow"];
  #progress: FollowProgress | undefined;

  constructor(cluster: SimCluster, options: RecoveryPlan["follow"]) {
    this.cluster = cluster;
    this.#options = options;
    this.writes = writesOf(cluster);
    this.store = new ObjectStore(cluster);
    this.follower = this.follow("follower");
  }

  follow(name: string): Program {
    const { followBackup, memoryStorage } = this.cluster.libraries.backups;
    const onProgress = (progress: FollowProgress): void => void (this.#progress = progress);
    // The spool, which buffers changes during a storage outage, survives the follower's restarts.
    const own = { ...this.#options, spool: memoryStorage(), timeoutMs: 4_000, onProgress };
    return new Program(this.cluster, name, (sdk, options) =>
      followBackup(sdk, this.store.storage, { ...own, ...options }),
    );
  }

  /** Whether a moment after `wallMs` can be restored. */
  covers(wallMs: number): boolean {
    return this.#progress?.isRestorable === true && this.#progress.throughMs > wallMs;
  }

  /** Once the cluster has healed, the present moment must become restorable. */
  async awaitFollower(): Promise<void> {
    const { cluster, follower } = this;
    if (follower.client.isStranded) await follower.restart(async () => {});
    const healedMs = follower.client.process.machine.wallMs();
    if (!(await cluster.until(() => this.covers(healedMs), CATCH_UP_WITHIN_MS))) {
      const progress = JSON.stringify(this.#progress);
      cluster.world.fail("heals", `the follower has not caught up after the faults: ${progress}`);
    }
    cluster.count("recovery: gaps", this.#progress?.gaps);
    if (this.#options.spoolBytes !== undefined) return;
    if (this.#progress?.gaps && cluster.scenario.faults.every(({ name }) => HARMLESS.has(name)))
      cluster.world.fail("no gaps", "the backup has a gap, although only its storage has failed");
  }
}

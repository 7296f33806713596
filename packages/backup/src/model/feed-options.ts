/** What the public functions for continuous backups take and return. */

import type { BackupManifest, BackupPlan } from "./manifest.js";
import type { BackupProgress, TransferOptions } from "./options.js";
import type { BackupStorage } from "./storage.js";

export interface FollowOptions extends Omit<TransferOptions, "resume" | "onProgress" | "signal"> {
  /** `false` allows a backup without a key of a cluster that is encrypted at rest. @default refused */
  readonly encryption?: false | undefined;
  /**
   * Stops the backup follower. It saves the latest changes, and rejects if it cannot within 25
   * seconds.
   * @default it runs until it fails
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * The time between *cuts*: the moments that are saved, and that can be restored. @default 1_000
   */
  readonly intervalMs?: number | undefined;
  /** The time from one base backup to the next. It bounds a restore's replay. @default one hour */
  readonly baseIntervalMs?: number | undefined;
  /** The time from one full base backup to the next. The others are incremental. @default one day */
  readonly fullIntervalMs?: number | undefined;
  /** Keeps this many full backups with all that follows them, and removes the rest. @default all */
  readonly keep?: number | undefined;
  /** Gives up when no cut could be saved for this long. @default one hour */
  readonly retryForMs?: number | undefined;
  /**
   * The directory in which cuts wait while the target is down. Backups may share it.
   * @default `titan/spool` in `$XDG_STATE_HOME` or `~/.local/state`; memory for a target in memory
   */
  readonly spool?: string | BackupStorage | undefined;
  /** The most that this backup keeps in the spool. 0 turns the spool off. @default 1 GiB */
  readonly spoolBytes?: number | undefined;
  /** Called after each attempt to save a cut. The next waits for a promise that it returns. */
  readonly onProgress?: ((progress: FollowProgress) => unknown) | undefined;
}

/** Times are in milliseconds since the Unix epoch, by the backup follower's clock. */
export interface FollowProgress {
  /** Identifies the continuous backup. */
  readonly id: string;
  readonly location: string;
  /** The number of the last saved cut, or 0. */
  readonly sequence: number;
  /** The last time at which the saved state was the cluster's; 0 before the first cut. */
  readonly throughMs: number;
  /** How old the saved state is. */
  readonly lagMs: number;
  /** Whether that state can be restored. It cannot until the first base, or the one after a gap. */
  readonly isRestorable: boolean;
  /** The number of gaps since the backup was created. */
  readonly gaps: number;
  /** When the last gap ended. */
  readonly lastGapMs: number | undefined;
  /** The time of the newest base backup. */
  readonly lastBaseMs: number | undefined;
  /** Set while a base backup is being taken. */
  readonly copying: BackupProgress | undefined;
  /** The puts and deletes that this process has saved, and their size before compression. */
  readonly changes: number;
  readonly bytes: number;
  /** Why the last attempt to save a cut failed, if it did. */
  readonly error: string | undefined;
}

/** A period of a continuous backup. Times are in ISO 8601. */
export interface FeedInterval {
  readonly from: string;
  readonly to: string;
}

export interface FeedSummary {
  readonly id: string;
  readonly clusterId: string;
  readonly encrypted: boolean;
  readonly selection: BackupPlan["selection"];
  /** The periods of which every time can be restored, oldest first. Gaps lie between them. */
  readonly intervals: readonly FeedInterval[];
  /**
   * The gaps in which keys changed but no cut was taken, oldest first. Unlike others, they need no new
   * base: their changes are restored from their `to` on.
   */
  readonly pauses?: readonly FeedInterval[];
  /** Files that are known to be missing or damaged. No listed moment needs them. */
  readonly damage?: readonly string[];
  /** When the quorum keyspaces of the latest moment were copied. Absent if there are none. */
  readonly quorumCopiedAt?: string;
  /**
   * The base backups, oldest first. Each is an ordinary backup, in `path` below the continuous
   * backup.
   */
  readonly bases: readonly {
    readonly path: string;
    readonly kind: "full" | "incremental";
    readonly time: string;
  }[];
}

export interface VerifiedFeed extends FeedSummary {
  /** The number of files with changes (deltas) that were checked. */
  readonly deltas: number;
  /** The manifest of the newest base backup. */
  readonly manifest: BackupManifest;
}

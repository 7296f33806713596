/**
 * The parts of a continuous backup, or *feed*. See docs/formats/backup-feed.md.
 *
 * - A *cut* is a consistent moment of the cluster. Cuts are numbered from 1.
 * - A *delta* has the changes from one cut to the next.
 * - A *base* is an ordinary backup, to which deltas are applied.
 * - A *gap* lies before a cut that has no delta. A *run* is the series of cuts between two gaps.
 * - The *follower* is the process that writes the feed, and the *target* is its storage.
 *
 * For example, if a base began at cut 100, then cut 130 is restored from that base and the deltas
 * 101 to 130.
 */

import type { KeyValue } from "@titan/proto";
import type { BaseEntry } from "../format/feed-names.js";
import type { QuorumState } from "../format/quorum-state.js";
import type { ClusterSettings } from "../model/cluster-calls.js";
import type { BackupKeyspace, BackupManifest, BackupPlan } from "../model/manifest.js";

/** The properties of a feed that never change. */
export interface FeedIdentity {
  readonly id: string;
  readonly clusterId: string;
  readonly selection: BackupPlan["selection"];
  /** Whether the feed includes users and roles. */
  readonly access: boolean;
}

/** The state of all Raft keyspaces at one instant. Its record closes the delta that leads to it. */
export interface FeedCut {
  /** Counts the cuts of a feed from 1, without holes. */
  readonly sequence: number;
  /** When the follower learned of it, in milliseconds since the Unix epoch. It rises within a run. */
  readonly timeMs: number;
  /** The revision of each shard, by number. */
  readonly revisions: readonly number[];
  /** The first cut since the last gap. A cut that is its own `run` has no delta. */
  readonly run: number;
  /** How often its follower saves a cut, or notes that nothing has changed. */
  readonly intervalMs: number;
  /** The number of puts and deletes in its delta. */
  readonly changes: number;
  /** The size of their keys and values. */
  readonly bytes: number;
  readonly quorum?: QuorumState | undefined;
}

/** The keyspaces, quotas and access rules at a cut. */
export interface FeedCatalog {
  /** Keys of a keyspace whose id is not here were dropped with it. */
  readonly keyspaces: readonly BackupKeyspace[];
  readonly settings: ClusterSettings;
  /** Some addresses of the cluster, at which a promotion checks that it has stopped. */
  readonly endpoints?: readonly string[];
  /** Set while an unfinished restore may have filled only a part of these keyspaces. */
  readonly isRestoring?: true;
}

/**
 * A part of a delta. Each key has its state at the delta's cut, so the pages of one delta may be
 * applied in any order. A key may be listed twice, with the same state. Pages of quorum keyspaces
 * must stay in order, since a later one may have a newer state.
 */
export interface DeltaPage {
  readonly keyspaceId: number;
  /** The time from which the entries' times to live count. */
  readonly asOfMs: number;
  readonly puts: readonly KeyValue[];
  /** Some of these keys may not have existed at the previous cut. */
  readonly deletes: readonly Uint8Array[];
}

/** What changed from one cut to the next. */
export interface Delta {
  readonly cut: FeedCut;
  /** Present if it may differ from the previous cut's. */
  readonly catalog: FeedCatalog | undefined;
  /** Reads the changes. It may be called again. @throws BackupError */
  pages(): AsyncIterable<DeltaPage>;
}

/**
 * An ordinary backup that was taken while deltas were being saved. It does not correspond to a
 * single cut, but applying the deltas after `from` to it gives the state at any cut from `ready`
 * on.
 */
export interface FeedBase extends BaseEntry {
  readonly manifest: BackupManifest;
  /** The name of the full backup that an incremental one builds on. */
  readonly parent: string | undefined;
  /** The size of its data file. Release 0.2.0 did not record it. */
  readonly size: number | undefined;
}

/** How to restore a moment: the base, then the deltas after `base.from` through `cut`. */
export interface FeedPlan {
  readonly cut: FeedCut;
  /** The last time at which the cut is known to have been the cluster's state. */
  readonly throughMs: number;
  /** The time of the cut by a node's clock, by which keys expire. */
  readonly asOfMs: number;
  readonly catalog: FeedCatalog;
  /** The newest usable base. Its copy of the quorum keyspaces was complete by the time of the cut. */
  readonly base: FeedBase;
  /** Why newer bases cannot be used. */
  readonly damage: readonly string[];
}

/** What follows a cut. */
export type FeedStep =
  | { readonly type: "delta"; readonly delta: Delta }
  /** Nothing yet. The cut was still the cluster's state at `throughMs`. */
  | { readonly type: "end"; readonly throughMs: number }
  /** No delta follows the cut. A reader starts over with the latest plan, once that is newer. */
  | { readonly type: "gap" };

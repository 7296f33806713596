/**
 * During a rolling upgrade two releases work in one cluster, and a node cannot apply a command that
 * it does not know. So a release that adds a command, or a field that changes what one does, adds a
 * level here, and uses the command only once the map says that every node knows that level.
 *
 * Each entry below says what its level adds. docs/reference/glossary.md defines the features' terms.
 */

import { NodeError } from "../node-error.js";
import { type ClusterMap, presentNodes } from "./cluster-map.js";

export const FEATURE_LEVELS = {
  /** The map has no level, and a field that a node does not know stops it. */
  first: 0,
  /** The map has a level, and unknown fields are kept as they are. */
  openFields: 1,
  /**
   * Shards support set-ttl, take (which can hold entries back from other callers), delete-range,
   * and writes that keep an expiry.
   */
  expireAndTake: 2,
  /** The map has users, roles and quotas, and peers know traced calls. */
  operations: 3,
  /** Shards know JSON comparisons and revision floors. */
  exactResults: 4,
  /** The map has quorum keyspaces, and peers know their calls and failure detection probes. */
  quorum: 5,
  /** Shards know locks and the commands of transactions, and peers know consistent reads. */
  transactions: 6,
  /** Shards can be split, and routed calls carry their generation. */
  splits: 7,
  /**
   * Shards can mark a cut (the state of all shards at one instant), and peers support the calls for
   * snapshots.
   */
  snapshots: 7,
  /** The replication factor and the settings of keyspaces can be changed. */
  alterations: 7,
  /** The map records what backups have reported. */
  backupReports: 7,
  /** Shards know the ordered steps of a restore, whose progress keyspace is exempt from the limit. */
  restoreSteps: 7,
  /** A cluster can be a standby, which refuses the writes of clients. */
  standbys: 7,
  /** A backup can pin the shards without writing to their logs, when disks are full. */
  fullDiskBackups: 7,
  /** Shards record what transactions depend on, and the revisions at which parts finish. */
  transactionRecords: 7,
  /** One part of a transaction may use the quota that another part frees. */
  quotaCredits: 7,
  /** A transaction's put can keep the time to live of its key. */
  keptTtls: 7,
  /** Every coordinator waits for all writes of a transaction before it acknowledges it. */
  awaitedFinishes: 7,
  /** A take returns the keys before a locked one, instead of waiting. */
  takeBeforeLocks: 7,
  /** Session IDs have a stamp, so a session that has ended cannot be opened again. */
  sessionStamps: 7,
  /** Peers scan several shards in one call. */
  groupedScans: 7,
  /** The nodes of a large cluster ask only some of their peers, and send fewer keep-alives. */
  largeClusters: 7,
  /** The map stores the claims that tell a data directory from its outdated copies. */
  identityClaims: 7,
  /** An encrypted data directory also encrypts the quorum secret in its copy of the map. */
  sealedSecret: 7,
  /** Shards compare JSON numbers exactly, and sessions remember which request had each write ID. */
  exactRequests: 8,
  /** Every node states its Raft history, so a replica is checked for a fork before it is deleted. */
  forkDetection: 8,
  /** The HTTP API accepts cursors that include the listing's parameters. */
  listCursors: 8,
  /** Nodes can keep their stores' state at a cut open for a backup. */
  orderedBackups: 8,
  /** Nodes keep a journal of changed quorum keys once a continuous backup asks for it. */
  quorumJournals: 8,
  /** The map records that a continuous backup needs a new base. */
  baseReports: 8,
  /** Peers support the calls that keep a resent write from running on a second node. */
  writeClaims: 8,
  /** A shard tells a cut's coordinator whether it has changed, and how long its writes waited. */
  pacedCuts: 8,
  /** A full session table considers how soon sessions expire when it chooses one to end. */
  evictionByExpiry: 9,
  /** JSON comparisons can round fractions, and can carry a result that the node has found. */
  knownComparisons: 9,
  /** The map records why a continuous backup saves nothing, and that its target was replaced. */
  backupProblems: 9,
  /** Peers count the keys of a range without sending them. */
  counts: 9,
  /** Without `--zone`, the nodes of one host are one zone. */
  hostZones: 10,
  /** Placement ignores every node that has been silent for `--replace-after`. */
  healing: 10,
  /** A leader waits beyond the timeout for the result of a forwarded put that asks for it. */
  lateAnswers: 10,
  /** Peers send several pages of a shard's changes at once. */
  joinedChanges: 10,
  /** Replicas are divided among the zones first, and then by weight within each. */
  zoneShares: 11,
} as const;

export type FeatureLevel = (typeof FEATURE_LEVELS)[keyof typeof FEATURE_LEVELS];

/** The level that brought each write. A new write needs a level that no release has had. */
export const WRITE_LEVELS = {
  put: FEATURE_LEVELS.first,
  delete: FEATURE_LEVELS.first,
  batch: FEATURE_LEVELS.first,
  "compare-and-set": FEATURE_LEVELS.first,
  increment: FEATURE_LEVELS.first,
  txn: FEATURE_LEVELS.first,
  "set-ttl": FEATURE_LEVELS.expireAndTake,
  "restore-write": FEATURE_LEVELS.restoreSteps,
} satisfies Record<string, FeatureLevel>;

/** The highest level that this release knows. */
export const FEATURE_LEVEL = Math.max(...Object.values(FEATURE_LEVELS));

export function featureLevelOf({ featureLevel }: Pick<ClusterMap, "featureLevel">): number {
  return featureLevel ?? 0;
}

/** The remedy for a call that the cluster's level does not allow. */
export function howToRaiseLevel(map: ClusterMap, responds: (node: number) => boolean): string {
  const remedy = "upgrade and start every node, and resume the balancer if it is paused";
  const silent = presentNodes(map).filter(({ number }) => !responds(number));
  if (silent.length === 0) return remedy;
  const ids = silent.map(({ id }) => id).join(", ");
  return `${remedy}. There is no response from ${ids}: remove a node that is permanently lost with titan leave`;
}

/** @throws NodeError `NODE_DATA_NEWER` if the cluster uses a level beyond this release's */
export function assertKnownLevel(map: ClusterMap): void {
  const level = featureLevelOf(map);
  if (level <= FEATURE_LEVEL) return;
  throw new NodeError(
    "NODE_DATA_NEWER",
    `cluster ${map.clusterId} uses feature level ${level}, and this release supports level ${FEATURE_LEVEL}: ` +
      "run the release that the other nodes run; nothing was changed",
  );
}

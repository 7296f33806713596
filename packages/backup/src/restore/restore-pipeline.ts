/**
 * The stages that all restores share:
 * 1. A *source* yields each key of a verified backup once.
 * 2. *Checks* read the source and the cluster, and produce a *plan*.
 * 3. A *fenced writer* carries out the plan. Its writes carry a *run*: a number above those of all
 *    earlier restores of the same keyspaces.
 *
 * For example, restore A fills "shop" under run 1 and stalls. Restore B replaces "shop" under run
 * 2. A's remaining writes are refused. So is resuming A, which would continue run 1.
 *
 * - Nothing changes before all checks have passed and their warnings are reported.
 * - Shards refuse the writes of a lower run, so no restore overwrites a later one.
 * - A restore ends with a fence, so its delayed writes cannot overwrite an application's.
 *
 * A standby has the same source, comparison and writer, with its term as the run.
 */

import type { ClusterCapacity, GetStatusResponse, KeyspaceQuota } from "@titan/proto";
import { type ClusterCalls, checkLevel } from "../model/cluster-calls.js";
import { mismatch, partlyRestored, superseded } from "../model/errors.js";
import type { RestoreOptions, RestoreResult } from "../model/options.js";
import { latestNodeTime, revisionFloorOf, savedRevision } from "./restore-revisions.js";
import type { RestoreSource } from "./restore-source.js";
import { currentKeyspaces } from "./restore-target.js";
import { type Position, type Scope, SteppedWriter } from "./stepped-writer.js";

/** A smaller difference between two clocks is ignored, since it may be only network delay. */
const MIN_SKEW_MS = 250;

type Outcome = Pick<RestoreResult, "keys" | "expired"> & Partial<RestoreResult>;

export interface TargetCluster extends Partial<ClusterCapacity> {
  readonly status: GetStatusResponse;
  readonly quotas: readonly KeyspaceQuota[];
  readonly maxSiblingBytes: number;
  /** How far a node's clock, and the time by which keys expire, are ahead of this machine's. */
  readonly aheadMs: { readonly node: number; readonly cluster: number };
}

/** Runs one restore. `empty-restore.ts` or `live-restore.ts` supplies the checks and the writes. */
export class RestorePipeline {
  readonly warnings: string[] = [];
  readonly calls: ClusterCalls;
  readonly source: RestoreSource;
  readonly options: RestoreOptions;
  readonly cluster: TargetCluster;

  constructor(
    calls: ClusterCalls,
    source: RestoreSource,
    options: RestoreOptions,
    cluster: TargetCluster,
  ) {
    this.calls = calls;
    this.source = source;
    this.options = options;
    this.cluster = cluster;
  }

  async warn(...warnings: readonly string[]): Promise<void> {
    this.warnings.push(...warnings);
    for (const warning of warnings) await this.options.onWarning?.(warning);
  }

  /**
   * Opens the fenced writer. While an unreachable node may still deliver quorum values of an
   * earlier restore, this fails, or only warns if existing keys are kept.
   */
  async openWriter(scope: Scope, resumed?: Position): Promise<SteppedWriter> {
    const writer = await SteppedWriter.open(this.calls, scope, this.cluster.nodes, resumed);
    if (writer.unfencedNode === undefined) return writer;
    const present = await currentKeyspaces(this.calls, scope);
    if (!present.some(({ quorum }) => quorum)) return writer;
    const problem = `node ${writer.unfencedNode} is not responding, and may have quorum values of an earlier restore`;
    if (this.options.existing !== "keep")
      throw mismatch(`${problem}: start it or remove it, or restore with --only-missing`);
    await this.warn(`${problem}, which become siblings when it returns`);
    return writer;
  }

  /** Raises the cluster's revisions. It is safe to repeat. */
  async raiseRevisions(): Promise<void> {
    const revisionFloor = this.#revisionFloor();
    await this.calls.write("restoreEntries", { keyspace: "", entries: [], revisionFloor });
  }

  /** @throws BackupError `BACKUP_MISMATCH` if fencing tokens could repeat */
  #revisionFloor(): number {
    const { calls, source, options, cluster } = this;
    const nowMs = Math.max(calls.wallMs(), latestNodeTime(cluster.status, cluster.wallMs));
    return revisionFloorOf(savedRevision(source), nowMs, options.minToken);
  }

  /** Carries out a plan, unless this is a dry run. Only `write` may change keys. */
  async run(
    planned: Outcome,
    open: () => Promise<SteppedWriter>,
    write: (writer: SteppedWriter) => Promise<Outcome>,
  ): Promise<RestoreResult> {
    const { calls, source, options, cluster, warnings } = this;
    const [{ manifest, moment }, { accessMode }] = [source, cluster.status];
    const result = { manifest, keptAccess: [], accessMode, warnings, ...moment, ...planned };
    // Clocks that are behind are refused before the first write, and in a dry run.
    this.#revisionFloor();
    if (options.dryRun) return { ...result, dryRun: true };
    const writer = await open();
    try {
      return { ...result, ...(await write(writer)) };
    } catch (error) {
      throw partlyRestored(calls.connection, error);
    }
  }
}

/** Reads the target cluster's limits and clocks, without changing anything. */
export async function inspectTarget(calls: ClusterCalls): Promise<TargetCluster> {
  const aheadOf = (timeMs = calls.wallMs()): number =>
    Math.abs(timeMs - calls.wallMs()) < MIN_SKEW_MS ? 0 : timeMs - calls.wallMs();
  await checkLevel(calls);
  // An empty write checks that the caller has permission.
  const probe = { keyspace: "", entries: [], withCapacity: true };
  const { maxSiblingBytes = 0, capacity } = await calls.read("restoreEntries", probe);
  const node = aheadOf(capacity?.wallMs);
  const fence = await SteppedWriter.check(calls);
  return {
    ...capacity,
    maxSiblingBytes,
    aheadMs: { node, cluster: fence.clusterMs === undefined ? node : aheadOf(fence.clusterMs) },
    status: await calls.read("getStatus", {}),
    quotas: (await calls.read("listQuotas", {})).quotas,
  };
}

/**
 * Fences the writes so far, so that a delayed duplicate cannot overwrite an application's write.
 */
export async function endWrites(writer: SteppedWriter): Promise<void> {
  if (await writer.fence()) return;
  throw superseded();
}

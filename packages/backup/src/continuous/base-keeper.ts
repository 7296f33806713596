/**
 * Takes the base backups of a feed, when one is due or the last one is damaged.
 *
 * For example:
 * 1. The keeper asks for a new cut, which is number 100, and starts an ordinary backup.
 * 2. The follower saves cuts 101 to 160 while that backup is being copied.
 * 3. Cut 102 is the first that includes every write in the backup. So the keeper writes an index
 *    entry with `from: 100` and `ready: 102`, which publishes the base.
 *
 * The base now *leads to* cut 102 and all later ones: each can be restored from the base and the
 * deltas after 100. Had there been a gap between 100 and 102, the base would lead to no cut, and
 * another would be due. If the follower is killed in step 2, the next one resumes the backup.
 */

import { backoffMs, randomHex, reasonOf, waitFor } from "@titan/platform";
import { backup } from "../create/backup.js";
import {
  type BaseEntry,
  baseName,
  entryName,
  isFullBase,
  pendingName,
  startOfBase,
} from "../format/feed-names.js";
import { needsQuorumBase, quorumThroughMs } from "../format/quorum-state.js";
import { verifyBackup } from "../format/verify.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { Denials } from "../model/denials.js";
import { isBackupError } from "../model/errors.js";
import type { BackupManifest } from "../model/manifest.js";
import type { BackupOptions, BackupProgress } from "../model/options.js";
import { type CheckResult, FeedChecker } from "./feed-checker.js";
import { type BaseRecord, type CutRecord, type FeedStore, unlessDamaged } from "./feed-store.js";
import { removeBase } from "./retention.js";
import type { FeedBase, FeedCut } from "./types.js";

interface BaseKeeperDeps {
  readonly calls: ClusterCalls;
  readonly store: FeedStore;
  readonly options: BackupOptions;
  readonly baseIntervalMs: number;
  readonly fullIntervalMs: number;
  /** Resolves with a saved cut that was begun after the call. Rejects when the follower stops. */
  readonly nextCut: () => Promise<CutRecord>;
  readonly warn: (message: string) => Promise<unknown>;
}

/** The delay before the next base, after one has failed or a gap has made it useless. */
const BACKOFF = { baseMs: 1_000, maxMs: 300_000 };
/**
 * A base that another process began is resumed only after this many cuts. If that process is still
 * running, this follower notices within that time and stops.
 */
const CUTS_BEFORE_RESUMING = 5;
const RESUME_PAUSE_MS = 1_000;
const MAX_STALLS = 3;

interface UnfinishedBase {
  readonly name: string;
  /** The number of attempts since the last one that got further than all before it. */
  stalls: number;
  /** The most keys that an attempt has reached. The next may have to copy some of them again. */
  mostKeys?: number;
  /** The cuts left to wait for before resuming. Set only if another process began the base. */
  cutsToWait?: number;
}

export class BaseKeeper {
  /** The newest base from which any cut can be restored. */
  newest: BaseEntry | undefined;
  /** The base that is being taken, or that was interrupted. */
  unfinished: UnfinishedBase | undefined;
  copying: BackupProgress | undefined;
  /**
   * The last restorable time as of the last check. If there is none, the time of the feed's start.
   */
  protectedMs: number | undefined;
  /** A failure of a base or a check that is not retried, and so stops the follower. */
  fatal: Error | undefined;
  /** Why the last base failed, until one succeeds. */
  problem: string | undefined;
  /** The check that is running, or else the last one. */
  checking: Promise<void> = Promise.resolve();
  readonly checker: FeedChecker;
  readonly #deps: BaseKeeperDeps;
  readonly #denials: Readonly<Record<"check" | "base", Denials>>;
  #lastCheck: CheckResult | undefined;
  /** The base from which the latest moment is restored. */
  #usableBase: FeedBase | undefined;
  /** The damage that requires `#usableBase` to be replaced, if there is any. */
  #damage: string | undefined;
  #failures = 0;
  /** The earliest time of the next attempt after a failure, by the monotonic clock. */
  #retryAtMs = -Infinity;
  /** The earliest time of the next scheduled base, by the monotonic clock. */
  #cooldownEndMs = -Infinity;

  constructor(deps: BaseKeeperDeps) {
    this.#deps = deps;
    const { clock } = deps.calls;
    this.checker = new FeedChecker(deps.store, clock, deps.options);
    this.#denials = { check: new Denials(clock), base: new Denials(clock) };
  }

  async load(): Promise<void> {
    const { store } = this.#deps;
    const result = await this.checker.assess();
    await this.#accept(result);
    const { entries } = result.planner;
    this.newest = entries.findLast(({ run }) => run !== 0);
    const lastFrom = entries.at(-1)?.from ?? 0;
    const name = (await store.baseNames()).findLast((one) => (startOfBase(one) ?? 0) > lastFrom);
    if (name !== undefined) this.unfinished = { name, stalls: 0, cutsToWait: CUTS_BEFORE_RESUMING };
  }

  /** Whether a cut can be restored from the current base. */
  leadsTo({ run }: FeedCut): boolean {
    return this.#usableBase?.run === run;
  }

  /** Counts the latest moment as not restorable, until a check or a new base shows otherwise. */
  markUnrestorable(): void {
    this.#usableBase = undefined;
  }

  /** How much older the quorum keyspaces are than a cut that is current at `throughMs`. */
  quorumLagMs(cut: FeedCut, throughMs: number): number {
    const base = this.#usableBase;
    const keyspaces = (this.#lastCheck?.plan?.catalog ?? base?.manifest)?.keyspaces;
    const hasQuorum = cut.quorum !== undefined || keyspaces?.some(({ quorum }) => quorum);
    return base && hasQuorum
      ? Math.max(0, throughMs - quorumThroughMs({ cut, base, throughMs }))
      : 0;
  }

  /**
   * Checks the feed, and makes a base due if it is damaged. It must not overlap with {@link take}.
   */
  async check(isBeforeBase = false): Promise<void> {
    const { options, warn } = this.#deps;
    try {
      this.checking = this.checker.check(isBeforeBase).then((result) => this.#accept(result));
      await this.checking;
      this.#denials.check.clear();
    } catch (error) {
      if (this.#denials.check.isFinal(error)) this.fatal = error as Error;
      if (!options.signal?.aborted) await warn(`the backup was not checked: ${reasonOf(error)}`);
    }
  }

  async #accept(result: CheckResult): Promise<void> {
    const { store, warn } = this.#deps;
    const { planner, plan, damage } = result;
    this.#lastCheck = result;
    this.#usableBase = plan?.base;
    this.protectedMs =
      plan?.throughMs ??
      (await planner.lastMs()) ??
      (await store.readableCut(1))?.cut.timeMs ??
      planner.entries[0]?.readyMs;
    if (damage === undefined || this.#damage !== undefined) return;
    this.#damage = damage;
    await warn(`the backup is damaged, so a new base backup is taken: ${damage}`);
  }

  isDue(cut: Pick<FeedCut, "run" | "timeMs" | "quorum">): boolean {
    const { calls, baseIntervalMs } = this.#deps;
    const nowMs = calls.clock.monotonicMs();
    if (nowMs < this.#retryAtMs) return false;
    const base = this.#usableBase;
    if (base?.run !== cut.run || this.#damage !== undefined) return true;
    if (needsQuorumBase(cut, base)) return true;
    return cut.timeMs - base.readyMs >= baseIntervalMs && nowMs >= this.#cooldownEndMs;
  }

  /** Takes a base. A failure becomes a warning, and the base is due again a little later. */
  async take(): Promise<void> {
    const { calls, options, warn } = this.#deps;
    // After a failure, protecting the newest writes is more urgent than reading old ones again.
    await this.check(this.#failures === 0);
    const startedMs = calls.clock.monotonicMs();
    let isUseful = false;
    try {
      const entry = await this.#take();
      this.#denials.base.clear();
      this.problem = undefined;
      isUseful = entry.run !== 0;
      if (isUseful) {
        this.newest = entry;
        this.#usableBase = entry;
        this.#damage = undefined;
        this.protectedMs = entry.readyMs;
      }
    } catch (error) {
      if (this.#denials.base.isFinal(error)) this.fatal = error as Error;
      if (!options.signal?.aborted) {
        this.problem = `a base backup failed: ${reasonOf(error)}`;
        await warn(this.problem);
      }
    } finally {
      this.copying = undefined;
    }
    const nowMs = calls.clock.monotonicMs();
    this.#failures = isUseful ? 0 : this.#failures + 1;
    this.#retryAtMs = isUseful ? nowMs : nowMs + backoffMs(this.#failures, BACKOFF);
    // Bases that take longer than their interval must not run all the time.
    this.#cooldownEndMs = nowMs + (nowMs - startedMs);
  }

  async #take(): Promise<FeedBase> {
    const { calls, store, nextCut } = this.#deps;
    const now = await nextCut();
    const resumed = await this.#resumable(now);
    const start = resumed ?? now;
    const from = start.cut.sequence;
    const { keyspaces, parent, entries } = await this.#planAt(start);
    if (resumed && entries.some((entry) => entry.from >= from)) {
      // Another follower has finished it while this one waited.
      this.unfinished = undefined;
      return this.#take();
    }
    const isFull = parent === undefined;
    const kept = resumed && this.unfinished;
    const base = kept ?? { name: baseName(from, randomHex(calls.random, 8), isFull), stalls: 0 };
    const { name } = base;
    this.unfinished = base;
    base.stalls += 1;
    try {
      await store.storage.write(pendingName(name), new Uint8Array(0));
      const manifest = await this.#copy(base, {
        keyspaces,
        base: parent?.manifest,
        resume: !!kept,
      });
      const ready = await this.#firstReady(start, await nextCut(), manifest);
      // A bucket may forbid deletes. The marker is ignored once the base has an index entry.
      await store.storage.delete(pendingName(name)).catch(() => {});
      // This throws if a second follower has removed the base because it seemed abandoned.
      const size = await store.baseSize(name);
      const run = ready.run === start.cut.run ? ready.run : 0;
      const entry = { name, isFull, from, ready: ready.sequence, readyMs: ready.timeMs, run };
      const record = { manifest, parent: parent?.name, size } satisfies BaseRecord;
      await store.storage.write(entryName(entry), await store.encode(entryName(entry), record));
      this.unfinished = undefined;
      return { ...entry, ...record };
    } catch (error) {
      if (!isWorthResuming(base, error)) await this.#discard(name).catch(() => {});
      throw error;
    }
  }

  async #copy(base: UnfinishedBase, more: BackupOptions): Promise<BackupManifest> {
    const { calls, store, options } = this.#deps;
    const { encryptionKey, signal } = options;
    const storage = store.baseStorage(base.name);
    const onProgress = (progress: BackupProgress): void => {
      this.copying = progress;
      if (progress.phase !== "backup" || progress.keys <= (base.mostKeys ?? 0)) return;
      base.mostKeys = progress.keys;
      base.stalls = 0;
    };
    if (!more.resume || (await unlessDamaged(store.baseSize(base.name))) === undefined) {
      const own = { ...options, ...more, onProgress };
      const mayResume = (error: unknown): boolean => isWorthResuming(base, error);
      // A rollback begins a new lineage, whose first base is a full one.
      const manifest = await backup(calls.connection, storage, own, mayResume, true);
      if (!more.resume) return manifest;
    }
    // A resumed base is verified, because the follower that began it may only have been suspended,
    // and may have written to it since.
    return verifyBackup(storage, { encryptionKey, signal });
  }

  /** @returns the cut at which the unfinished base began, if that base is worth resuming */
  async #resumable({ cut, lineage }: CutRecord): Promise<CutRecord | undefined> {
    const { calls, store, options, fullIntervalMs, nextCut } = this.#deps;
    const base = this.unfinished;
    if (base === undefined) return undefined;
    const from = startOfBase(base.name) ?? 0;
    const isNewest = (await store.entries()).every((entry) => entry.from < from);
    const start = isNewest && from >= lineage ? await store.readableCut(from) : undefined;
    if (start === undefined || cut.timeMs - start.cut.timeMs >= fullIntervalMs) return undefined;
    const isFull = (await this.#planAt(start)).parent === undefined;
    // After a gap, a full base leads to no cut, but a quick incremental one can build on it.
    const isOutdated = start.cut.run !== cut.run || needsQuorumBase(cut, { from });
    if (isFull !== isFullBase(base.name) || (!isFull && isOutdated)) return undefined;
    for (; base.cutsToWait; base.cutsToWait -= 1) {
      await waitFor(calls.clock, RESUME_PAUSE_MS, options.signal);
      await nextCut();
    }
    return start;
  }

  async #planAt(start: CutRecord) {
    const { store, options } = this.#deps;
    // One of the chosen keyspaces may have been dropped.
    const names = (await store.catalogOf(start)).keyspaces.map(({ name }) => name).sort();
    const keyspaces = options.keyspaces && names.length > 0 ? names : options.keyspaces;
    const entries = await store.entries();
    return { keyspaces, entries, parent: await this.#parentFor(start, keyspaces, entries) };
  }

  async #discard(name: string): Promise<void> {
    const { store } = this.#deps;
    this.unfinished = undefined;
    // Another follower may have finished it.
    if ((await store.entries()).every((entry) => entry.name !== name))
      await removeBase(store, name);
  }

  /**
   * Returns the full backup that an incremental base can build on, or undefined if a new full one
   * is due.
   */
  async #parentFor(
    { cut, lineage }: CutRecord,
    keyspaces: BackupOptions["keyspaces"],
    entries: readonly BaseEntry[],
  ): Promise<FeedBase | undefined> {
    const { fullIntervalMs } = this.#deps;
    const full = entries.findLast(({ isFull }) => isFull);
    if (full === undefined || full.from < lineage) return undefined;
    if (Math.abs(cut.timeMs - full.readyMs) >= fullIntervalMs) return undefined;
    const base = this.#lastCheck && (await unlessDamaged(this.#lastCheck.planner.base(full)));
    const hasSameKeyspaces = base?.manifest.selection.keyspaces?.join() === keyspaces?.join();
    return hasSameKeyspaces ? base : undefined;
  }

  /**
   * The first cut that has everything in the backup, or the first after a gap if that is earlier.
   * @param end a cut that was taken after the backup
   */
  async #firstReady(start: CutRecord, end: CutRecord, manifest: BackupManifest): Promise<FeedCut> {
    const { store } = this.#deps;
    // The shards' revisions describe the backup only if all of it came from their snapshots. Quorum
    // keyspaces have no snapshots, and a keyspace that was dropped meanwhile is missing.
    const ids = new Set(manifest.keyspaces.map(({ id }) => id));
    const isFromSnapshots =
      // A snapshot that was replaced after a split lacks the revision of the new shard.
      manifest.shards.length === end.cut.revisions.length &&
      manifest.keyspaces.every(({ quorum }) => quorum === undefined) &&
      (await store.catalogOf(start)).keyspaces.every(({ id }) => ids.has(id));
    if (!isFromSnapshots) return end.cut;
    const isEarly = ({ run, revisions }: FeedCut): boolean =>
      run === start.cut.run &&
      manifest.shards.some(({ shard, revision }) => (revisions[shard] ?? -1) < revision);
    const early = await store.lastWhere(start, end.cut.sequence - 1, isEarly);
    return (await store.cutRecord(early.cut.sequence + 1)).cut;
  }
}

/**
 * Whether a failed base should be resumed. A damaged or mismatched one cannot be continued, and one
 * on a full disk would keep the disk full.
 */
function isWorthResuming({ stalls }: UnfinishedBase, error: unknown): boolean {
  return stalls < MAX_STALLS && (!isBackupError(error) || error.code === "BACKUP_IO");
}

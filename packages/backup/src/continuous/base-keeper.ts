/** Takes a feed's base backups when they are due, beside its deltas. */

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
import { DATA_FILE, MANIFEST_FILE } from "../format/sources.js";
import { verifyBackup } from "../format/verify.js";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { isBackupError } from "../model/errors.js";
import type { BackupManifest } from "../model/manifest.js";
import type { BackupOptions, BackupProgress } from "../model/options.js";
import { listNames } from "../model/storage.js";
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

/** After a base that failed, or that a gap made useless. */
const BACKOFF = { baseMs: 1_000, maxMs: 300_000 };
/** Within this many cuts, a second follower meets the first and stops, before it touches its base. */
const RIVAL_CUTS = 5;
const RIVAL_PAUSE_MS = 1_000;
const MAX_STALLS = 3;

interface Unfinished {
  readonly name: string;
  /** The attempts since one copied anything. */
  stalls: number;
  /** Set if another process began it. */
  cutsToWait?: number;
}

export class BaseKeeper {
  /** The newest base that leads to a cut. */
  newest: BaseEntry | undefined;
  /** The base that is being taken, or that was interrupted. */
  unfinished: Unfinished | undefined;
  copying: BackupProgress | undefined;
  readonly #deps: BaseKeeperDeps;
  #failures = 0;
  /** By the monotonic clock. */
  #retryAtMs = -Infinity;
  #restedAtMs = -Infinity;

  constructor(deps: BaseKeeperDeps) {
    this.#deps = deps;
  }

  async load(): Promise<void> {
    const { store } = this.#deps;
    const entries = await store.entries();
    this.newest = entries.findLast(({ run }) => run !== 0);
    const lastFrom = entries.at(-1)?.from ?? 0;
    const name = (await store.baseNames()).findLast((one) => (startOfBase(one) ?? 0) > lastFrom);
    if (name !== undefined) this.unfinished = { name, stalls: 0, cutsToWait: RIVAL_CUTS };
  }

  isDue({ run, timeMs }: Pick<FeedCut, "run" | "timeMs">): boolean {
    const { calls, baseIntervalMs } = this.#deps;
    const nowMs = calls.clock.monotonicMs();
    if (nowMs < this.#retryAtMs) return false;
    if (this.newest?.run !== run) return true;
    return timeMs - this.newest.readyMs >= baseIntervalMs && nowMs >= this.#restedAtMs;
  }

  /** It reports a failure as a warning, and the base is due again a little later. */
  async take(): Promise<void> {
    const { calls, options, warn } = this.#deps;
    const startedMs = calls.clock.monotonicMs();
    let isUseful = false;
    try {
      const entry = await this.#take();
      isUseful = entry.run !== 0;
      if (isUseful) this.newest = entry;
    } catch (error) {
      if (!options.signal?.aborted) await warn(`a base backup failed: ${reasonOf(error)}`);
    } finally {
      this.copying = undefined;
    }
    const nowMs = calls.clock.monotonicMs();
    this.#failures = isUseful ? 0 : this.#failures + 1;
    this.#retryAtMs = isUseful ? nowMs : nowMs + backoffMs(this.#failures, BACKOFF);
    // Bases that take longer than their interval must not run all the time.
    this.#restedAtMs = nowMs + (nowMs - startedMs);
  }

  async #take(): Promise<BaseEntry> {
    const { calls, store, nextCut } = this.#deps;
    const now = await nextCut();
    const resumed = await this.#resumable(now);
    const start = resumed ?? now;
    const from = start.cut.sequence;
    const { keyspaces, parent } = await this.#planAt(start);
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
      await store.storage.delete(pendingName(name));
      // A second follower may have taken it for abandoned.
      if (!(await this.#isPresent(name))) store.missing(`bases/${name}`);
      const run = ready.run === start.cut.run ? ready.run : 0;
      const entry = { name, isFull, from, ready: ready.sequence, readyMs: ready.timeMs, run };
      const record: BaseRecord = { manifest, parent: parent?.name };
      await store.storage.write(entryName(entry), await store.encode(entryName(entry), record));
      this.unfinished = undefined;
      return entry;
    } catch (error) {
      if (!isWorthResuming(base, error)) await this.#discard(name).catch(() => {});
      throw error;
    }
  }

  async #copy(base: Unfinished, more: BackupOptions): Promise<BackupManifest> {
    const { calls, store, options } = this.#deps;
    const { encryptionKey, signal } = options;
    const storage = store.baseStorage(base.name);
    const onProgress = (progress: BackupProgress): void => {
      this.copying = progress;
      if (progress.phase === "backup") base.stalls = 0;
    };
    if (!more.resume || !(await this.#isPresent(base.name))) {
      const own = { ...options, ...more, onProgress };
      const mayResume = (error: unknown): boolean => isWorthResuming(base, error);
      const manifest = await backup(calls.connection, storage, own, mayResume);
      if (!more.resume) return manifest;
    }
    // The follower that began it may only have been paused, and have written to it since.
    return verifyBackup(storage, { encryptionKey, signal });
  }

  /** @returns the cut at which the unfinished base began, if it is of use to continue that */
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
    if (isFull !== isFullBase(base.name) || (!isFull && start.cut.run !== cut.run))
      return undefined;
    for (; base.cutsToWait; base.cutsToWait -= 1) {
      await waitFor(calls.clock, RIVAL_PAUSE_MS, options.signal);
      await nextCut();
    }
    return start;
  }

  async #planAt(start: CutRecord) {
    const { store, options } = this.#deps;
    // One of the chosen keyspaces may have been dropped.
    const names = (await store.catalogOf(start)).keyspaces.map(({ name }) => name).sort();
    const keyspaces = options.keyspaces && names.length > 0 ? names : options.keyspaces;
    return { keyspaces, parent: await this.#parentFor(start, keyspaces) };
  }

  async #discard(name: string): Promise<void> {
    const { store } = this.#deps;
    this.unfinished = undefined;
    // Another follower may have finished it.
    if ((await store.entries()).every((entry) => entry.name !== name))
      await removeBase(store, name);
  }

  /** The full backup to build on; undefined if a new one is due. */
  async #parentFor(
    { cut, lineage }: CutRecord,
    keyspaces: BackupOptions["keyspaces"],
  ): Promise<FeedBase | undefined> {
    const { store, fullIntervalMs } = this.#deps;
    const full = (await store.entries()).findLast(({ isFull }) => isFull);
    if (full === undefined || full.from < lineage) return undefined;
    if (Math.abs(cut.timeMs - full.readyMs) >= fullIntervalMs) return undefined;
    const base = await unlessDamaged(store.base(full));
    const isAlike = base?.manifest.selection.keyspaces?.join() === keyspaces?.join();
    return isAlike && (await this.#isPresent(full.name)) ? base : undefined;
  }

  async #isPresent(name: string): Promise<boolean> {
    const names = await listNames(this.#deps.store.baseStorage(name));
    return names.includes(DATA_FILE) && names.includes(MANIFEST_FILE);
  }

  /**
   * The first cut that has everything in the backup, or the first after a gap if that is earlier.
   * @param end a cut that was taken after the backup
   */
  async #firstReady(start: CutRecord, end: CutRecord, manifest: BackupManifest): Promise<FeedCut> {
    const { store } = this.#deps;
    // Quorum keys are read as they come, and a keyspace that was dropped meanwhile is missing.
    const ids = new Set(manifest.keyspaces.map(({ id }) => id));
    const isAtPins =
      // A pin that is replaced after a split does not have the revision of the new shard.
      manifest.shards.length === end.cut.revisions.length &&
      manifest.keyspaces.every(({ quorum }) => quorum === undefined) &&
      (await store.catalogOf(start)).keyspaces.every(({ id }) => ids.has(id));
    if (!isAtPins) return end.cut;
    const isEarly = ({ run, revisions }: FeedCut): boolean =>
      run === start.cut.run &&
      manifest.shards.some(({ shard, revision }) => (revisions[shard] ?? -1) < revision);
    const early = await store.lastWhere(start, end.cut.sequence - 1, isEarly);
    return (await store.cutRecord(early.cut.sequence + 1)).cut;
  }
}

/** A base that is damaged or mismatched cannot be continued, and one on a full disk would keep it full. */
function isWorthResuming({ stalls }: Unfinished, error: unknown): boolean {
  return stalls < MAX_STALLS && (!isBackupError(error) || error.code === "BACKUP_IO");
}

/** Takes a feed's base backups when they are due, beside its deltas. */

import { backoffMs, randomHex, reasonOf } from "@titan/platform";
import { takeBackup } from "../backup.js";
import type { ClusterCalls } from "../cluster-calls.js";
import type { BackupManifest } from "../manifest.js";
import type { BackupOptions, BackupProgress } from "../options.js";
import { DATA_FILE, MANIFEST_FILE } from "../sources.js";
import { listNames } from "../storage/storage.js";
import { type BaseRecord, type CutRecord, type FeedStore, unlessDamaged } from "./feed-store.js";
import { type BaseEntry, baseName, entryName, pendingName } from "./names.js";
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

export class BaseKeeper {
  /** The newest base that leads to a cut. */
  newest: BaseEntry | undefined;
  /** The base that is being taken. */
  current: { readonly name: string; progress: BackupProgress | undefined } | undefined;
  readonly #deps: BaseKeeperDeps;
  #failures = 0;
  /** By the monotonic clock. */
  #retryAtMs = -Infinity;
  #restedAtMs = -Infinity;

  constructor(deps: BaseKeeperDeps) {
    this.#deps = deps;
  }

  async load(): Promise<void> {
    this.newest = (await this.#deps.store.entries()).findLast(({ run }) => run !== 0);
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
      this.current = undefined;
    }
    const nowMs = calls.clock.monotonicMs();
    this.#failures = isUseful ? 0 : this.#failures + 1;
    this.#retryAtMs = isUseful ? nowMs : nowMs + backoffMs(this.#failures, BACKOFF);
    // Bases that take longer than their interval must not run all the time.
    this.#restedAtMs = nowMs + (nowMs - startedMs);
  }

  async #take(): Promise<BaseEntry> {
    const { calls, store, options, nextCut } = this.#deps;
    const start = await nextCut();
    // One of the chosen keyspaces may have been dropped.
    const names = (await store.catalogOf(start)).keyspaces.map(({ name }) => name).sort();
    const keyspaces = options.keyspaces && names.length > 0 ? names : options.keyspaces;
    const parent = await this.#parentFor(start, keyspaces);
    const from = start.cut.sequence;
    const isFull = parent === undefined;
    const name = baseName(from, randomHex(calls.random, 8), isFull);
    const storage = store.baseStorage(name);
    const current: typeof this.current = { name, progress: undefined };
    this.current = current;
    const onProgress = (progress: BackupProgress): void => void (current.progress = progress);
    const own = { ...options, keyspaces, base: parent?.manifest, onProgress };
    let manifest: BackupManifest;
    let ready: FeedCut;
    try {
      await store.storage.write(pendingName(name), new Uint8Array(0));
      manifest = await takeBackup(calls.client, storage, own, false);
      ready = await this.#firstReady(start, await nextCut(), manifest);
      await store.storage.delete(pendingName(name));
      // A second follower may have taken it for abandoned.
      if (!(await this.#isPresent(name))) store.missing(`bases/${name}`);
    } catch (error) {
      // Otherwise it would keep a full disk full.
      await removeBase(store, name).catch(() => {});
      throw error;
    }
    const run = ready.run === start.cut.run ? ready.run : 0;
    const entry = { name, isFull, from, ready: ready.sequence, readyMs: ready.timeMs, run };
    const record: BaseRecord = { manifest, parent: parent?.name };
    await store.storage.write(entryName(entry), await store.encode(entryName(entry), record));
    return entry;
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

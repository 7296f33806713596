/**
 * Applies the continuous backup (the *feed*) of a primary cluster to a standby cluster, in bounded
 * batches.
 *
 * A *cut* is a numbered, consistent point in time of the primary. A *delta* holds the changes between
 * two cuts, a *base* is an ordinary backup, and a *catalog* lists the keyspaces and settings. The standby's
 * *moment* is the time of its last consistent state. A *term* is one process's exclusive right to write
 * to it.
 *
 * Before the loader changes any key, it records the cut at which the keys will be consistent again.
 * Deltas hold final values, so after a crash they can be reapplied from the recorded position. Except
 * during the first load, all changes of a batch are downloaded before the first is written.
 *
 * For example, the standby is at cut 7, and the deltas up to cut 20 are missing. The loader stores the
 * differences between the standby's keys and cut 20 locally, records `ready: 20`, writes the
 * differences, and records `applied: 20`. See docs/internals/standby.md.
 */

import { resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { StandbyProgress } from "@titan/proto";
import type { Feed } from "../continuous/feed.js";
import { unlessDamaged } from "../continuous/feed-store.js";
import type { Delta, FeedCatalog, FeedCut, FeedPlan, FeedStep } from "../continuous/types.js";
import type { Chain } from "../format/verify.js";
import { closing } from "../model/closing.js";
import { hasCode, isDamage } from "../model/errors.js";
import type { BackupKeyspace } from "../model/manifest.js";
import type { BackupStorage } from "../model/storage.js";
import { deltaChanges } from "../restore/restore-changes.js";
import { partsOf } from "../restore/restore-moment.js";
import { isUrl } from "../storage/open-storage.js";
import { copyOf, INCOMPLETE_COPY, type QuorumCopy, updateQuorumCopy } from "./quorum-copies.js";
import { type Changes, withStaged } from "./staged-changes.js";
import { checkProtection, followAccessMode, toStandbyCatalog } from "./standby-access.js";
import { pagesAt, standbyDifferences } from "./standby-differences.js";
import { StandbyLimits } from "./standby-limits.js";
import { checkPrimary, type StandbyTerm, selectionWarning } from "./standby-term.js";

/** The loader's position in the backup. The standby stores it as JSON. */
export interface Position {
  readonly feedId: string;
  /** The term that loaded the base, and the base's name. */
  readonly load: string;
  /** The last cut whose delta was applied. Absent while the base is being loaded. */
  readonly applied?: number;
  /** The keys are consistent from this cut on. */
  readonly ready: number;
  /** The time of the cut `ready`. It reveals a rolled-back backup, which reuses the numbers of cuts. */
  readonly readyMs: number;
  /** The primary's highest revision that is known. */
  readonly revision: number;
  /** How far the quorum keyspaces have been updated. */
  readonly copy?: QuorumCopy | undefined;
  /** The primary's addresses, for a promotion without the backup. */
  readonly endpoints?: FeedCatalog["endpoints"];
  readonly isRestoring?: FeedCatalog["isRestoring"];
  /** The backup's absolute path or URL, for a promotion that is given another. */
  readonly location?: string | undefined;
}

/** `blocked` means that the next delta is missing, and the backup has no newer base yet. */
type Advance = "behind" | "current" | "blocked";

interface LoaderOptions {
  /** The backup's location, as the caller gave it. */
  readonly location: string | BackupStorage | undefined;
  readonly access: boolean | undefined;
  readonly encryption: false | undefined;
  readonly warn: (message: string) => unknown;
  readonly onLoading?: () => unknown;
}

/** Limits the deltas that are applied as one batch, during which consistent reads have to wait. */
const BATCH = { deltas: 32, changes: 2048, bytes: 8 * 1024 * 1024 };
const USUAL_QUORUM_LAG_MS = 10_000;
/** A longer location is not recorded, because the whole position must fit in 4 KiB. */
const MAX_LOCATION_BYTES = 1_024;

export function positionOf(progress: StandbyProgress | undefined): Position | undefined {
  return progress && (JSON.parse(progress.position) as Position);
}

export class StandbyLoader {
  readonly #term: StandbyTerm;
  readonly #options: LoaderOptions;
  readonly #limits: StandbyLimits;
  #feed: Feed;
  /** Whether `#feed` is known to have the cuts that the standby has. */
  #isSameTimeline = false;
  /** After a failed update, the next three fields may be newer than what the standby has recorded. */
  #position: Position | undefined;
  #momentMs: number;
  #copy: Position["copy"];
  /** The last moment at which the quorum keyspaces had caught up. */
  #quorumMs = 0;
  #saved: StandbyProgress | undefined;
  /** The catalog that the standby has, and the cut that it is from. */
  #catalog: (FeedCatalog & { readonly at: number }) | undefined;
  #copying: { readonly done: Promise<void>; readonly cancel: AbortController } | undefined;

  /** @param saved what the standby has recorded */
  constructor(
    term: StandbyTerm,
    feed: Feed,
    options: LoaderOptions,
    saved: StandbyProgress | undefined = term.inherited,
  ) {
    this.#term = term;
    this.#feed = feed;
    this.#options = options;
    this.#limits = new StandbyLimits(term.calls);
    this.#saved = saved;
    this.#position = positionOf(saved);
    this.#copy = this.#position?.copy;
    this.#momentMs = saved?.momentMs ?? 0;
    this.use(feed);
  }

  /** What the standby has recorded. */
  get progress(): StandbyProgress | undefined {
    return this.#saved;
  }

  /** Switches to a reopened backup, which may have been recreated meanwhile. @throws BackupError */
  use(feed: Feed): void {
    checkPrimary(this.#saved, feed.identity);
    this.#feed = feed;
    this.#isSameTimeline = false;
  }

  /**
   * Applies the next batch of deltas, or loads a base if needed. It may be retried after any failure.
   */
  async advance(): Promise<Advance> {
    const position = this.#position;
    if (position?.applied === undefined || (await this.#hasDiverged(position)))
      return this.#reload();
    const { deltas, last, damage } = await this.#nextDeltas(position.applied);
    if (deltas.length > 0) {
      await this.#apply(position, deltas);
      return last?.type === "end" ? "current" : "behind";
    }
    if (last?.type !== "end" || position.applied < position.ready) {
      const result = await this.#reload();
      if (result === "blocked" && damage !== undefined) throw damage;
      return result;
    }
    this.#momentMs = Math.max(this.#momentMs, last.throughMs);
    const at = position.applied;
    await this.#save(position, this.#catalog ?? { ...(await this.#feed.catalog(at)), at });
    return "current";
  }

  /** Starts an update of the quorum keyspaces unless one is running. `advance` may run concurrently. */
  copyQuorumKeyspaces(): Promise<void> {
    if (this.#copying === undefined) {
      const cancel = new AbortController();
      const done = this.#copyNewest(cancel.signal)
        .catch((error: unknown) => {
          if (!cancel.signal.aborted) throw error;
        })
        .finally(() => {
          this.#copying = undefined;
        });
      this.#copying = { done, cancel };
    }
    return this.#copying.done;
  }

  /** Updates the quorum keyspaces, and records that. */
  async finishQuorumKeyspaces(): Promise<void> {
    const position = this.#position;
    if (position === undefined || this.#catalog === undefined) return;
    await this.copyQuorumKeyspaces();
    await this.#save(position, this.#catalog);
  }

  /** Ends a copy of the quorum keyspaces. It never rejects. */
  async stopCopying(): Promise<void> {
    this.#copying?.cancel.abort();
    await this.#copying?.done.catch(() => {});
  }

  get #withAccess(): boolean {
    return this.#feed.identity.access && this.#options.access !== false;
  }

  async #hasDiverged({ feedId, ready, readyMs }: Position): Promise<boolean> {
    if (feedId !== this.#feed.identity.id) return true;
    if (this.#isSameTimeline) return false;
    const cut = await unlessDamaged(this.#feed.cut(ready));
    this.#isSameTimeline = cut?.timeMs === readyMs;
    return cut !== undefined && !this.#isSameTimeline;
  }

  async #copyNewest(signal: AbortSignal): Promise<void> {
    const keyspaces = quorumOf(this.#catalog);
    const applied = this.#position?.applied;
    if (keyspaces.length === 0 || this.#momentMs === 0 || applied === undefined) return;
    const update = { feed: this.#feed, limits: this.#limits, keyspaces, copy: this.#copy, applied };
    for await (const copy of updateQuorumCopy(this.#term, update, signal)) await this.#note(copy);
  }

  async #note(copy: QuorumCopy): Promise<void> {
    const isNew = copy.name !== this.#copy?.name;
    this.#copy = copy;
    if (isNew && copy.isIncomplete) await this.#options.warn(INCOMPLETE_COPY);
  }

  /** Up to when the quorum keyspaces have all writes, if that is long before the standby's moment. */
  #lateQuorumMs({ applied }: Position, catalog: FeedCatalog): number | undefined {
    const copy = this.#copy;
    if (quorumOf(catalog).length === 0 || (copy?.isCurrent && copy.applied === applied))
      this.#quorumMs = this.#momentMs;
    const quorumMs = Math.max(this.#quorumMs, copy ? Date.parse(copy.startedAt) : this.#momentMs);
    return this.#momentMs - quorumMs > USUAL_QUORUM_LAG_MS ? quorumMs : undefined;
  }

  async #nextDeltas(after: number) {
    const deltas: Delta[] = [];
    let last: FeedStep | undefined;
    try {
      let [changes, bytes] = [0, 0];
      while (deltas.length < BATCH.deltas && changes < BATCH.changes && bytes < BATCH.bytes) {
        last = await this.#feed.next(after + deltas.length);
        if (last.type !== "delta") break;
        deltas.push(last.delta);
        changes += last.delta.cut.changes;
        bytes += last.delta.cut.bytes;
      }
      return { deltas, last };
    } catch (error) {
      if (!isDamage(error)) throw error;
      return { deltas, damage: error as Error };
    }
  }

  async #apply(before: Position, deltas: readonly Delta[]): Promise<void> {
    const { cut } = deltas.at(-1) as Delta;
    const position =
      cut.sequence > before.ready
        ? { ...before, ready: cut.sequence, readyMs: cut.timeMs }
        : before;
    const { ready } = position;
    const known = this.#catalog;
    const isKnown = known && !deltas.some((one) => one.catalog && one.cut.sequence > known.at);
    // Keys of keyspaces that are dropped by then need not be written.
    const catalog = isKnown ? known : { ...(await this.#feed.catalog(ready)), at: ready };
    const names = raftNamesOf(catalog);
    const changes = deltas.map((delta) => deltaChanges(delta, names));
    await withStaged(changes, (steps) => this.#write(steps, () => this.#save(position, catalog)));
    await this.#reach(position, cut, catalog);
  }

  /** @param begin records that the keys are about to be inconsistent */
  async #write(steps: readonly Changes[], begin: () => Promise<void>): Promise<void> {
    for (const changes of steps) await this.#limits.check(changes());
    const writer = await this.#term.openWriter();
    await begin();
    for (const changes of steps) await writer.step(changes());
  }

  async #reach(before: Position, cut: FeedCut, catalog: FeedCatalog & { at: number }) {
    if (cut.sequence >= before.ready) this.#momentMs = Math.max(this.#momentMs, cut.timeMs);
    const revision = Math.max(before.revision, ...cut.revisions);
    await this.#save({ ...before, applied: cut.sequence, revision }, catalog);
  }

  /** Loads a base. A consistent standby keeps serving reads until the new state is verified. */
  async #reload(): Promise<Advance> {
    const feed = this.#feed;
    const { calls } = this.#term;
    const { warn } = this.#options;
    const planner = await feed.planner(new Map());
    const plan = await planner.plan("latest").catch(async (error: unknown) => {
      if (this.#momentMs > 0 && isDamage(error)) await warn(error.message);
      else if (!hasCode(error, "BACKUP_MISMATCH")) throw error;
    });
    if (plan === undefined || !(await this.#gainsFrom(plan))) return "blocked";
    const isFirst = this.#position === undefined;
    const warnings = isFirst ? await checkProtection(calls, plan.catalog, this.#options) : [];
    if (this.#momentMs > 0) warnings.push(RELOADING);
    const omission = selectionWarning(feed.identity);
    if (omission !== undefined) warnings.push(omission);
    for (const warning of warnings) await warn(warning);
    const { plan: verified, chain } = await feed.open("latest", planner);
    await using _ = closing(chain);
    for (const damage of verified.damage)
      await warn(`an older base backup is used, because ${damage}`);
    await this.#load(verified, chain);
    return "behind";
  }

  async #load({ base, cut, catalog: saved }: FeedPlan, chain: Chain): Promise<void> {
    const [feed, term, { keyspaces }] = [this.#feed, this.#term, saved];
    const pages = () => pagesAt(partsOf(feed, { base, cut }, chain), keyspaces);
    const position = {
      feedId: feed.identity.id,
      load: `${term.number}/${base.name}`,
      ready: cut.sequence,
      readyMs: cut.timeMs,
      revision: Math.max(this.#position?.revision ?? 0, ...cut.revisions),
    };
    const catalog = { ...saved, at: cut.sequence };
    // A standby whose first load is unfinished refuses reads, and has nothing to lose.
    const isFirst = this.#momentMs === 0;
    const changes = () => standbyDifferences(term, pages, keyspaces, isFirst);
    await this.stopCopying();
    // A crash may have come between recording the first moment and allowing reads.
    if (!isFirst && this.#saved) {
      const partial = this.#saved.partial || isPartial(this.#position ?? position);
      await term.update({ ...this.#saved, partial, momentMs: this.#momentMs });
    }
    const writer = await term.openWriter();
    // Fence off delayed writes, which must not take effect after the standby's keys have been listed.
    await writer.fence();
    const begin = async (): Promise<void> => {
      if (isFirst) await this.#options.onLoading?.();
      this.#copy = undefined;
      await this.#save(position, catalog);
      const names = keyspaces.map(({ name }) => name);
      for (const name of new Set(["default", ...names]))
        if (isFirst || !names.includes(name)) await writer.step(term.deletions(name));
    };
    if (isFirst) await this.#write([changes], begin);
    else await withStaged([changes()], (steps) => this.#write(steps, begin));
    await this.#note(copyOf(base, cut));
    await this.#reach(position, cut, catalog);
  }

  async #gainsFrom({ base, cut, throughMs }: FeedPlan): Promise<boolean> {
    const position = this.#position;
    if (position === undefined) return true;
    // Even a partly updated standby never goes back before its last consistent moment.
    if (isPartial(position)) return throughMs >= this.#momentMs;
    if (cut.sequence < position.ready || (await this.#hasDiverged(position)))
      return cut.timeMs > this.#momentMs;
    // An older base needs the delta that is missing.
    return base.from > (position.applied ?? 0);
  }

  async #save(position: Position, catalog: FeedCatalog & { readonly at: number }): Promise<void> {
    const { calls } = this.#term;
    const isNew = catalog !== this.#catalog;
    // This check comes first, so that a refusal leaves the standby consistent.
    const { accessMode, encrypted } = catalog.settings.protection ?? {};
    if (isNew && (accessMode === "on" || encrypted === true))
      await checkProtection(calls, catalog, this.#options);
    this.#position = position;
    const progress = {
      primaryClusterId: this.#feed.identity.clusterId,
      momentMs: this.#momentMs,
      quorumMs: this.#lateQuorumMs(position, catalog),
      partial: isPartial(position),
      position: JSON.stringify({
        ...position,
        copy: this.#copy,
        endpoints: catalog.endpoints,
        isRestoring: catalog.isRestoring,
        location: toRecorded(this.#options.location),
      }),
    };
    if (!isNew && isDeepStrictEqual(progress, this.#saved)) return;
    if (isNew) {
      // Stop a running update of the quorum keyspaces if they have changed. It addresses them by name,
      // and a name may now belong to a different keyspace.
      const isSame = isDeepStrictEqual(quorumOf(catalog), quorumOf(this.#catalog));
      if (!isSame) await this.stopCopying();
      this.#catalog = undefined;
    }
    const changes = isNew ? toStandbyCatalog(catalog, this.#withAccess) : undefined;
    const warnings = await this.#term.update(progress, changes);
    this.#saved = progress;
    for (const warning of warnings) await this.#options.warn(warning);
    if (!isNew) return;
    // Enable access control before any key that it protects is written.
    const exposure = await followAccessMode(calls, catalog, this.#withAccess);
    if (exposure !== undefined) await this.#options.warn(exposure);
    this.#catalog = catalog;
  }
}

const RELOADING =
  "the backup has no changes that lead on from the standby's moment, because of a gap, damage or " +
  "retention: the standby compares its keys with a newer base, and writes the differences";

/** The location to record. A storage object has none, since it cannot be reopened by name. */
export function toRecorded(location: LoaderOptions["location"]): string | undefined {
  if (typeof location !== "string") return undefined;
  const absolute = isUrl(location) ? location : resolve(location);
  return Buffer.byteLength(JSON.stringify(absolute)) <= MAX_LOCATION_BYTES ? absolute : undefined;
}

function isPartial({ applied = -1, ready }: Position): boolean {
  return applied < ready;
}

function raftNamesOf({ keyspaces }: FeedCatalog): ReadonlyMap<number, string> {
  return new Map(keyspaces.filter(({ quorum }) => !quorum).map(({ id, name }) => [id, name]));
}

function quorumOf(catalog: FeedCatalog | undefined): BackupKeyspace[] {
  return catalog?.keyspaces.filter(({ quorum }) => quorum !== undefined) ?? [];
}

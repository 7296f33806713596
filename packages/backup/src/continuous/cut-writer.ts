/**
 * Adds cuts to a feed. The *head* is the number of the feed's newest cut.
 *
 * For example, the head is 41, and `advance` asks the cluster for a new cut:
 * - If nothing has changed, it only updates the *idle record*, which says until when cut 41 was
 *   current.
 * - If keys have changed, it copies them into a delta, and creates the object of cut 42.
 * - If the nodes no longer have all changes since cut 41, it creates cut 42 without a delta. That
 *   is a gap, after which the feed needs a new base.
 * - If another follower has created cut 42 first, it discards its delta, and the next call
 *   continues from the other's cut.
 *
 * A cut's object is created only if its number is free, and its delta starts at the cut before it,
 * whoever wrote that. So several writers cannot corrupt a feed.
 */

import { randomHex } from "@titan/platform";
import type { TakeCutResponse } from "@titan/proto";
import { IDLE_FILE, MAX_ENDPOINTS } from "../format/feed-names.js";
import type { QuorumState } from "../format/quorum-state.js";
import { type ClusterCalls, readSettings } from "../model/cluster-calls.js";
import { mismatch } from "../model/errors.js";
import { PROGRESS_KEYSPACE } from "../model/options.js";
import { findUnfinishedIn } from "../model/progress-keyspaces.js";
import { type CurrentSite, readSite, sharesRun } from "../model/site.js";
import { isUrl } from "../storage/open-storage.js";
import { DeltaWriter } from "./delta-writer.js";
import type { CutRecord, FeedStore, IdleRecord, Writer } from "./feed-store.js";
import { copyQuorumChanges } from "./quorum-changes.js";
import { anotherFollower, SiteGuard } from "./site-guard.js";
import type { Spool } from "./spool.js";
import { endsPause, isoOf, lastResumption, MAX_LAG_MS, RESTART_MS, STALL_MS } from "./timeline.js";
import type { FeedCatalog } from "./types.js";

/** After a delta with this many changes, it is not worth asking whether anything has changed. */
const BUSY_CHANGES = 100;
/** After a pause of this length, another follower may have gone far ahead. */
const STALE_MS = 30_000;
/**
 * If the clock goes back by more than this, the feed gets a gap. After a smaller step, cut times
 * are adjusted to keep rising.
 */
const MAX_CLOCK_STEP_MS = 60_000;
const MAX_SKEW_MS = 5_000;
const RELEASE_MS = 2_000;
/**
 * A follower stops once it has seen this many cuts of an older follower. A single cut may be the
 * delayed write of one that has crashed.
 */
const MAX_OLDER_WRITER_CUTS = 2;
/** The longest time between updates of the idle record. Object stores charge for each write. */
const MAX_IDLE_PAUSE_MS = 10_000;
const ROLLED_BACK = "the cluster may have gone back to an earlier state";

/**
 * Why a cut is taken.
 * - `"regular"`: the interval has passed. The cut is skipped if nothing has changed.
 * - `"base"`: a base begins or ends. The cut includes the catalog, so earlier cuts can be removed.
 * - `"last"`: the follower is stopping.
 */
export type CutPurpose = "regular" | "base" | "last";

/** The newest cut that has reached the target, and until when it was current. */
interface StoredHead {
  readonly head: number;
  readonly last: CutRecord | undefined;
  readonly throughMs: number;
}

interface Round {
  readonly purpose: CutPurpose;
  /** When the round started, by the monotonic clock. */
  readonly startedMs: number;
  /** The id of the next cut. */
  readonly id: string;
  readonly delta: DeltaWriter;
}

interface TakenCut extends Round {
  readonly answer: TakeCutResponse;
  readonly timeMs: number;
  readonly quorum: QuorumState | undefined;
}

export class CutWriter {
  /** The newest cut, which may be spooled; undefined if there is none, or it is unreadable. */
  last: CutRecord | undefined;
  /** Until when `last` is known to have been current. */
  throughMs = 0;
  stored: StoredHead = { head: 0, last: undefined, throughMs: 0 };
  /** Resolves with whether `last` has reached the target. */
  outcome: Promise<boolean> = Promise.resolve(true);
  /** When the target was last known to be up to date with the cluster, by the monotonic clock. */
  savedMs: number;
  /** Why the last round may have missed writes to quorum keyspaces. */
  quorumProblem: string | undefined;
  /** Whether this process has written to the target. */
  hasWritten = false;
  /** A time at which this process was frozen, and did not ask for a cut that was due. */
  stalledMs = 0;
  readonly saved = { changes: 0, bytes: 0 };
  readonly #calls: ClusterCalls;
  readonly #store: FeedStore;
  readonly #spool: Spool;
  readonly #guard: SiteGuard;
  readonly #warn: (message: string) => Promise<unknown>;
  readonly #intervalMs: number;
  #writer: Writer | undefined;
  #head = 0;
  /** When the head was last known, by the monotonic clock. */
  #headCheckedMs = -Infinity;
  /** The catalog of `last`, if this process wrote that. */
  #cachedCatalog: { readonly epoch: number; readonly catalog: FeedCatalog } | undefined;
  /**
   * The spool's drop count when the head was last read. Undefined if the head must be read again.
   */
  #drops: number | undefined;
  /** When changes were last found, by the monotonic clock. */
  #changedMs: number;
  /** When the idle record is next updated, by the monotonic clock. */
  #idleDueMs = -Infinity;
  #olderWriterCuts = 0;
  #hasWarnedOfSkew = false;

  constructor(
    calls: ClusterCalls,
    store: FeedStore,
    spool: Spool,
    warn: (message: string) => Promise<unknown>,
    intervalMs: number,
  ) {
    this.#intervalMs = intervalMs;
    this.#calls = calls;
    this.#store = store;
    this.#warn = warn;
    this.#spool = spool;
    this.#guard = new SiteGuard({ calls, store, warn, isOffline: () => spool.isBehind });
    this.savedMs = calls.clock.monotonicMs();
    this.#changedMs = this.savedMs;
  }

  /** A warning that a copy of the cluster answers at its former addresses; see `site-guard.ts`. */
  get formerSiteWarning(): string | undefined {
    return this.#guard.formerSiteWarning;
  }

  /**
   * Saves a cut, or notes that the last one is still current.
   * @returns false if another follower was faster, and the call should be repeated
   */
  async advance(purpose: CutPurpose): Promise<boolean> {
    const calls = this.#calls;
    const startedMs = calls.clock.monotonicMs();
    await this.#guard.watch();
    await this.#checkHead();
    const id = randomHex(calls.random, 16);
    const delta = new DeltaWriter(this.#store, this.#spool, this.#head + 1, id);
    try {
      return await this.#take({ purpose, startedMs, id, delta });
    } finally {
      if (!delta.isClosed) await delta.discard();
    }
  }

  async #take(round: Round): Promise<boolean> {
    const calls = this.#calls;
    const { purpose, startedMs } = round;
    const { state: quorum, needsCut } = await this.#copyQuorum(round);
    const { last } = this;
    const mayBeIdle = purpose === "regular" && !needsCut && (last?.cut.changes ?? 0) < BUSY_CHANGES;
    const askedMs = calls.wallMs();
    const answer = await calls.read("takeCut", {
      revisions: last?.cut.revisions.map((revision, shard) => ({ shard, revision })) ?? [],
      unlessEpoch: mayBeIdle ? this.#cachedCatalog?.epoch : undefined,
    });
    const taken = { ...round, answer, timeMs: calls.wallMs(), quorum };
    const release = this.#keepLeased(answer);
    try {
      checkCluster(this.#store, answer.clusterId);
      const isIdle = last !== undefined && answer.snapshotId.length === 0;
      if (!isIdle) await this.#checkSkew(answer.wallMs, askedMs, taken.timeMs);
      const isDone = isIdle
        ? await this.#noteIdle(last, askedMs, startedMs)
        : await this.#save(taken);
      if (!isDone) this.#drops = undefined;
      return isDone;
    } catch (error) {
      // A failed write may still have been applied, so the head must be read again.
      this.#headCheckedMs = -Infinity;
      throw error;
    } finally {
      await release();
    }
  }

  async #copyQuorum({ purpose, delta }: Round) {
    const before = this.last?.cut.quorum;
    if (
      before === undefined &&
      !this.#cachedCatalog?.catalog.keyspaces.some(({ quorum }) => quorum)
    ) {
      this.quorumProblem = undefined;
      return { state: undefined, needsCut: false };
    }
    const { selection } = this.#store.identity;
    const place = { before, throughMs: this.throughMs, sequence: this.#head + 1 };
    const round = { ...place, selection, intervalMs: this.#intervalMs, isLast: purpose === "last" };
    const copied = await copyQuorumChanges(this.#calls, round, (page) => delta.add(page));
    if (copied.problem !== undefined && this.quorumProblem === undefined && !round.isLast)
      await this.#warn(`the backup of the quorum keyspaces is falling behind: ${copied.problem}`);
    this.quorumProblem = copied.problem;
    return copied;
  }

  /** Continues after the newest cut, whoever wrote it. */
  async #checkHead(): Promise<void> {
    const [calls, spool] = [this.#calls, this.#spool];
    if (this.#writer === undefined) await this.#resume();
    // The monotonic clock misses the time in which the machine was suspended.
    const pausedMs = Math.max(
      calls.clock.monotonicMs() - this.#headCheckedMs,
      calls.wallMs() - this.throughMs,
    );
    if (this.#drops !== spool.drops) {
      await spool.flush();
      this.#continueFrom(await this.#readHead());
    } else if (pausedMs > STALE_MS) {
      this.#headCheckedMs = -Infinity;
      const answer = await spool.tryRequest(() => this.#readHead());
      if (answer !== undefined) this.#continueFrom(answer.result);
    }
  }

  /** Continues after the spool's last cut without reading the target. @returns false if it has none */
  async resumeOffline(): Promise<boolean> {
    this.#continueFrom(this.stored);
    const record = await this.#spool.load();
    this.#writer = record?.writer;
    if (record !== undefined) this.#add(record, this.savedMs);
    return record !== undefined;
  }

  async #resume(): Promise<void> {
    // The number of a cut that has been lost is not used again, since a base may refer to it.
    this.#continueFrom(await this.#readHead((await this.#store.entries()).at(-1)?.ready));
    this.#writer = { id: randomHex(this.#calls.random, 16), since: this.#head + 1 };
    const record = await this.#spool.load();
    if (record !== undefined && record.cut.sequence > this.#head) this.#add(record, this.savedMs);
  }

  async #readHead(atLeast = 0): Promise<StoredHead> {
    const store = this.#store;
    const head = Math.max(await store.head(), atLeast);
    if (head <= this.stored.head) return this.stored;
    const last = await store.readableCut(head);
    return { head, last, throughMs: last === undefined ? 0 : await store.idleThrough(last) };
  }

  #continueFrom(stored: StoredHead): void {
    if (stored.head > this.stored.head && stored.last) this.#checkWriter(stored.last.writer);
    if (stored.last !== this.last) {
      this.throughMs = stored.throughMs;
      this.#cachedCatalog = undefined;
    }
    this.stored = stored;
    this.last = stored.last;
    this.#head = stored.head;
    this.#drops = this.#spool.drops;
    this.#headCheckedMs = this.#calls.clock.monotonicMs();
  }

  /** Makes `last` the newest cut. It counts as saved only once the target has it. */
  #add(last: CutRecord, startedMs: number): void {
    const { sequence: head, timeMs: throughMs, changes, bytes } = last.cut;
    this.last = last;
    this.throughMs = throughMs;
    this.#head = head;
    this.#headCheckedMs = this.#calls.clock.monotonicMs();
    this.#idleDueMs = -Infinity;
    if (changes > 0) this.#changedMs = this.#headCheckedMs;
    const outcome = this.#spool.outcomeOf(last) ?? this.#drops === this.#spool.drops;
    this.outcome = Promise.resolve(outcome).then((isStored) => {
      if (isStored) {
        this.stored = { head, last, throughMs };
        this.hasWritten = true;
        this.savedMs = startedMs;
        this.saved.changes += changes;
        this.saved.bytes += bytes;
      } else this.#drops = undefined;
      return isStored;
    });
  }

  /**
   * Stops this follower if an older one keeps writing, unless this follower's cluster is taking the
   * feed back from a copy of itself.
   */
  #checkWriter(other: Writer): void {
    const own = this.#writer;
    if (own === undefined || this.#guard.isReturning) return;
    const isOlder = other.since < own.since || (other.since === own.since && other.id < own.id);
    if (isOlder) this.#olderWriterCuts += 1;
    if (this.#olderWriterCuts >= MAX_OLDER_WRITER_CUTS) throw anotherFollower(this.#store);
  }

  async #noteIdle({ id }: CutRecord, askedMs: number, nowMs: number): Promise<boolean> {
    const store = this.#store;
    const throughMs = Math.max(this.throughMs, askedMs);
    this.throughMs = throughMs;
    // The idle record may name only a cut that has reached the target.
    if (this.stored.last?.id !== id) return true;
    const answer = await this.#spool.tryRequest(async () => {
      if ((await store.readableCut(this.stored.head + 1)) !== undefined) return false;
      if (throughMs > this.stored.throughMs && nowMs >= this.#idleDueMs) {
        const maxMs = isUrl(store.storage.location) ? MAX_IDLE_PAUSE_MS : 0;
        const pauseMs = Math.round(Math.min(maxMs, nowMs - this.#changedMs));
        const record: IdleRecord = { id, throughMs, pauseMs };
        await store.storage.write(IDLE_FILE, await store.encode(IDLE_FILE, record));
        this.stored = { ...this.stored, throughMs };
        this.#idleDueMs = nowMs + pauseMs;
      }
      this.savedMs = nowMs;
      if (this.#headCheckedMs > -Infinity) this.#headCheckedMs = nowMs;
      return true;
    });
    return answer?.result !== false;
  }

  async #save(taken: TakenCut): Promise<boolean> {
    const { answer, id, delta } = taken;
    const sequence = this.#head + 1;
    const site = await readSite(this.#calls);
    const formerSites = await this.#guard.admit(site, this.last, answer);
    const catalog = await this.#catalogAt(answer, site);
    const gap = await this.#copy(delta, taken, catalog);
    if (gap === ROLLED_BACK) await this.#guard.admitRollback(site, this.last as CutRecord);
    const isNew =
      gap !== undefined || taken.purpose === "base" || catalog !== this.#cachedCatalog?.catalog;
    const made = { site, formerSites, gap, catalog: isNew ? catalog : undefined };
    const record = this.#recordOf(taken, made);
    const isDirect = (): boolean =>
      this.#headCheckedMs > -Infinity &&
      this.#drops === this.#spool.drops &&
      this.stored.last === this.last;
    if (!(await delta.close(record, isDirect))) {
      // An earlier attempt of the same request may have created it.
      if ((await this.#store.readableCut(sequence))?.id !== id) await delta.discard();
      return false;
    }
    const lostFromMs = this.throughMs;
    this.#add(record, taken.startedMs);
    this.#guard.own = record;
    // After a rollback, the same epoch may identify a different catalog.
    this.#cachedCatalog = gap === ROLLED_BACK ? undefined : { epoch: answer.epoch, catalog };
    if (sequence === 1 || (gap === undefined && !endsPause(record))) return true;
    const from = lostFromMs === 0 ? "" : ` from ${isoOf(lostFromMs)}`;
    const until = gap === undefined ? isoOf(record.cut.timeMs) : "the next base backup";
    await this.#warn(
      `the backup has a gap, because ${gap ?? "keys changed while no cut was taken"}: moments${from} until ${until} cannot be restored`,
    );
    return true;
  }

  /** Copies the changes since the last cut. @returns the reason for a gap, if there is one */
  async #copy(delta: DeltaWriter, { answer, timeMs }: TakenCut, catalog: FeedCatalog) {
    const { last } = this;
    const keyspaces = catalog.keyspaces.flatMap(({ id, quorum }) => (quorum ? [] : { id }));
    const prefix = Buffer.from(this.#store.identity.selection.prefix, "hex");
    if (last === undefined || answer.since.length === 0) {
      await delta.discard();
      const onlyEras = { ...answer, since: answer.revisions };
      await delta.copy(this.#calls, onlyEras, [], { keyspaces: [], prefix });
      return last === undefined ? "its last cut is missing or damaged" : ROLLED_BACK;
    }
    const hasAllChanges = await delta.copy(this.#calls, answer, last.eras, { keyspaces, prefix });
    const hasClockGoneBack = timeMs < this.throughMs - MAX_CLOCK_STEP_MS;
    if (hasAllChanges && !hasClockGoneBack && !delta.hasDiverged) return undefined;
    await delta.discard();
    if (delta.hasDiverged) return ROLLED_BACK;
    if (hasAllChanges) return "this machine's clock has gone back";
    return "the nodes no longer remember all changes since the last cut";
  }

  #recordOf(
    { answer, timeMs: takenMs, purpose, quorum, id, delta }: TakenCut,
    made: Pick<CutRecord, "catalog" | "formerSites"> & {
      site: CurrentSite;
      gap: string | undefined;
    },
  ): CutRecord {
    const { last, throughMs } = this;
    const { catalog, site } = made;
    const sequence = this.#head + 1;
    const before = made.gap === undefined ? last : undefined;
    const timeMs = before === undefined ? takenMs : Math.max(takenMs, throughMs + 1);
    const gaps = { count: (last?.gaps.count ?? 0) + 1, lastMs: timeMs };
    const record: CutRecord = {
      cut: {
        sequence,
        timeMs,
        revisions: answer.revisions.map(({ revision }) => revision),
        run: before?.cut.run ?? sequence,
        intervalMs: this.#intervalMs,
        changes: delta.changes,
        bytes: delta.bytes,
        ...(quorum && { quorum }),
      },
      id,
      previous: last && { id: last.id, throughMs },
      resumedAt: before && lastResumption(before),
      writer: this.#writer as Writer,
      eras: delta.eras,
      lineage: last === undefined || made.gap === ROLLED_BACK ? sequence : last.lineage,
      gaps: sequence === 1 ? { count: 0 } : (before?.gaps ?? gaps),
      asOfMs: answer.wallMs,
      parts: delta.parts,
      catalogAt: catalog === undefined && before !== undefined ? before.catalogAt : sequence,
      catalog,
      isLast: purpose === "last" || undefined,
      site: site.record,
      keyspaces: site.keyspaces,
      hasOtherKeyspaces: (last?.keyspaces ?? site.keyspaces) !== site.keyspaces || undefined,
      formerSites: made.formerSites?.length ? made.formerSites : undefined,
      maxLagMs: this.#maxLagMs(site),
    };
    return endsPause(record) ? { ...record, gaps } : record;
  }

  /**
   * How late the next cut may be without counting as a pause, if that is not the default. The limit
   * is lower after the follower was suspended, since the cluster kept taking writes. It is higher
   * after all nodes have restarted, since the cluster took none meanwhile.
   */
  #maxLagMs(site: CurrentSite): number | undefined {
    if (this.stalledMs > this.throughMs) return STALL_MS;
    if (site.uptimeMs > this.#intervalMs + MAX_LAG_MS) return undefined;
    const earlier = this.last === this.#guard.own ? this.last?.site : undefined;
    return earlier?.runs.length && !sharesRun(site, earlier) ? RESTART_MS : undefined;
  }

  /** @returns the same object as for the last cut if nothing has changed, so `===` compares them */
  async #catalogAt(
    { epoch, keyspaces: all }: TakeCutResponse,
    site: CurrentSite,
  ): Promise<FeedCatalog> {
    const known = this.#cachedCatalog;
    if (known?.epoch === epoch) return known.catalog;
    const { selection, access } = this.#store.identity;
    const keyspaces = all.filter(
      ({ name }) => selection.keyspaces?.includes(name) ?? !PROGRESS_KEYSPACE.test(name),
    );
    const settings = await readSettings(this.#calls, { keyspaces }, access);
    const isRestoring = findUnfinishedIn(all, keyspaces) !== undefined;
    const endpoints = endpointsOf(this.#calls, site);
    const catalog = { keyspaces, settings, endpoints, ...(isRestoring && { isRestoring }) };
    const isSame = known !== undefined && JSON.stringify(known.catalog) === JSON.stringify(catalog);
    return isSame ? known.catalog : catalog;
  }

  /** Renews a cut's snapshot. @returns a function that releases it, and never fails */
  #keepLeased({ snapshotId, leaseMs }: TakeCutResponse): () => Promise<unknown> {
    if (snapshotId.length === 0) return async () => {};
    const calls = this.#calls;
    const renew = (): void => {
      cancel = calls.clock.schedule(leaseMs / 3, renew);
      // If the lease has expired, the next read reports that.
      calls.read("renewSnapshot", { snapshotId }).catch(() => {});
    };
    let cancel = calls.clock.schedule(leaseMs / 3, renew);
    return () => {
      cancel();
      const limit = { timeoutMs: RELEASE_MS };
      return calls.read("releaseSnapshot", { snapshotId }, limit).catch(() => {});
    };
  }

  async #checkSkew(nodeMs: number, askedMs: number, answeredMs: number): Promise<void> {
    const skewMs = Math.max(askedMs - nodeMs, nodeMs - answeredMs);
    if (skewMs < MAX_SKEW_MS || this.#hasWarnedOfSkew) return;
    this.#hasWarnedOfSkew = true;
    await this.#warn(
      `this machine's clock differs from a node's by ${Math.round(skewMs / 1000)} s, and the backup's times are this machine's`,
    );
  }
}

/**
 * The addresses to record for the cluster. They include the follower's own endpoints, which may be
 * a load balancer and the only way in from other sites.
 */
function endpointsOf(calls: ClusterCalls, { addresses }: CurrentSite): string[] {
  const given = calls.connection.endpoints.slice(0, MAX_ENDPOINTS / 2);
  return [...new Set([...given, ...addresses])].slice(0, MAX_ENDPOINTS);
}

export function checkCluster({ identity, storage }: FeedStore, clusterId: string): void {
  if (clusterId === identity.clusterId) return;
  throw mismatch(
    `${storage.location} is the backup of cluster ${identity.clusterId}, not ${clusterId}: use another target`,
  );
}

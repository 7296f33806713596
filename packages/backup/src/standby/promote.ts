/**
 * Promotes a *standby*, a read-only cluster that applies the continuous backup of a *primary*, to an
 * ordinary cluster. It checks that the primary has stopped, claims a new *term* (the exclusive right to
 * write to the standby), applies the rest of the backup, and enables writes. It may be repeated after a
 * crash at any point.
 *
 * The *follower* process writes the backup, or *feed*, and the *restorer* process applies it. A *cut*
 * is a consistent point in time of the primary, a *delta* holds the changes between two cuts, and a
 * *base* is an ordinary backup. The standby's *moment* is the time up to which it has applied everything.
 */

import { checkOptions, onTimeoutOrAbort, reasonOf, unlessAborted } from "@titan/platform";
import type { GetStandbyResponse, Promotion, StandbyProgress } from "@titan/proto";
import { Feed, openFeed, openStore } from "../continuous/feed.js";
import { HALF_RESTORED } from "../continuous/timeline.js";
import type { FeedCut } from "../continuous/types.js";
import { checkEncryptionOptions } from "../create/encryption-guard.js";
import { needsQuorumBase } from "../format/quorum-state.js";
import { ClusterCalls } from "../model/cluster-calls.js";
import type { ClusterConnection } from "../model/connection.js";
import { BackupError, isBackupError, mismatch } from "../model/errors.js";
import { checkBooleans } from "../model/options.js";
import type { BackupStorage } from "../model/storage.js";
import { checkMinToken, latestNodeTime, revisionFloorOf } from "../restore/restore-revisions.js";
import { isSuperseded } from "../restore/stepped-writer.js";
import { STANDBY_OPTIONS, type StandbyOptions, toIso } from "./follow-restore.js";
import { checkNodesStopped, checkStopped } from "./primary-liveness.js";
import { INCOMPLETE_COPY } from "./quorum-copies.js";
import { positionOf, StandbyLoader, toRecorded } from "./standby-loader.js";
import { checkPrimary, readStandby, StandbyTerm, selectionWarning } from "./standby-term.js";

export interface PromoteOptions extends StandbyOptions {
  /**
   * States that the primary is stopped, or that no client can reach it. It is needed unless every
   * recorded address of the primary refuses the connection. @default false
   */
  readonly primaryIsStopped?: boolean | undefined;
  /** Promotes even if the primary is running, or its last writes are missing. @default false */
  readonly force?: boolean | undefined;
  /** Promotes a standby that may lack keys, or have partial transactions. @default false */
  readonly acceptPartial?: boolean | undefined;
  /** New fencing tokens exceed this one, whatever the clocks say. Needed if they are behind. @default none */
  readonly minToken?: number | undefined;
}

export interface PromoteResult {
  /** The last moment of the primary that the cluster has completely, in ISO 8601. */
  readonly moment: string | undefined;
  /** Whether it also has a part of later changes or, without a moment, of a base backup. */
  readonly isPartial: boolean;
  readonly promotedAt: string;
  /** Whether an earlier call had promoted it already. */
  readonly wasPromoted: boolean;
  readonly warnings: readonly string[];
}

interface Source {
  readonly feed: Feed;
  readonly location: string | BackupStorage;
}

interface Job {
  readonly calls: ClusterCalls;
  readonly options: PromoteOptions;
  readonly warn: (message: string) => Promise<void>;
  /** The cut with which the follower stopped cleanly. A planned switch must reach it. */
  readonly lastCut?: FeedCut | undefined;
  /** The backup that the caller named. */
  readonly given?: Source | undefined;
  /** The backup that the standby has followed, if it is another one and can be read. */
  readonly recorded?: Source | undefined;
}

const OPTIONS = {
  ...STANDBY_OPTIONS,
  primaryIsStopped: true,
  force: true,
  acceptPartial: true,
  minToken: true,
} as const;
/** A promotion warns of a moment that is older than this. */
const STALE_MS = 60_000;
/** How long a running restorer gets to finish its delta, when there is no backup to finish it from. */
const FINISH = { withinMs: 2_000, pollMs: 50 };
const CLAIMS = 3;
/** A backup that was lost with its site may never answer. */
const RECORDED_WITHIN_MS = 10_000;

/** Documented where `@titan/client/backup` exports it. */
export async function promote(
  connection: ClusterConnection,
  location: string | BackupStorage | undefined,
  options: PromoteOptions = {},
): Promise<PromoteResult> {
  checkOptions(options, OPTIONS, "promote()");
  checkMinToken(options.minToken);
  checkEncryptionOptions({ encryption: options.encryption });
  checkBooleans(options, ["primaryIsStopped", "force", "acceptPartial"]);
  const calls = new ClusterCalls(connection, options);
  const warnings: string[] = [];
  const warn = async (message: string): Promise<void> => {
    if (warnings.includes(message)) return;
    warnings.push(message);
    await options.onWarning?.(message);
  };
  const state = await readStandby(calls);
  const done = state.promotion ?? (await run({ calls, options, warn }, location, state));
  return {
    moment: toIso(done.momentMs),
    isPartial: done.partial,
    promotedAt: new Date(done.atMs).toISOString(),
    wasPromoted: state.promotion !== undefined,
    warnings,
  };
}

async function run(
  job: Job,
  location: string | BackupStorage | undefined,
  first: GetStandbyResponse,
): Promise<Promotion> {
  const { calls, options } = job;
  const {
    feed,
    lastCut,
    endpoints = positionOf(first.progress)?.endpoints ?? [],
  } = location === undefined ? {} : await inspect(job, location, first).catch(withAdvice);
  const clusterId = feed?.identity.clusterId ?? first.progress?.primaryClusterId ?? "";
  if (options.force !== true)
    await checkNodesStopped(calls, { clusterId, endpoints }, options.primaryIsStopped === true);
  const given = feed && location !== undefined ? { feed, location } : undefined;
  const recorded = await openRecorded(job, first.progress, given);
  const hasBackup = given !== undefined;
  for (let attempt = 1; ; attempt += 1) {
    const state = hasBackup ? await readStandby(calls) : await betweenDeltas(calls);
    if (state.promotion !== undefined) return state.promotion;
    if (!hasBackup) checkWhole(state.progress, options);
    try {
      const term = await StandbyTerm.claimer(calls, state, true)();
      return await promoteIn(term, { ...job, lastCut, given, recorded });
    } catch (error) {
      // A restorer has started at the same time, or another promotion is running.
      if (!isSuperseded(error) || attempt === CLAIMS) throw error;
    }
  }
}

/** Opens the backup that the standby last followed, in case the operator has named another one. */
async function openRecorded(
  { calls, options, warn }: Job,
  progress: StandbyProgress | undefined,
  given: Source | undefined,
): Promise<Source | undefined> {
  const { location, feedId } = positionOf(progress) ?? {};
  if (location === undefined || given?.feed.identity.id === feedId) return undefined;
  // The location is the same but the ID differs, so a new backup has replaced the recorded one.
  if (given !== undefined && toRecorded(given.location) === location) return undefined;
  const skip = async (reason: string): Promise<undefined> => {
    await warn(`the standby has followed ${location}, which ${reason}`);
  };
  // The operator may have stopped the restorer to keep a mistake out of the standby.
  if (given === undefined) return skip("is not read because no location was given");
  if (options.force === true) return skip("is not read because of --force");
  const late = new AbortController();
  const end = (): void => late.abort(new Error("it does not answer"));
  const cancel = onTimeoutOrAbort(calls.clock, RECORDED_WITHIN_MS, undefined, end);
  const signal = AbortSignal.any([late.signal, ...(options.signal ? [options.signal] : [])]);
  try {
    const opening = openFeed(location, { encryptionKey: options.encryptionKey, signal });
    const feed = await unlessAborted(opening, signal);
    checkPrimary(progress, feed.identity);
    return { feed, location };
  } catch (error) {
    options.signal?.throwIfAborted();
    return await skip(`cannot be read: ${reasonOf(error)}`);
  } finally {
    cancel();
  }
}

async function promoteIn(term: StandbyTerm, job: Job): Promise<Promotion> {
  const { calls, options, warn, given, recorded } = job;
  let progress = term.inherited;
  let revisionFloor: number;
  try {
    if (recorded !== undefined) {
      const loader = loaderOf(term, recorded, job);
      await warn(
        `the rest of ${recorded.feed.location} is applied, because the standby has followed it`,
      );
      try {
        await drain(loader, recorded.feed, job);
      } catch (error) {
        // The recorded backup may be damaged, which may be why the caller named another.
        if (!isBackupError(error)) throw error;
        await warn(`${recorded.feed.location} was not applied to its end: ${error.message}`);
      }
      progress = loader.progress;
    }
    if (given !== undefined) {
      const loader = loaderOf(term, given, job, progress);
      await drain(loader, given.feed, job).catch(withAdvice);
      progress = loader.progress;
    }
    checkWhole(progress, options);
    checkRestored(progress, options);
    await checkQuorumCopy(calls, progress, options);
    if (progress?.partial === false && job.lastCut)
      await checkReached(calls, progress, job.lastCut);
    revisionFloor = await floorAfter(progress, job);
  } catch (error) {
    // If this fails too, restorers wait until the promotion is repeated.
    if (!isSuperseded(error)) await term.release().catch(() => {});
    throw error;
  }
  const { copy, applied, isRestoring } = positionOf(progress) ?? {};
  if (isRestoring) await warn(HALF_RESTORED);
  const { momentMs = 0 } = progress ?? {};
  if (given === undefined && momentMs > 0)
    await warn(
      `no backup was given, so any changes in it after ${toIso(momentMs)} are not applied`,
    );
  if (momentMs > 0 && calls.wallMs() > momentMs + STALE_MS)
    await warn(`the standby is at ${toIso(momentMs)}: whatever the primary wrote later is lost`);
  const quorum = await quorumNames(calls);
  if (quorum.length > 0 && copy !== undefined && !(copy.isCurrent && copy.applied === applied))
    await warn(
      `the quorum keyspaces (${quorum.join(", ")}) are from a copy begun at ${copy.startedAt}`,
    );
  const acceptPartial = options.acceptPartial === true;
  const request = { term: term.number, acceptPartial, revisionFloor };
  return (await calls.write("promoteStandby", request)).promotion as Promotion;
}

async function floorAfter(progress: StandbyProgress | undefined, { calls, options }: Job) {
  const status = await calls.read("getStatus", {});
  return revisionFloorOf(
    { highest: positionOf(progress)?.revision ?? 0, savedAtMs: progress?.momentMs ?? 0 },
    Math.max(calls.wallMs(), latestNodeTime(status, (await readStandby(calls)).wallMs)),
    options.minToken,
  );
}

async function quorumNames(calls: ClusterCalls): Promise<string[]> {
  const { keyspaces } = await calls.read("listKeyspaces", {});
  return keyspaces.flatMap((one) => (one.quorum ? one.name : []));
}

async function checkReached(calls: ClusterCalls, progress: StandbyProgress, lastCut: FeedCut) {
  const { from = 0, startedAt = "an earlier copy" } = positionOf(progress)?.copy ?? {};
  const lacksBase = needsQuorumBase(lastCut, { from }) && (await quorumNames(calls)).length > 0;
  if (progress.momentMs >= lastCut.timeMs && !lacksBase) return;
  const reached = lacksBase ? `${startedAt} for quorum keyspaces` : toIso(progress.momentMs);
  throw mismatch(
    `the follower stopped at ${toIso(lastCut.timeMs)}, but the backup leads only to ${reached}: run the follower until it has saved a base backup, or give up the later writes with --force`,
  );
}

/** Opens the backup and checks that its primary is the right one and has stopped. It writes nothing. */
async function inspect(job: Job, location: string | BackupStorage, state: GetStandbyResponse) {
  const { encryptionKey, signal, force } = job.options;
  const store = await openStore(location, { encryptionKey, signal }, "promote()");
  const feed = new Feed(store, { encryptionKey, signal });
  checkPrimary(state.progress, feed.identity);
  const stopped = force === true ? undefined : await checkStopped(job.calls, store);
  return { feed, endpoints: stopped?.endpoints, lastCut: stopped?.lastCut };
}

function loaderOf(
  term: StandbyTerm,
  { feed, location }: Source,
  { options, warn }: Job,
  saved = term.inherited,
): StandbyLoader {
  const { access, encryption } = options;
  return new StandbyLoader(term, feed, { location, access, encryption, warn }, saved);
}

/** Applies all closed deltas and the newest copy of the quorum keyspaces. */
async function drain(loader: StandbyLoader, feed: Feed, { warn }: Job): Promise<void> {
  // With `force`, the backup may grow as fast as it is applied.
  const lastMs = (await feed.lastMs()) ?? Number.NaN;
  let result = await loader.advance();
  while (result === "behind" && !((loader.progress?.momentMs ?? 0) > lastMs))
    result = await loader.advance();
  if (result === "blocked" && positionOf(loader.progress)?.feedId === feed.identity.id)
    await warn("the backup has later changes after a gap, but no base to apply them to");
  const omission = selectionWarning(feed.identity);
  if (omission !== undefined) await warn(omission);
  await loader.finishQuorumKeyspaces();
}

async function betweenDeltas(calls: ClusterCalls): Promise<GetStandbyResponse> {
  const endMs = calls.clock.monotonicMs() + FINISH.withinMs;
  for (;;) {
    const state = await readStandby(calls);
    if (state.standby?.state !== "applying" || calls.clock.monotonicMs() >= endMs) return state;
    await calls.pause(FINISH.pollMs);
  }
}

function checkWhole(progress: StandbyProgress | undefined, options: PromoteOptions): void {
  if (options.acceptPartial === true || progress?.partial === false) return;
  const moment = toIso(progress?.momentMs);
  const problem =
    progress === undefined
      ? "the standby has no data from its primary yet"
      : moment === undefined
        ? "the standby has only a part of a base backup, so any key may be missing"
        : `the standby has only a part of the changes after ${moment}, so their transactions may be partial`;
  throw mismatch(
    `${problem}: give a backup that completes it, or promote it as it is with --accept-partial`,
  );
}

function checkRestored(progress: StandbyProgress | undefined, options: PromoteOptions): void {
  if (!positionOf(progress)?.isRestoring || options.acceptPartial === true) return;
  throw mismatch(`${HALF_RESTORED}: promote it as it is with --accept-partial`);
}

async function checkQuorumCopy(
  calls: ClusterCalls,
  progress: StandbyProgress | undefined,
  options: PromoteOptions,
): Promise<void> {
  if (!positionOf(progress)?.copy?.isIncomplete || options.acceptPartial === true) return;
  if ((await quorumNames(calls)).length === 0) return;
  throw mismatch(
    `${INCOMPLETE_COPY}: create it again from a complete base, or promote it as it is with --accept-partial`,
  );
}

function withAdvice(cause: unknown): never {
  if (!isBackupError(cause) || ["BACKUP_MISMATCH", "BACKUP_KEY"].includes(cause.code)) throw cause;
  const message = `${cause.message}. If the backup is lost, run titan promote without a location`;
  throw new BackupError(cause.code, message, { cause });
}

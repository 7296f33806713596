/**
 * Tries one node after another until one serves a request. A node never forwards the request to a
 * third node: it answers `NOT_LEADER` and names its leader. One pass over the replicas is a
 * *round*.
 *
 * A write is retried only if it was certainly not applied, or has a write ID. Once any attempt may
 * have been applied, the request's outcome is unknown, whatever the last attempt reports.
 *
 * A request waits while its shard is being split. It fails with `WRONG_SHARD` once this node's map
 * has the split, so that the caller can plan again (`replan.ts`).
 */

import { equalJitterMs, type Random, within } from "@titan/platform";
import { KvError, type KvErrorCode } from "../model/kv/kv-error.js";
import { layoutOf } from "../model/map/shard-layout.js";
import { Deadline, type RequestScope, timedOut } from "../model/request-scope.js";
import type { Timers } from "../model/waiting.js";
import { isDamage, isLockTimeout, isWrongShard } from "../shard/replica-errors.js";
import type { ShardAccess } from "./shard-access.js";
import type { ClusterView, ShardRoutes, Tried } from "./shard-routes.js";

/** The dependencies that the router's components share. */
export interface RoutingDeps {
  readonly view: ClusterView;
  readonly routes: ShardRoutes;
  readonly access: ShardAccess;
  readonly clock: Timers;
  readonly random: Random;
}

export interface ShardRequest<Answer> {
  readonly shard: number;
  /** The shard's generation, a number that rises with each split, when the request was planned. */
  readonly generation?: number | undefined;
  readonly kind: "write" | "read" | "stale-read";
  /** Whether a repetition is harmless: a read, or a write that the shard recognises. */
  readonly isRepeatable: boolean;
  /** Whether it is a client's write with an ID. A leader that is only slow does not get it again. */
  readonly hasWriteId?: boolean;
  /** Whether to give up when the first attempt times out on a lock. */
  readonly stopsAtLock?: boolean;
  /** How many client calls share this request. @default 1 */
  readonly calls?: number;
  /** Called when a failed attempt may have been applied. */
  onUnknownOutcome?(): void;
  /** Makes one attempt, at this node or a peer. */
  attempt(node: number, scope: RequestScope): Promise<Answer>;
}

/** The state of a request's attempts so far. */
interface Progress {
  readonly deadline: Deadline;
  readonly tried: Tried;
  mayBeApplied: boolean;
  last: KvError | undefined;
  /** The error from a replica that cannot prove that it is as fresh as the read requires. */
  stale: KvError | undefined;
  /** Whether the read is waiting for an election instead of failing with `stale`. */
  awaitsElection: boolean;
  /** The nodes that responded in this round, but know no leader or have no replica yet. */
  readonly leaderless: Set<number>;
  /** The latest refusal because of a split in this round. */
  split: { readonly node: number; readonly error: KvError } | undefined;
}

/** An attempt that the caller has made already, and that failed. */
export interface FirstAttempt {
  readonly node: number;
  readonly error: unknown;
  /** The monotonic time at which the request began. Its timeout counts from then. */
  readonly startedMs: number;
  /** Whether it had only the time of a first attempt, so that a timeout earns the next one more. */
  readonly wasLimited?: boolean;
}

/** Errors that may not recur on another node, or on the same node a moment later. */
const TRANSIENT: ReadonlySet<KvErrorCode> = new Set([
  "NOT_LEADER",
  "NO_LEADER",
  "PEER_UNREACHABLE",
  "NOT_SERVING",
  "STORE_FAILED",
  "WRONG_SHARD",
]);
/**
 * The timeout of the first attempt. A node that does not answer in time may be frozen, so another
 * is tried. Each timeout multiplies the limit by `SLACK`. A write that must not be repeated gets
 * all the remaining time at once.
 */
const FIRST_READ_MS = 500;
const FIRST_WRITE_MS = 2_000;
const SLACK = 4;
const BACKOFF = { baseMs: 10, maxMs: 250 };
/** A split should end soon, so the first rounds that wait for one are short. */
const SPLIT_BACKOFF = { baseMs: 10, maxMs: 40, rounds: 50 };
/**
 * A write that waits for a split and must not be repeated is not sent with less time than this left.
 * A timeout would make its outcome unknown, whereas the client can repeat a refused write.
 */
const SPLIT_RESERVE = { maxMs: 2_000, share: 0.25 };
/** With less time left, do not wait for a lock again: a timeout could make the outcome unknown. */
const MIN_LOCK_WAIT_MS = 300;

/**
 * Runs a request until a node serves it, an error is final, or the time runs out.
 * @throws KvError the error of the last attempt
 */
export async function runAttempts<Answer>(
  { view, routes, clock, random }: RoutingDeps,
  request: ShardRequest<Answer>,
  scope: RequestScope,
  first?: FirstAttempt,
): Promise<Answer> {
  const { shard, kind } = request;
  const deadline = new Deadline(clock, scope, first?.startedMs);
  const tried: Tried = { nodes: new Set(), hint: undefined };
  const state: Progress = {
    deadline,
    tried,
    mayBeApplied: false,
    last: undefined,
    stale: undefined,
    awaitsElection: false,
    leaderless: new Set(),
    split: undefined,
  };
  if (first !== undefined) recordFailure(routes, request, state, first.node, first.error);
  let attemptMs =
    kind === "write" ? Math.max(view.electionMs ?? 0, FIRST_WRITE_MS) : firstReadMs(view);
  if (first?.wasLimited === true && isTimeout(first.error)) attemptMs *= SLACK;
  let endWait: (() => void) | undefined;
  try {
    for (let round = 0; ;) {
      deadline.throwIfAborted();
      if (state.split !== undefined) await checkSplit(view, request, state, state.split);
      const node = nextNode(routes, request, state);
      if (node === undefined) {
        const isSplitting = state.split !== undefined;
        if (isSplitting) state.stale = undefined;
        // If every replica is too stale or damaged, waiting helps only during an election.
        if (state.stale !== undefined && !isElecting(view, shard, state)) throw state.stale;
        state.awaitsElection = state.stale !== undefined;
        if (!state.awaitsElection && isDamage(state.last)) throw state.last;
        const nowMs = clock.monotonicMs();
        endWait ??= routes.waits.begin(shard, request.calls ?? 1, nowMs);
        const blocksOthers = deadline.memory?.isContended === true;
        if (routes.waits.isExcessive(shard, nowMs, blocksOthers))
          throw state.stale ?? tooManyWaiting(shard, state);
        const backoff = isSplitting && round < SPLIT_BACKOFF.rounds ? SPLIT_BACKOFF : BACKOFF;
        const pauseMs = equalJitterMs(random, round + 1, backoff);
        if (!(await deadline.pause(pauseMs))) throw outOfTime(shard, state);
        round += 1;
        tried.nodes.clear();
        tried.hint = undefined;
        state.split = undefined;
        state.leaderless.clear();
        continue;
      }
      const isFinal = kind === "write" && !request.isRepeatable;
      const reserveMs = isFinal && isWrongShard(state.last) ? splitReserveMs(deadline) : 0;
      if (deadline.leftMs <= reserveMs) throw outOfTime(shard, state);
      try {
        const isFollowed = (): boolean => routes.isFollowed(shard, node);
        const answer = await (request.hasWriteId === true && isFollowed()
          ? awaitWhile(clock, attemptMs, isFollowed, request.attempt(node, deadline.scope()))
          : request.attempt(node, deadline.scope(isFinal ? Infinity : attemptMs)));
        if (kind === "write") routes.learn(shard, node);
        return answer;
      } catch (error) {
        recordFailure(routes, request, state, node, error);
        if (isTimeout(error)) attemptMs *= SLACK;
      }
    }
  } finally {
    endWait?.();
  }
}

/** The most time that the first attempt of a read gets. */
export function firstReadMs({ electionMs = 0 }: Pick<ClusterView, "electionMs">): number {
  return Math.max(electionMs, FIRST_READ_MS);
}

function isTimeout(error: unknown): boolean {
  return error instanceof KvError && error.code === "TIMED_OUT";
}

/** Waits for a write's attempt, and checks at each interval that this is still worthwhile. */
async function awaitWhile<Answer>(
  clock: Timers,
  intervalMs: number,
  isWorthwhile: () => boolean,
  attempt: Promise<Answer>,
): Promise<Answer> {
  do {
    const answer = await within(clock, intervalMs, attempt);
    if (answer !== undefined) return answer;
  } while (isWorthwhile());
  throw timedOut("unknown");
}

/**
 * Whether a majority of the replicas responds without a leader. It will then soon elect one, as
 * after a split or a leadership transfer.
 */
function isElecting(view: ClusterView, shard: number, { leaderless }: Progress): boolean {
  const voters = view.map.shards[shard]?.replicas ?? [];
  return 2 * voters.filter((node) => leaderless.has(node)).length > voters.length;
}

function splitReserveMs({ timeoutMs }: Deadline): number {
  return Math.min(SPLIT_RESERVE.maxMs, timeoutMs * SPLIT_RESERVE.share);
}

/** @returns undefined at the end of a round */
function nextNode(routes: ShardRoutes, { shard, kind }: ShardRequest<unknown>, state: Progress) {
  // A replica that refuses a stale read because of a split may only be lagging. For other requests,
  // every replica would refuse too.
  if (state.split !== undefined && kind !== "stale-read") return undefined;
  return kind === "write" ? routes.leader(shard, state.tried) : routes.any(shard, state.tried);
}

/**
 * Handles a refusal due to a split, and fetches the refusing node's map if that is newer.
 * @throws KvError `WRONG_SHARD` if the plan is outdated
 */
async function checkSplit(
  view: ClusterView,
  { shard, generation = 0 }: ShardRequest<unknown>,
  { deadline, mayBeApplied }: Progress,
  { node, error }: NonNullable<Progress["split"]>,
): Promise<void> {
  const isOutdated = (): boolean => layoutOf(view.map).generationOf(shard) > generation;
  const isPeerAhead = node !== view.nodeNumber && Number(error.metadata["generation"]) > generation;
  if (isPeerAhead && !isOutdated()) await view.fetchMap?.(node, deadline.scope(FIRST_READ_MS));
  if (isOutdated()) throw mayBeApplied ? withUnknownOutcome(error) : error;
}

/** Records the failure of an attempt. @throws KvError when it is final */
function recordFailure(
  routes: ShardRoutes,
  request: ShardRequest<unknown>,
  state: Progress,
  node: number,
  error: unknown,
): void {
  if (!(error instanceof KvError)) throw error;
  if (isLockTimeout(error)) {
    const { leftMs, memory } = state.deadline;
    if (request.stopsAtLock === true || leftMs < MIN_LOCK_WAIT_MS || memory?.isContended === true) {
      throw state.mayBeApplied ? withUnknownOutcome(error) : error;
    }
    // Ask the same node again. A stale read moves on, since its replica may have missed the unlock.
    if (request.kind !== "stale-read") return;
  }
  const isOutcomeUnknown = request.kind === "write" && error.outcome === "unknown";
  const mayRetry = isOutcomeUnknown ? request.isRepeatable : true;
  const isTransient =
    TRANSIENT.has(error.code) ||
    (error.code === "TIMED_OUT" && state.deadline.leftMs > 0) ||
    (request.kind === "stale-read" && error.code === "TOO_STALE") ||
    (request.kind !== "write" && isDamage(error));
  if (state.awaitsElection && error.code === "TIMED_OUT" && !isTransient)
    throw outOfTime(request.shard, state);
  if (isOutcomeUnknown) {
    state.mayBeApplied = true;
    request.onUnknownOutcome?.();
  }
  if (!mayRetry || !isTransient) throw state.mayBeApplied ? withUnknownOutcome(error) : error;
  state.last = error;
  if (error.code === "TOO_STALE") state.stale = error;
  if (error.code === "NOT_LEADER" || error.metadata["leaderless"] === "true")
    state.leaderless.add(node);
  state.tried.nodes.add(node);
  if (isWrongShard(error)) state.split = { node, error };
  else routes.forget(request.shard, node);
  const named = Number(error.metadata["leader"] ?? 0);
  // If the named node was asked already, the next round asks it again.
  state.tried.hint = Number.isSafeInteger(named) && named > 0 ? named : undefined;
}

function outOfTime(shard: number, { deadline, stale, last, mayBeApplied }: Progress): KvError {
  if (stale !== undefined) return stale;
  const isSplitting = last?.code === "WRONG_SHARD";
  const late = deadline.timedOut(
    isSplitting
      ? `the split of shard ${shard} did not finish`
      : `no leader of shard ${shard} was found`,
  );
  if (last === undefined) return late;
  // `NOT_SERVING` would make SDKs drop the connection, with the other calls on it.
  const code = isSplitting ? "TIMED_OUT" : last.code === "NOT_LEADER" ? "NO_LEADER" : last.code;
  const error = new KvError({ code, message: `${late.message}: ${last.message}` }, { cause: last });
  return mayBeApplied ? withUnknownOutcome(error) : error;
}

function tooManyWaiting(shard: number, { last, split, mayBeApplied }: Progress): KvError {
  const message =
    split === undefined
      ? `shard ${shard} has no leader, and too many requests are waiting for one; see titan doctor`
      : `the split of shard ${shard} is stuck, and too many requests are waiting for it; see titan doctor`;
  const error = new KvError({ code: "NO_LEADER", message }, { cause: last });
  return mayBeApplied ? withUnknownOutcome(error) : error;
}

export function withUnknownOutcome(error: KvError): KvError {
  if (error.outcome === "unknown") return error;
  const { code, message, metadata } = error;
  return new KvError({ code, message, metadata, outcome: "unknown" }, { cause: error });
}

/** Marks an error as "not-applied". Use it for steps that cannot have changed any key. */
export function asNotApplied(error: unknown): unknown {
  if (!(error instanceof KvError) || error.outcome === "not-applied") return error;
  const { code, message, metadata } = error;
  return new KvError({ code, message, metadata }, { cause: error });
}

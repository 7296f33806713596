/**
 * The waits by which one transaction avoids conflicts with others:
 * - for its place in the `RunQueue`;
 * - for its *turn* on contended keys, first within this client (`KeyTurns`) and then at the shard's
 *   leader;
 * - for another transaction that has `Priority`;
 * - for a backoff pause between attempts.
 *
 * Each wait ends by itself. Correctness depends on none of them, since the commit validates the
 * reads. An attempt *loses* if it ends in a conflict. docs/internals/scheduling.md shows the waits
 * in order.
 */
import { backoffMs, type Random, type Timers } from "@titan/platform";
import { isWithin, nameInKeyspace, toLatin1 } from "../keys/key-span.js";
import type { KeyTurns, Turn } from "../scheduling/key-turns.js";
import type { QueuePlace, RunQueue } from "../scheduling/run-queue.js";
import type { AdmittedCall } from "./admitted-call.js";
import type {
  BufferedWrite,
  CommitRequest,
  KeyRead,
  RemoteTurn,
  TransactionBackend,
  TransactionCall,
} from "./backend.js";
import { HotKeys, MAX_WAIT_SHARE, type TurnOutcome } from "./hot-keys.js";
import type { Priority } from "./priority.js";

/**
 * From this many conflicts on, a transaction pauses before each retry. It is then conflicting with
 * writers that do not queue for turns, so queueing alone does not help.
 */
const ATTEMPTS_WITHOUT_BACKOFF = 4;
const ATTEMPTS_WITHOUT_PRIORITY = 2;
const BACKOFF = { baseMs: 2, maxMs: 128 };
const MAX_TURN_KEYS = 1024;
const MAX_TURN_RANGES = 64;
/**
 * A call whose own `timeoutMs` is at most this does not queue behind a transaction that waits for
 * other clients.
 */
const SHORT_TIMEOUT_MS = 1_000;
/**
 * Prefixes the name of a separate queue for retries that only read a key. No key's Latin-1 name
 * begins with this character, so first attempts never join such a queue.
 */
const READERS_PREFIX = "\u0101";

/** What the read-write transactions of one store or client share to avoid conflicts. */
export interface Contenders {
  readonly clock: Timers;
  readonly random: Random;
  readonly turns: KeyTurns;
  readonly queue: RunQueue;
  readonly priority: Priority;
}

type Contender = AdmittedCall & TransactionCall;
type Backend = Pick<TransactionBackend<KeyRead>, "keyspace" | "planTurn">;

/** The current attempt's turn at the leader. */
interface AtLeader {
  readonly turn: RemoteTurn;
  readonly volatile: ReadonlySet<string>;
  /** The turn's key and the keys on which the previous attempt lost, as `KeyTurns` names them. */
  readonly hot: readonly string[];
  /** The duration of the previous attempt. */
  readonly tookMs: number;
  state: "planned" | "waiting" | TurnOutcome;
}

export class Contention {
  /** Whether the transaction waits for a turn or pauses, and so needs no slot. */
  isWaiting = false;
  /** Set while the attempt's reads have to wait for the turn. */
  readsWait: Promise<void> | undefined;
  readonly #shared: Contenders;
  readonly #call: Contender;
  readonly #keyspace: string;
  readonly #backend: Backend;
  #attemptStartMs: number;
  /**
   * The number of conflicts so far. It excludes attempts that stopped waiting for the leader's turn
   * and ran without it.
   */
  #losses = 0;
  #hotKeys: HotKeys | undefined;
  #atLeader: AtLeader | undefined;
  #place: QueuePlace | undefined;
  #turn: Turn | undefined;
  #cancelPause: (() => void) | undefined;
  #isReleased = false;

  /** A transaction creates its `Contention` when its first attempt begins. */
  constructor(shared: Contenders, call: Contender, backend: Backend) {
    this.#shared = shared;
    this.#call = call;
    this.#keyspace = backend.keyspace;
    this.#backend = backend;
    this.#attemptStartMs = shared.clock.monotonicMs();
  }

  get hasTurn(): boolean {
    return this.#turn?.hasEnded === false || this.#atLeader?.state === "granted";
  }

  get movedMs(): number | undefined {
    return this.#turn?.movedMs;
  }

  /**
   * Asks for the planned turn at the leader, and sets `readsWait`, if one of these keys is likely
   * to change. Asking this late keeps the callback's earlier work out of the turn, where it would
   * delay other clients.
   */
  askLeaderBefore(names: readonly string[]): void {
    const atLeader = this.#atLeader;
    if (atLeader?.state === "planned" && names.some((name) => atLeader.volatile.has(name)))
      this.readsWait = this.#waitAtLeader(atLeader);
  }

  /**
   * Returns a promise if a read has to wait in the `RunQueue` or for a turn. A transaction whose
   * first read includes a contended key queues at once, which saves it an attempt that would lose.
   */
  beforeRead(names: readonly string[], isFirst: boolean): Promise<void> | undefined {
    const { turns, queue } = this.#shared;
    const isFirstAttempt = this.#call.attempt === 1;
    if (this.#place !== undefined && isFirstAttempt) {
      // Only a new key keeps the place. A callback that reads a known key again may be polling for
      // the write of a transaction that is behind it.
      if (names.length > 0) queue.noteRead(this.#place);
      return this.#place.wait;
    }
    if (!isFirst || this.#turn !== undefined) return undefined;
    const keys = turns.isIdle ? [] : this.#turnKeys(names.slice(0, MAX_TURN_KEYS));
    if (!keys.some((key) => this.#mustQueue(key))) {
      if (queue.isNeeded && isFirstAttempt) this.#place = queue.join();
      return this.#place?.wait;
    }
    if (this.#isReleased) return undefined;
    const turn = turns.join(keys);
    turn.isSpeculative = true;
    this.readsWait = this.#waitFor(turn).then(() => this.#onTurn());
    return this.readsWait;
  }

  /** @returns a promise if these writes have to wait for a transaction that has priority */
  beforeCommit(writes: readonly BufferedWrite[]): Promise<void> | undefined {
    const ended = this.#shared.priority.delay(this.#turn, this.#keyspace, writes);
    return ended && this.#pause(this.#maxWaitMs(), ended).then(() => this.#call.resume());
  }

  /** Releases the transactions that are queued for keys which this one has read but not written. */
  dismissReaders(writes: readonly KeyRead[]): void {
    if (this.#turn?.isSpeculative !== true) return;
    this.#turn.dismissReaders(new Set(this.#turnKeys(writes.map(({ key }) => toLatin1(key)))));
  }

  /**
   * Returns the written keys for which other transactions are queued. Overtaking those transactions
   * could starve them.
   */
  keysOfOthers(writes: readonly KeyRead[]): Uint8Array[] {
    const { turns } = this.#shared;
    if (turns.isIdle) return [];
    const isOfOthers = (key: Uint8Array): boolean => {
      const name = nameInKeyspace(this.#keyspace, toLatin1(key));
      return this.#mustQueue(name) && !this.#turn?.covers(name);
    };
    return writes.map(({ key }) => key).filter(isOfOthers);
  }

  leaveRunQueue(): void {
    this.#shared.queue.leave(this.#place);
  }

  noteCommit(): void {
    if (this.#atLeader?.state === "granted") this.#noteMove();
  }

  /** Gives up the leader's turn, or the wait for it. */
  leaveLeader(): void {
    const atLeader = this.#atLeader;
    if (atLeader === undefined) return;
    this.#atLeader = undefined;
    atLeader.turn.end();
    if (atLeader.state === "waiting") this.#endWaitAtLeader();
  }

  /** Waits until the attempt after a conflict may begin. @throws if the call ends meanwhile */
  async beforeRetry(
    request: CommitRequest<KeyRead>,
    changed: readonly Uint8Array[],
  ): Promise<void> {
    const { clock, random, turns, priority } = this.#shared;
    const { attempt } = this.#call;
    const tookMs = clock.monotonicMs() - this.#attemptStartMs;
    const keys = this.#turnKeys(contendedNames(request, changed, attempt > 1));
    const turn = this.#turn;
    if (this.#atLeader?.state !== "passed") this.#losses += 1;
    this.leaveLeader();
    const excess = this.#losses - ATTEMPTS_WITHOUT_BACKOFF;
    const hasKeys = keys.length > 0 && keys.every((key) => turn?.covers(key));
    if (excess < 0 && hasKeys && this.readsWait === undefined) {
      turn?.renew();
    } else {
      turn?.end();
      if (excess >= 0) {
        await this.#pause(1 + random.nextInt(backoffMs(excess + 1, BACKOFF)));
        this.#call.check();
      }
      const next = turns.join(keys, tookMs);
      if (keys.some((key) => turns.isContended(key) && !this.#mustQueue(key))) next.end();
      await this.#waitFor(next);
    }
    this.#onTurn();
    this.#atLeader = this.#planTurn(request, changed, tookMs);
    const needsPriority = this.#losses >= ATTEMPTS_WITHOUT_PRIORITY;
    // Usually the attempt waits for the leader at a read. It waits before it starts if it scans,
    // since the scans would become outdated, or if it takes priority, which would delay other
    // commits throughout the wait.
    if (this.#atLeader !== undefined && (needsPriority || request.ranges.length > 0))
      await this.#waitAtLeader(this.#atLeader);
    if (needsPriority && this.#turn !== undefined)
      priority.claim(this.#turn, this.#keyspace, request);
  }

  /** Gives up all that the transaction holds or waits for. Idempotent. */
  release(): void {
    this.#isReleased = true;
    this.leaveRunQueue();
    this.#turn?.end();
    this.leaveLeader();
    this.#cancelPause?.();
  }

  #mustQueue(key: string): boolean {
    const { turns, clock } = this.#shared;
    if (!turns.isContended(key)) return false;
    const isHurried = (this.#call.ownTimeoutMs ?? Number.POSITIVE_INFINITY) <= SHORT_TIMEOUT_MS;
    return !(isHurried && turns.isHeldUp(key, clock.monotonicMs()));
  }

  #planTurn(
    lost: CommitRequest<KeyRead>,
    changed: readonly Uint8Array[],
    tookMs: number,
  ): AtLeader | undefined {
    if (this.#backend.planTurn === undefined) return undefined;
    this.#hotKeys ??= new HotKeys(this.#shared.clock, this.#call);
    const plan = this.#hotKeys.plan(lost, changed);
    if (plan === undefined) return undefined;
    const turn = this.#backend.planTurn(plan.key, plan.stable, this.#call);
    const hot = this.#turnKeys([plan.key, ...changed].map((key) => toLatin1(key)));
    return turn && { turn, volatile: plan.volatile, hot, tookMs, state: "planned" };
  }

  /**
   * Waits for the leader's turn. The transaction keeps its turn in `KeyTurns` meanwhile, so the
   * leader sees only one request of this client for the key.
   */
  async #waitAtLeader(atLeader: AtLeader): Promise<void> {
    const { clock, priority } = this.#shared;
    const startMs = clock.monotonicMs();
    atLeader.state = "waiting";
    this.isWaiting = true;
    this.#turn?.suspend(startMs, atLeader.hot);
    // Give up priority, because it would make other commits wait for other clients.
    priority.release(this.#turn);
    const hotKeys = this.#hotKeys as HotKeys;
    const outcome = await hotKeys.wait(atLeader.turn, atLeader.tookMs, () => this.#noteMove());
    if (this.#atLeader !== atLeader) return;
    atLeader.state = outcome;
    this.#attemptStartMs += clock.monotonicMs() - startMs;
    this.#endWaitAtLeader();
    await this.#call.resume();
  }

  #endWaitAtLeader(): void {
    this.isWaiting = false;
    this.readsWait = undefined;
    this.#turn?.resume();
  }

  #noteMove(): void {
    this.#turn?.noteMove(this.#shared.clock.monotonicMs());
  }

  async #waitFor(turn: Turn): Promise<void> {
    this.#turn = turn;
    turn.limitWait(this.#maxWaitMs());
    this.isWaiting = true;
    this.#call.beginWait();
    await turn.begun;
    this.#call.endWait();
    this.isWaiting = false;
    const slot = this.#call.resume();
    if (slot !== undefined) await slot;
  }

  #onTurn(): void {
    this.readsWait = undefined;
    this.#attemptStartMs = this.#shared.clock.monotonicMs();
    this.#call.check();
  }

  #maxWaitMs(): number {
    return Math.ceil(MAX_WAIT_SHARE * this.#call.remainingMs()) + 1;
  }

  async #pause(delayMs: number, until?: Promise<void>): Promise<void> {
    this.isWaiting = true;
    await new Promise<void>((resolve) => {
      this.#cancelPause = this.#shared.clock.schedule(delayMs, resolve);
      void until?.then(resolve);
    });
    this.isWaiting = false;
    this.#cancelPause?.();
  }

  #turnKeys(names: readonly string[]): string[] {
    return names.map((name) => nameInKeyspace(this.#keyspace, name));
  }
}

/**
 * The names of the queues that a retry joins: those of the keys that it writes, and of the scanned
 * ranges that it writes into. Keys and ranges that it only reads are added once it has lost
 * repeatedly.
 */
function contendedNames(
  { reads, ranges, writes }: CommitRequest<KeyRead>,
  changed: readonly Uint8Array[],
  hasLostBefore: boolean,
): string[] {
  if (writes.length === 0) return [];
  const written = writes.slice(0, MAX_TURN_KEYS).map(({ key }) => key);
  // A range has a queue for each end, since a scan with a limit stops at a different key each time.
  const ends = ranges
    .slice(0, MAX_TURN_RANGES)
    .filter((range) => hasLostBefore || written.some((key) => isWithin(range, key)))
    .flatMap(({ from, to }) => [from, to]);
  const suspects = changed.length > 0 ? changed : reads.map(({ key }) => key);
  const read = hasLostBefore ? [...ends, ...suspects.slice(0, MAX_TURN_KEYS)] : ends;
  return [...written.map(toLatin1), ...read.map((key) => READERS_PREFIX + toLatin1(key))];
}

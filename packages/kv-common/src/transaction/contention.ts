/**
 * The waits by which one transaction avoids conflicts with the others of its store or client: its place
 * in the `RunQueue`, its turn in `KeyTurns`, another transaction's `Priority`, and pauses between
 * attempts. Each ends by itself, and correctness depends on none of them, since the commit validates.
 */
import { backoffMs, type Random, type Timers } from "@titan/platform";
import { isWithin, nameInKeyspace, toLatin1 } from "../key-span.js";
import type { KeyTurns, Turn } from "../key-turns.js";
import type { AdmittedCall } from "./admitted-call.js";
import type { BufferedWrite, CommitRequest, KeyRead } from "./backend.js";
import type { Priority } from "./priority.js";
import type { QueuePlace, RunQueue } from "./run-queue.js";

/** Turns resolve conflicts within a process. Those that persist come from outside, and back off. */
const ATTEMPTS_WITHOUT_BACKOFF = 4;
const ATTEMPTS_WITHOUT_PRIORITY = 2;
const BACKOFF = { baseMs: 2, maxMs: 128 };
const MAX_TURN_KEYS = 1024;
const MAX_TURN_RANGES = 64;
/** The share of its remaining time that a transaction waits for any one other. */
const PATIENCE = 0.25;
/** Marks the queue for readers of a key. No key begins with it, so new transactions never join one. */
const READERS_PREFIX = "\u0101";

/** What the read-write transactions of one store or client share to avoid conflicts. */
export interface Contenders {
  readonly clock: Timers;
  readonly random: Random;
  readonly turns: KeyTurns;
  readonly queue: RunQueue;
  readonly priority: Priority;
}

type Contender = AdmittedCall & { readonly attempt: number };

export class Contention {
  /** Whether the transaction waits for a turn or pauses, and so needs no slot. */
  isWaiting = false;
  /** Set while the attempt's reads have to wait for the turn. */
  readsWait: Promise<void> | undefined;
  readonly #shared: Contenders;
  readonly #call: Contender;
  readonly #keyspace: string;
  #attemptStartMs: number;
  #place: QueuePlace | undefined;
  #turn: Turn | undefined;
  #cancelPause: (() => void) | undefined;
  #isReleased = false;

  /** It is created when the first attempt begins. */
  constructor(shared: Contenders, call: Contender, keyspace: string) {
    this.#shared = shared;
    this.#call = call;
    this.#keyspace = keyspace;
    this.#attemptStartMs = shared.clock.monotonicMs();
  }

  get hasTurn(): boolean {
    return this.#turn?.hasEnded === false;
  }

  /** A transaction that starts with a contended key queues at once, which saves it an attempt. */
  beforeRead(names: readonly string[], isFirst: boolean): Promise<void> | undefined {
    const { turns, queue } = this.#shared;
    const isFirstAttempt = this.#call.attempt === 1;
    if (this.#place !== undefined && isFirstAttempt) {
      // Reading a known key again may be polling for a transaction that is behind this one.
      if (names.length > 0) queue.noteRead(this.#place);
      return this.#place.wait;
    }
    if (!isFirst || this.#turn !== undefined) return undefined;
    const keys = turns.isIdle ? [] : this.#turnKeys(names.slice(0, MAX_TURN_KEYS));
    if (!keys.some((key) => turns.isContended(key))) {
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
    return ended && this.#pause(this.#patienceMs(), ended).then(() => this.#call.resume());
  }

  /** Lets the transactions go on that wait for keys which this one has turned out only to read. */
  dismissReaders(writes: readonly KeyRead[]): void {
    if (this.#turn?.isSpeculative !== true) return;
    this.#turn.dismissReaders(new Set(this.#turnKeys(writes.map(({ key }) => toLatin1(key)))));
  }

  /** The written keys that others are queued for. Overtaking them could starve them. */
  keysOfOthers(writes: readonly KeyRead[]): Uint8Array[] {
    const { turns } = this.#shared;
    if (turns.isIdle) return [];
    const isOfOthers = (key: Uint8Array): boolean => {
      const name = nameInKeyspace(this.#keyspace, toLatin1(key));
      return turns.isContended(name) && !this.#turn?.covers(name);
    };
    return writes.map(({ key }) => key).filter(isOfOthers);
  }

  leaveRunQueue(): void {
    this.#shared.queue.leave(this.#place);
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
    const excess = attempt - ATTEMPTS_WITHOUT_BACKOFF;
    const hasKeys = keys.length > 0 && keys.every((key) => turn?.covers(key));
    if (excess < 0 && hasKeys && this.readsWait === undefined) {
      turn?.renew();
    } else {
      turn?.end();
      if (excess >= 0) {
        await this.#pause(1 + random.nextInt(backoffMs(excess + 1, BACKOFF)));
        this.#call.check();
      }
      await this.#waitFor(turns.join(keys, tookMs));
    }
    this.#onTurn();
    if (attempt >= ATTEMPTS_WITHOUT_PRIORITY && this.#turn !== undefined)
      priority.claim(this.#turn, this.#keyspace, request);
  }

  /** Gives up all that the transaction holds or waits for. Idempotent. */
  release(): void {
    this.#isReleased = true;
    this.leaveRunQueue();
    this.#turn?.end();
    this.#cancelPause?.();
  }

  async #waitFor(turn: Turn): Promise<void> {
    this.#turn = turn;
    turn.limitWait(this.#patienceMs());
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

  #patienceMs(): number {
    return Math.ceil(PATIENCE * this.#call.remainingMs()) + 1;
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

/** What a retry queues for. Keys that it only reads count once it has lost repeatedly. */
function contendedNames(
  { reads, ranges, writes }: CommitRequest<KeyRead>,
  changed: readonly Uint8Array[],
  hasLostBefore: boolean,
): string[] {
  if (writes.length === 0) return [];
  const written = writes.slice(0, MAX_TURN_KEYS).map(({ key }) => key);
  // A range is named by both ends, since a limit moves one of them.
  const ends = ranges
    .slice(0, MAX_TURN_RANGES)
    .filter((range) => hasLostBefore || written.some((key) => isWithin(range, key)))
    .flatMap(({ from, to }) => [from, to]);
  const suspects = changed.length > 0 ? changed : reads.map(({ key }) => key);
  const read = hasLostBefore ? [...ends, ...suspects.slice(0, MAX_TURN_KEYS)] : ends;
  return [...written.map(toLatin1), ...read.map((key) => READERS_PREFIX + toLatin1(key))];
}

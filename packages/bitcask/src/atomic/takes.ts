/** `take`: hands the first entries of a range to one caller, and removes or holds them. */
import { checkOptions, type OptionNames, onAbort } from "@titan/platform";
import { checkDuration, checkSignal, toSyncMode } from "../call-arguments.js";
import { notApplied } from "../errors.js";
import { RECORD_HEADER_BYTES } from "../format/record-format.js";
import { createLocation } from "../keydir/location.js";
import type { Store } from "../store.js";
import type { WriteCohort } from "../write/write-backlog.js";
import {
  type ByteEntry,
  type Decision,
  deletionOf,
  type FoundVersion,
  type LatestState,
} from "./latest-state.js";
import { type BoundedRange, RANGE_OPTIONS, RangeWalk, toBoundedRange } from "./range-walk.js";
import type { TakeOptions } from "./requests.js";

const OPTIONS: OptionNames<TakeOptions> = {
  ...RANGE_OPTIONS,
  reverse: true,
  limit: true,
  holdMs: true,
  waitMs: true,
  onError: true,
  signal: true,
};
const MAX_LIMIT = 1000;
/** Resuming is limited, because correcting a wrong clock brings keys back without a write. */
const MAX_RESUME_MS = 250;
/** Most ranges whose position is remembered. Takes of further ranges begin at the start. */
const MAX_RESUMED_RANGES = 1024;
/** Fewer holds than this are not swept. */
const MIN_SWEEP_SIZE = 1024;

/** A walk with nothing left to take behind it until `holdEndMs`, when the first hold there ends. */
interface Progress {
  readonly walk: RangeWalk;
  /** Counts from the end of the first take, so that a long walk is not repeated at once. */
  resumeUntilMs?: number;
  holdEndMs: number;
}

export class Takes {
  readonly #state: LatestState;
  readonly #holds: Holds;
  readonly waiting: WaitingTakes;
  /** Where the last take of each range stopped, so that a burst passes over each key only once. */
  readonly #stops = new Map<string, Progress>();

  constructor(state: LatestState) {
    this.#state = state;
    this.#holds = new Holds(state);
    this.waiting = new WaitingTakes(state);
  }

  take(options: TakeOptions): Promise<ByteEntry[]> {
    checkOptions(options, OPTIONS, "take()");
    const range = toBoundedRange(options, "take()");
    const { limit = 1, holdMs, waitMs = 0, signal } = options;
    if (!Number.isInteger(limit) || limit < 1 || limit > MAX_LIMIT) {
      throw new RangeError(`limit must be an integer from 1 to ${MAX_LIMIT}: ${limit}`);
    }
    checkDuration(holdMs, "holdMs");
    if (typeof waitMs !== "number" || !(waitMs >= 0)) {
      throw new RangeError(`waitMs must be a number of 0 or more: ${waitMs}`);
    }
    checkSignal(signal);
    const sync = toSyncMode(options, this.#state.store.options.sync);
    const attempt = () =>
      this.#state.change(0, sync, () => {
        if (signal?.aborted)
          throw notApplied("BITCASK_ABORTED", "take() was aborted", signal.reason);
        return this.#decide(range, limit, holdMs);
      });
    if (waitMs > 0) return this.waiting.run(range, waitMs, signal, attempt);
    return attempt().then(({ entries }) => entries);
  }

  #decide(range: BoundedRange, limit: number, holdMs?: number): Decision<TakeAttempt> {
    const { clock, maxBatchBytes } = this.#state.store.options;
    const nowMs = clock.monotonicMs();
    const progress = this.#resume(range, nowMs);
    const versions: FoundVersion[] = [];
    const entries: ByteEntry[] = [];
    let bytes = 0;
    for (const version of progress.walk.ahead()) {
      const heldUntilMs = this.#holds.heldUntil(version.origin, nowMs);
      if (heldUntilMs !== undefined) {
        progress.holdEndMs = Math.min(progress.holdEndMs, heldUntilMs);
        continue;
      }
      const entry = this.#state.entryOf(version);
      bytes += RECORD_HEADER_BYTES + entry.key.length + entry.value.length;
      if (bytes > maxBatchBytes && entries.length > 0) break;
      versions.push(version);
      entries.push(entry);
      if (entries.length === limit) break;
    }
    if (holdMs !== undefined) this.#holds.makeRoom(versions.length, nowMs);
    const records = holdMs === undefined ? versions.map(({ key }) => deletionOf(key)) : [];
    const onQueued = (): void => {
      progress.resumeUntilMs ??= clock.monotonicMs() + MAX_RESUME_MS;
      if (this.#stops.size < MAX_RESUMED_RANGES) this.#stops.set(range.name, progress);
      if (holdMs === undefined) return;
      this.#holds.add(versions, nowMs + holdMs);
      progress.holdEndMs = Math.min(progress.holdEndMs, nowMs + holdMs);
    };
    return { records, result: { entries, holdEndMs: progress.holdEndMs }, onQueued };
  }

  #resume(range: BoundedRange, nowMs: number): Progress {
    // All walks are of one generation, so they go out of date together.
    const [oldest] = this.#stops.values();
    if (oldest?.walk.isCurrent === false) this.#stops.clear();
    const last = this.#stops.get(range.name);
    // A take that fails has passed keys which it did not take.
    this.#stops.delete(range.name);
    if (last && nowMs < Math.min(last.holdEndMs, last.resumeUntilMs ?? nowMs)) return last;
    return { walk: new RangeWalk(this.#state, range), holdEndMs: Number.POSITIVE_INFINITY };
  }
}

interface Hold {
  readonly key: Uint8Array;
  /** When the hold ends, by the monotonic clock. */
  readonly untilMs: number;
  /** The writes with which the take is answered. If they are refused, the hold never began. */
  readonly cohort: WriteCohort | undefined;
}

/**
 * The entries that `take` has handed out with `holdMs`. Holds live in memory only, because their
 * takers end with the process. A hold belongs to one version of a key, so a write ends it without
 * having to look here. Holds that have ended are swept out whenever the table has doubled.
 */
class Holds {
  readonly #store: Store;
  readonly #byOrigin = new Map<FoundVersion["origin"], Hold>();
  #sweepSize = 0;

  constructor({ store, queued }: LatestState) {
    this.#store = store;
    queued.onApplied = (write, sequence) => {
      const hold = this.#byOrigin.get(write);
      if (hold === undefined) return;
      this.#byOrigin.delete(write);
      this.#byOrigin.set(sequence, hold);
    };
  }

  /** When the hold on a version ends, or `undefined` if it is not held at `nowMs`. */
  heldUntil(origin: FoundVersion["origin"], nowMs: number): number | undefined {
    const hold = this.#byOrigin.get(origin);
    if (hold === undefined || hold.untilMs <= nowMs || hold.cohort?.isRefused) return undefined;
    return hold.untilMs;
  }

  /** @throws BitcaskError `BITCASK_OVERLOADED` when `count` more holds would be too many */
  makeRoom(count: number, nowMs: number): void {
    if (this.#byOrigin.size + count <= this.#sweepSize) return;
    const location = createLocation();
    for (const [origin, { key }] of this.#byOrigin) {
      const isReplaced =
        typeof origin === "number" &&
        !(this.#store.keydir.get(key, location) && location.sequence === origin);
      if (isReplaced || this.heldUntil(origin, nowMs) === undefined) this.#byOrigin.delete(origin);
    }
    const { maxHolds } = this.#store.options;
    const needed = this.#byOrigin.size + count;
    this.#sweepSize = Math.min(maxHolds, Math.max(MIN_SWEEP_SIZE, 2 * needed));
    if (needed <= maxHolds) return;
    const message = `take() holds at most ${maxHolds} keys at once; delete those that are done`;
    throw notApplied("BITCASK_OVERLOADED", message);
  }

  /** Holds the versions for the take that has just been queued. */
  add(versions: readonly FoundVersion[], untilMs: number): void {
    const cohort = this.#store.queue.backlog.lastCohort;
    for (const { key, origin } of versions) this.#byOrigin.set(origin, { key, untilMs, cohort });
  }
}

interface TakeAttempt {
  readonly entries: ByteEntry[];
  /** When the first hold that it passed ends, by the monotonic clock; `Infinity` without any. */
  readonly holdEndMs: number;
}

interface Waiter {
  readonly range: BoundedRange;
  readonly signal: AbortSignal | undefined;
  /** Whether it was woken since its last attempt began. */
  isWoken: boolean;
  endSleep?: () => void;
}

/**
 * Takes with `waitMs`. Those of one range form a line. Only the first in line is woken by a put or
 * by the end of a hold, and it wakes the next when it leaves, so a put does not wake every worker.
 */
class WaitingTakes {
  readonly #state: LatestState;
  /** The waiting takes, by the name of their range. No line is empty. */
  readonly #lines = new Map<string, Set<Waiter>>();
  #isStopped = false;

  constructor(state: LatestState) {
    this.#state = state;
  }

  /** Repeats `attempt` until it has entries or `waitMs` is over. */
  async run(
    range: BoundedRange,
    waitMs: number,
    signal: AbortSignal | undefined,
    attempt: () => Promise<TakeAttempt>,
  ): Promise<ByteEntry[]> {
    const { clock } = this.#state.store.options;
    const endMs = clock.monotonicMs() + waitMs;
    const waiter: Waiter = { range, signal, isWoken: false };
    const line = this.#lines.get(range.name) ?? new Set();
    this.#lines.set(range.name, line.add(waiter));
    this.#state.queued.onPut = (keyText) => this.#notePut(keyText);
    try {
      while (!this.#isStopped) {
        waiter.isWoken = false;
        const { entries, holdEndMs } = await attempt();
        const nowMs = clock.monotonicMs();
        if (entries.length > 0 || nowMs >= endMs) return entries;
        const [first] = line;
        await this.#sleep(waiter, (first === waiter ? Math.min(endMs, holdEndMs) : endMs) - nowMs);
      }
      throw notApplied("BITCASK_CLOSED", "the store was closed while take() waited");
    } finally {
      const [first, second] = line;
      line.delete(waiter);
      if (second === undefined) this.#lines.delete(range.name);
      else if (first === waiter) wake(second);
      if (this.#lines.size === 0) this.#state.queued.onPut = undefined;
    }
  }

  /** Ends all waiting with `BITCASK_CLOSED`. */
  stop(): void {
    this.#isStopped = true;
    for (const line of this.#lines.values()) line.forEach(wake);
  }

  #notePut(keyText: string): void {
    for (const [first] of this.#lines.values()) {
      if (first?.range.includes(keyText)) wake(first);
    }
  }

  async #sleep(waiter: Waiter, ms: number): Promise<void> {
    const { signal } = waiter;
    if (waiter.isWoken || signal?.aborted) return;
    const end = (): void => wake(waiter);
    const cancel = this.#state.store.options.clock.schedule(Math.max(0, ms), end, true);
    const stopListening = signal && onAbort(signal, end);
    await new Promise<void>((resolve) => {
      waiter.endSleep = resolve;
    });
    cancel();
    stopListening?.();
  }
}

function wake(waiter: Waiter): void {
  waiter.isWoken = true;
  waiter.endSleep?.();
}

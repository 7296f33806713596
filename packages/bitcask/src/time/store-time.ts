/**
 * The store's own time, by which keys expire. It began as the wall clock's, and never depends on it while
 * the store is open: then it passes as the monotonic clock does, and as long as the machine slept.
 *
 * ```
 * store time = certain time + what is claimed of the time that the store was closed
 * ```
 * While it was closed only others kept time. If the machine has not been started anew since, its uptime
 * tells exactly how long that was. Otherwise the wall clock does, and may be wrong: that is a *claim*. Reads
 * believe it at once, merges only once it has stood for {@link SETTLED_MS}; and a jump of the wall clock
 * against the direction of the claim takes it back, or completes it. So a clock that is years ahead when
 * the store is opened hides keys until it is put right, and removes none for good.
 *
 * A key that was seen as expired must stay so across a crash. So the latest expiry that has certainly
 * passed and was judged is written to the log (a control record, the *floor*) ahead of the next write, or
 * on its own after {@link FLOOR_DELAY_MS}; whatever is durable after a crash, the expiries seen before it
 * are too. Times that users give and get are the wall clock's: they are converted by how far it is off now.
 */
import type { Clock, Uptime } from "../ports.js";
import type { TimeRecord } from "./time-record.js";

/** How long a judged expiry may wait for a write to travel with. */
export const FLOOR_DELAY_MS = 1000;
/** Smaller differences between two clocks come from reading one after the other. */
const JUMP_MS = 1000;
/** How long a claim stands before anything is removed for good that only it calls expired. */
export const SETTLED_MS = 10 * 60_000;
/** No store is older: a wall clock that shows less has not been set since its machine was started. */
const EARLIEST_WALL_MS = Date.UTC(2020, 0);

/** What is known of the past when a store is opened. */
export interface KnownTime {
  /** Latest expiry that was judged as passed. */
  readonly floor: number;
  /** `undefined` for a fresh store, or one that a release without such records has written. */
  readonly record?: TimeRecord | undefined;
  /** There is nothing that could expire too early. */
  readonly isEmpty?: boolean;
}

export class StoreTime {
  readonly #clock: Clock;
  /** Certain time less the monotonic clock's. */
  #certainOffset: number;
  /** Negative: the wall clock has gone back while the store was closed. */
  #claimMs: number;
  /** Of the monotonic clock: when the claim is settled. */
  #settledAtMs: number;
  /** The wall clock's time, and the machine's uptime, less the monotonic clock's, as last looked at. */
  #wallOffset: number;
  #uptimeOffset: number;
  #nextComparisonMs = 0;
  /** Expiries on disk are the wall clock's, which has no time yet: its next jump tells the time. */
  #isWallUnset: boolean;
  /** Latest expiry judged as passed. Invariant: recordedFloor <= judgedFloor <= certain time. */
  #judgedFloor: number;
  #recordedFloor: number;
  /** Called when a floor wants to be recorded and was not wanted before. */
  onFloorWanted: (() => void) | undefined;
  /** Called when a claim was taken back: expiries counted from it since the opening are off by so much. */
  onClaimCorrected: ((byMs: number) => void) | undefined;
  /** Called when the wall clock was set: by the last record, the next opening would take that for time. */
  onWallSet: (() => void) | undefined;

  constructor(clock: Clock, known: KnownTime) {
    const { floor, record, isEmpty = false } = known;
    this.#clock = clock;
    const monotonic = clock.monotonicMs();
    const wall = Math.floor(clock.wallMs());
    const uptime = clock.uptime?.();
    const { certain, claim, heldMs } =
      record === undefined
        ? { certain: isEmpty ? wall : 0, claim: isEmpty ? 0 : wall, heldMs: 0 }
        : timeSince(record, wall, uptime);
    this.#isWallUnset = record === undefined && !isEmpty && wall < EARLIEST_WALL_MS;
    // What has been judged has passed.
    const least = Math.max(certain, floor);
    this.#claimMs = claim - (least - certain);
    this.#certainOffset = least - monotonic;
    this.#settledAtMs = monotonic + SETTLED_MS - heldMs;
    this.#wallOffset = wall - monotonic;
    this.#uptimeOffset = (uptime?.ms ?? 0) - monotonic;
    this.#judgedFloor = floor;
    this.#recordedFloor = floor;
  }

  /** The store's time in ms. It goes back only when the wall clock shows that a claim was wrong. */
  now(): number {
    return this.certainNow() + Math.max(0, this.#claimMs);
  }

  /** What the store's time is at the least, whatever the wall clock was when it was opened. */
  certainNow(): number {
    const monotonic = this.#clock.monotonicMs();
    if (monotonic >= this.#nextComparisonMs) this.#compareClocks(monotonic);
    return Math.floor(monotonic + this.#certainOffset);
  }

  /** The store's time when the wall clock will show `wallMs`, if it goes on as it does. */
  fromWall(wallMs: number): number {
    return wallMs + this.#aheadMs;
  }

  /** What the wall clock shows at a time of the store's. */
  toWall(storeMs: number): number {
    return storeMs - this.#aheadMs;
  }

  /** An expiry as users see it. */
  shown(expiresAt: number): number | undefined {
    return expiresAt === 0 ? undefined : this.toWall(expiresAt);
  }

  /** Whether a key with this expiry counts as absent; remembers a certain yes for ever. 0 is never. */
  hasExpired(expiresAt: number): boolean {
    if (expiresAt === 0) return false;
    const certain = this.certainNow();
    if (expiresAt > certain) return expiresAt <= certain + this.#claimMs;
    this.judge(expiresAt);
    return true;
  }

  /** Notes that somebody was told of an expiry that has certainly passed. */
  judge(expiresAt: number): void {
    if (expiresAt <= this.#judgedFloor) return;
    const wasWanted = this.wantsFloor;
    this.#judgedFloor = expiresAt;
    if (!wasWanted) this.onFloorWanted?.();
  }

  /** The time below which expiry decisions may not fall after a crash. */
  get floor(): number {
    return this.#judgedFloor;
  }

  get wantsFloor(): boolean {
    return this.#judgedFloor > this.#recordedFloor;
  }

  /** The floor has been handed to the log. */
  markRecorded(floor: number): void {
    if (floor > this.#recordedFloor) this.#recordedFloor = floor;
  }

  /** The log refused the floor that was handed to it: it is wanted again. */
  markRefused(): void {
    this.#recordedFloor = 0;
  }

  /** What the next opening has to know. */
  record(): TimeRecord {
    const storeMs = this.certainNow();
    const monotonic = this.#clock.monotonicMs();
    const uptime = this.#clock.uptime?.();
    return {
      storeMs,
      claimMs: this.#claimMs,
      heldMs: Math.max(0, Math.floor(SETTLED_MS - (this.#settledAtMs - monotonic))),
      // Not read anew: expiries would be off by a millisecond more after each opening.
      wallMs: this.toWall(storeMs + Math.max(0, this.#claimMs)),
      start: uptime?.start ?? "",
      uptimeMs: Math.floor(uptime?.ms ?? 0),
    };
  }

  /** By how much the store's time is ahead of the wall clock's. */
  get #aheadMs(): number {
    this.#compareClocks(this.#clock.monotonicMs());
    const ahead = this.#certainOffset + Math.max(0, this.#claimMs) - this.#wallOffset;
    return Math.round(ahead);
  }

  /** Compares the clocks: has the machine slept, was the wall clock set, has a claim stood long enough? */
  #compareClocks(monotonic: number): void {
    if (this.#claimMs !== 0 && monotonic >= this.#settledAtMs) {
      this.#certainOffset += Math.max(0, this.#claimMs);
      this.#claimMs = 0;
    }
    // A claim is to be taken back at once: somebody may be told that a key is gone which is not.
    this.#nextComparisonMs = this.#claimMs === 0 ? monotonic + JUMP_MS : 0;
    const jump = Math.round(this.#clock.wallMs() - monotonic - this.#wallOffset);
    if (Math.abs(jump) < JUMP_MS) return;
    this.#wallOffset += jump;
    const slept = this.#sleptSince(monotonic);
    this.#certainOffset += slept;
    if (Math.abs(jump - slept) < JUMP_MS) return;
    this.#correct(jump - slept, monotonic);
    this.onWallSet?.();
  }

  /** The monotonic clock of some systems stands still meanwhile; their uptime does not. */
  #sleptSince(monotonic: number): number {
    const uptime = this.#clock.uptime?.();
    if (uptime === undefined) return 0;
    const slept = uptime.ms - monotonic - this.#uptimeOffset;
    if (slept < JUMP_MS) return 0;
    this.#uptimeOffset += slept;
    return Math.round(slept);
  }

  #correct(jump: number, monotonic: number): void {
    const before = Math.max(0, this.#claimMs);
    const claim = this.#isWallUnset && before > 0 ? before + jump : corrected(this.#claimMs, jump);
    this.#isWallUnset = false;
    if (claim === this.#claimMs) return;
    this.#claimMs = claim;
    this.#settledAtMs = monotonic + SETTLED_MS;
    const change = Math.max(0, claim) - before;
    if (change !== 0) this.onClaimCorrected?.(change);
  }
}

/** The time at an opening: what is certain, what is claimed beyond it, and for how long that has stood. */
function timeSince(
  { storeMs, claimMs, heldMs, wallMs, start, uptimeMs }: TimeRecord,
  wall: number,
  uptime: Uptime | undefined,
): { readonly certain: number; readonly claim: number; readonly heldMs: number } {
  const wallPassed = wall - wallMs;
  if (uptime?.start === start && uptime.ms >= uptimeMs) {
    const passed = passedBy(uptime.ms - uptimeMs, wallPassed);
    const claim = corrected(claimMs, wallPassed - passed);
    return { certain: storeMs + passed, claim, heldMs: claim === claimMs ? heldMs + passed : 0 };
  }
  // A claim stands on while the store is closed: programs that run briefly would never settle one.
  const stoodMs = claimMs > 0 && wallPassed >= 0 ? heldMs + wallPassed : 0;
  return stoodMs < SETTLED_MS
    ? { certain: storeMs, claim: claimMs + wallPassed, heldMs: stoodMs }
    : { certain: storeMs + claimMs, claim: wallPassed, heldMs: 0 };
}

/** The wall clock is finer, and what it says of expiries is to stay as it was. */
function passedBy(uptimeMs: number, wallMs: number): number {
  return Math.abs(uptimeMs - wallMs) < JUMP_MS ? wallMs : Math.floor(uptimeMs);
}

/** A jump of the wall clock against the direction of a claim says that the clock was wrong then. */
function corrected(claimMs: number, jump: number): number {
  const isAgainst = Math.abs(jump) >= JUMP_MS && claimMs * jump < 0;
  return isAgainst ? claimMs + jump : claimMs;
}

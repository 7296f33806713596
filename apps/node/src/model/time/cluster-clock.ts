/**
 * The cluster's time on this node, on which times to live rest. It advances only by durations, so a
 * wall clock that jumps moves no deadline:
 *
 *     cluster's time = base + steady time
 *     steady time = monotonic clock + what the machine has slept
 *
 * The base comes from the wall clock at the first start, and is kept in `clock.json`. A restart
 * reads the gap from the machine's uptime. After a reboot only the wall clock is left, so the node
 * asks the others before it trusts its time. Nodes follow the median, so drift does not add up.
 *
 * A *reading* is the saved state in `clock.json`, and a *sample* is a time that a peer has reported.
 * The time is a *guess* while too few peers have answered to confirm it.
 */

import { uptime } from "node:os";
import { bootId, type Clock } from "@titan/platform";
import { z } from "zod";
import { ExpiryClock, MAX_DRIFT_STEP_MS } from "./expiry-clock.js";

export interface ClusterTime {
  /** Milliseconds since the Unix epoch, as the cluster counts them. */
  nowMs(): number;
  /** Milliseconds from an arbitrary origin, including sleep. It never goes back. */
  steadyMs(): number;
  /** The total drift that `steadyMs` has fallen behind the other nodes' clocks. @default 0 */
  readonly driftMs?: number;
  /** Whether `nowMs` may be used: other nodes have confirmed it, or do not answer. */
  readonly isAgreed: boolean;
  /**
   * Whether the time is unconfirmed because too few nodes have answered. The others may still
   * correct it.
   */
  readonly isGuess: boolean;
  /** Resolves once `isAgreed` is true, some seconds after the start at the latest. */
  readonly agreed: Promise<void>;
  /** The clock for expiry checks. Without it, nothing expires while the time is a guess. */
  readonly expiry?: ExpiryClock;
}

interface ToldTime {
  readonly nowMs: number;
  /** A time that has certainly been reached, even if `nowMs` is a guess. */
  readonly reachedMs?: number | undefined;
  readonly isAgreed: boolean;
}

interface ClusterClockDeps {
  /** Slower answers are ignored. @default 1_000 */
  readonly maxRoundTripMs?: number;
  readonly clock: Clock;
  /** Without it, `clock` is trusted to count sleep, and the wall clock to time a restart. */
  readonly machine: MachineTime | undefined;
  /** The last saved reading; undefined at the first start. */
  readonly kept: ClockReading | undefined;
  /** Saves a reading. It must report its own failures. */
  readonly keep: (reading: ClockReading) => Promise<void> | void;
  /** Whether the wall clock needs no confirmation after a reboot. @default false */
  readonly trustsWallClock?: boolean;
}

interface Sample {
  readonly baseMs: number;
  /** The uncertainty of the sample, which is due to the round-trip time. */
  readonly errorMs: number;
  /** The lowest base that is possible. */
  readonly leastBaseMs: number;
  readonly isAgreed: boolean;
  readonly atMs: number;
}

const MAX_ROUND_TRIP_MS = 1_000;
/** Samples older than this are ignored. */
const SAMPLE_LIFE_MS = 120_000;
/**
 * Uptime has a resolution of 10 ms, so only a gap of at least this length counts as a system sleep.
 */
const LEAST_SLEEP_MS = 500;
const LEAP_MS = 50;
/** The saved reading is replaced once it is off by more than this. */
const KEPT_EXACT_MS = 500;
/** This long after starting, a node stops waiting and uses the answers that it has. */
const MAX_WAIT_MS = 5_000;

export class ClusterClock implements ClusterTime {
  readonly agreed: Promise<void>;
  readonly expiry: ExpiryClock;
  driftMs = 0;
  readonly #deps: ClusterClockDeps;
  readonly #startedMs: number;
  readonly #notifyAgreed: () => void;
  readonly #samples = new Map<number, Sample>();
  #baseMs: number;
  #isAgreed: boolean;
  #isGuess: boolean;
  #sleptMs = 0;
  #wallLeadMs = 0;
  /** How far the uptime was ahead of the monotonic clock when the node started. */
  readonly #uptimeLeadMs: number;
  #kept: ClockReading | undefined;
  readonly #isWallClockTrusted: boolean;

  constructor(deps: ClusterClockDeps) {
    this.#deps = deps;
    const { clock, machine, kept } = deps;
    this.#uptimeLeadMs = machine === undefined ? 0 : machine.uptimeMs() - clock.monotonicMs();
    this.#kept = kept;
    const isSameBoot = kept !== undefined && kept.bootId !== "" && kept.bootId === machine?.bootId;
    const awayMs = isSameBoot
      ? Math.max(machine.awakeMs() - kept.awakeMs, machine.uptimeMs() - kept.uptimeMs)
      : clock.wallMs() - (kept?.wallMs ?? 0);
    this.#isAgreed = isSameBoot;
    this.#isGuess = !isSameBoot;
    ({ promise: this.agreed, resolve: this.#notifyAgreed } = Promise.withResolvers<void>());
    if (isSameBoot) this.#notifyAgreed();
    this.#startedMs = clock.monotonicMs();
    const savedMs = Math.max(kept?.clusterMs ?? 0, kept?.reachedMs ?? 0);
    const startMs = (kept?.clusterMs ?? 0) + Math.max(0, awayMs);
    this.#baseMs = (isSameBoot ? startMs : Math.max(startMs, savedMs)) - clock.monotonicMs();
    this.#isWallClockTrusted = deps.trustsWallClock === true && awayMs >= 0;
    const save = (reachedMs: number) => this.#save(reachedMs);
    this.expiry = new ExpiryClock({ time: this, clock, savedMs, save });
  }

  get isAgreed(): boolean {
    return this.#isAgreed;
  }

  get isGuess(): boolean {
    return this.#isGuess;
  }

  nowMs(): number {
    return Math.floor(this.#baseMs + this.steadyMs());
  }

  steadyMs(): number {
    const { clock } = this.#deps;
    const monotonicMs = clock.monotonicMs();
    // A write right after the machine wakes must see the time slept. Reading the uptime costs
    // system calls, so it is read only when the wall clock has jumped.
    const wallLeadMs = clock.wallMs() - monotonicMs;
    if (Math.abs(wallLeadMs - this.#wallLeadMs) > LEAP_MS) this.noticeSleep();
    this.#wallLeadMs = wallLeadMs;
    return monotonicMs + this.#sleptMs;
  }

  /** How far the cluster's time is ahead of this node's wall clock. */
  get correctionMs(): number {
    return this.nowMs() - this.#deps.clock.wallMs();
  }

  /** Records a peer's time sample. @param askedMs the steady time of the request */
  observe(peer: number, reported: ToldTime, askedMs: number): void {
    this.noticeSleep();
    const atMs = this.steadyMs();
    const roundTripMs = atMs - askedMs;
    const { maxRoundTripMs = MAX_ROUND_TRIP_MS } = this.#deps;
    if (roundTripMs > maxRoundTripMs || !Number.isFinite(reported.nowMs)) return;
    const errorMs = roundTripMs / 2 + 1;
    const baseMs = reported.nowMs - (askedMs + roundTripMs / 2);
    const leastBaseMs = (reported.reachedMs ?? -Infinity) - atMs;
    this.#samples.set(peer, { baseMs, errorMs, leastBaseMs, isAgreed: reported.isAgreed, atMs });
  }

  /** Follows the median of this node's time and the samples of all `peers`. */
  agree(peers: ReadonlySet<number>): void {
    this.noticeSleep();
    for (const peer of this.#samples.keys()) if (!peers.has(peer)) this.#samples.delete(peer);
    const wasGuess = this.#isGuess;
    const votes = this.#votes(peers.size + 1);
    if (votes.length > 0) {
      const baseMs = middleOf(votes);
      const stepMs = baseMs - this.#baseMs;
      if (!wasGuess && Math.abs(stepMs) <= MAX_DRIFT_STEP_MS) this.driftMs += stepMs;
      this.#baseMs = baseMs;
      this.#isAgreed = true;
      this.#notifyAgreed();
    }
    this.#keep();
  }

  /** Returns the candidate values for the base, or none while too few nodes have answered. */
  #votes(nodes: number): readonly number[] {
    const nowMs = this.steadyMs();
    const fresh = [...this.#samples.values()].filter(({ atMs }) => nowMs - atMs < SAMPLE_LIFE_MS);
    const agreed = fresh.filter((sample) => sample.isAgreed).map((sample) => this.#baseOf(sample));
    if (!this.#isGuess) return [this.#baseMs, ...agreed];
    const ownLeastMs = this.expiry.nowMs() - nowMs;
    const isEnough = 2 * (fresh.length + 1) > nodes || this.#isWallClockTrusted;
    this.#isGuess = agreed.length === 0 && !isEnough;
    // An agreed time, which has advanced only by measured durations, outweighs any number of
    // guesses.
    if (agreed.length > 0) return agreed;
    const isPatient = this.#deps.clock.monotonicMs() - this.#startedMs < MAX_WAIT_MS;
    if (isPatient && !isEnough) return [];
    // Wall clocks that were set back must not undo an expiry that some node has reported.
    const leastMs = Math.max(ownLeastMs, ...fresh.map(({ leastBaseMs }) => leastBaseMs));
    const guesses = [this.#baseMs, ...fresh.map((sample) => this.#baseOf(sample))];
    return guesses.map((baseMs) => Math.max(baseMs, leastMs));
  }

  /**
   * Returns a sample's base, or this node's own base if they differ by no more than the sample's
   * uncertainty.
   */
  #baseOf({ baseMs, errorMs }: Sample): number {
    return Math.abs(baseMs - this.#baseMs) <= errorMs ? this.#baseMs : baseMs;
  }

  /**
   * Adds any time that the machine has slept to the steady time. It must run before a peer's answer
   * is compared with the steady time.
   */
  noticeSleep(): void {
    const { clock, machine } = this.#deps;
    if (machine === undefined) return;
    const sleptMs = machine.uptimeMs() - clock.monotonicMs() - this.#uptimeLeadMs;
    if (sleptMs > this.#sleptMs + LEAST_SLEEP_MS) this.#sleptMs = sleptMs;
  }

  /**
   * Saves a new reading only if the saved one has become inaccurate. That does not happen while the
   * clocks run at the same rate.
   */
  #keep(): void {
    const { machine } = this.#deps;
    if (this.#isGuess) return;
    const reading = this.#reading();
    const kept = this.#kept;
    if (kept !== undefined && kept.bootId === reading.bootId) {
      const passedMs = reading.clusterMs - kept.clusterMs;
      const isExact = (now: number, then: number): boolean =>
        Math.abs(now - then - passedMs) < KEPT_EXACT_MS;
      const isOfMachine = machine === undefined || isExact(reading.uptimeMs, kept.uptimeMs);
      if (isOfMachine && isExact(reading.wallMs, kept.wallMs)) return;
    }
    // If the saved time is far ahead, it was wrong and has since been corrected, so discard it.
    const savedMs = kept?.reachedMs ?? 0;
    void this.#save(savedMs - reading.clusterMs > MAX_DRIFT_STEP_MS ? 0 : savedMs);
  }

  /** A guess is never saved as a reading. */
  #save(reachedMs: number): Promise<void> | void {
    const reading = this.#isGuess ? this.#kept : this.#reading();
    if (reading === undefined) return undefined;
    this.#kept = { ...reading, reachedMs };
    return this.#deps.keep(this.#kept);
  }

  #reading(): ClockReading {
    const { clock, machine } = this.#deps;
    return {
      clusterMs: this.nowMs(),
      wallMs: clock.wallMs(),
      bootId: machine?.bootId ?? "",
      awakeMs: machine?.awakeMs() ?? 0,
      uptimeMs: machine?.uptimeMs() ?? 0,
    };
  }
}

/**
 * Returns the lower median. An early time is safer: a key that is kept too long can still expire,
 * but an expired key cannot come back.
 */
function middleOf(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
}

export const clockReadingSchema = z.object({
  clusterMs: z.number(),
  wallMs: z.number(),
  bootId: z.string(),
  awakeMs: z.number(),
  uptimeMs: z.number(),
  /** Values that expire by then may have been reported as expired. */
  reachedMs: z.number().optional(),
});

export type ClockReading = Readonly<z.output<typeof clockReadingSchema>>;

/**
 * A machine's clocks that are unaffected by changes to the wall clock. Linux's monotonic clock
 * stops while the machine sleeps, but its uptime does not.
 */
export interface MachineTime {
  /** It changes with each boot, and is "" where the system has none. */
  readonly bootId: string;
  /** Milliseconds since the boot, perhaps without sleep. */
  awakeMs(): number;
  /** Milliseconds since the machine started. A container may count from its own start. */
  uptimeMs(): number;
}

const NANOSECONDS = 1_000_000n;

export function systemMachineTime(): MachineTime {
  return {
    bootId: bootId(),
    awakeMs: () => Number(process.hrtime.bigint() / NANOSECONDS),
    uptimeMs: () => uptime() * 1_000,
  };
}

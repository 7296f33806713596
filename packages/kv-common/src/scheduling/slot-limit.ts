/**
 * The adaptive limit on how many calls of a line may use the store at once. The limit follows the
 * time that the store takes to answer requests. It ignores the time that calls spend in their
 * callbacks.
 *
 * `admission.ts` defines lines and slots.
 */
import type { Ticket } from "./ticket.js";

/**
 * The initial, lowest and highest number of slots. The lines that are in use divide `first` and
 * `least` among them.
 */
export type Slots = Readonly<Record<"first" | "least" | "most", number>>;

/** The slots for transactions. Each backend adds its own `most`. */
export const TRANSACTION_SLOTS = { first: 64, least: 16 } as const;

/** The fewest slots of a line, however many other lines are in use. */
const LEAST_PER_LINE = 2;
/**
 * The lower and upper bound of the threshold below which a request counts as quick, as fractions of
 * the deadline.
 */
const QUICK_SHARE = { least: 0.05, most: 0.25 };
/**
 * A call raises the limit only if all its requests together took at most this share of the
 * deadline. That leaves a margin, since twice as many calls may take twice as long.
 */
const ALL_REQUESTS_SHARE = 0.25;
/** How long the slowest answer is remembered as a sign that the store is busy or far away. */
const RECENT_MS = 1_000;

export class SlotLimit {
  readonly #slots: Slots;
  readonly #timeoutMs: number;
  /** The slots that the line has gained, or lost if the number is negative. */
  #gained = 0;
  #fastestMs = Number.POSITIVE_INFINITY;
  #slowestMs = 0;
  #slowestUntilMs = 0;

  constructor(slots: Slots, timeoutMs: number) {
    this.#slots = slots;
    this.#timeoutMs = timeoutMs;
  }

  /** The limit while `lines` lines are in use. */
  among(lines: number): number {
    const { first, least, most } = this.#slots;
    const wanted = Math.ceil(first / lines) + this.#gained;
    return Math.min(most, Math.max(wanted, Math.ceil(least / lines), LEAST_PER_LINE));
  }

  /** The duration of the slowest request that the store has answered lately. */
  slowestAnswerMs(nowMs: number): number {
    return nowMs < this.#slowestUntilMs ? this.#slowestMs : 0;
  }

  noteAnswer(ticket: Ticket, tookMs: number, nowMs: number): void {
    ticket.slowestRequestMs = Math.max(ticket.slowestRequestMs, tookMs);
    ticket.allRequestsMs += tookMs;
    if (tookMs < this.slowestAnswerMs(nowMs)) return;
    this.#slowestMs = tookMs;
    this.#slowestUntilMs = nowMs + RECENT_MS;
  }

  /**
   * Raises the limit by a finished call's weight if its requests were quick, and lowers it if they
   * were slow or the call failed.
   */
  adapt(ticket: Ticket, hasFailed: boolean, lines: number): void {
    const { first, least, most } = this.#slots;
    if (least === most) return;
    if (hasFailed || !this.#isQuick(ticket.slowestRequestMs)) this.#gained -= ticket.weight;
    else if (ticket.allRequestsMs <= ALL_REQUESTS_SHARE * this.#timeoutMs)
      this.#gained += ticket.weight;
    this.#gained = this.among(lines) - Math.ceil(first / lines);
  }

  /** Forgets the limit, because the next burst may have much slower calls. */
  reset(): void {
    this.#gained = 0;
    this.#fastestMs = Number.POSITIVE_INFINITY;
  }

  /**
   * Whether a request took at most twice the best time so far, within the bounds of `QUICK_SHARE`.
   * The measure is relative, because on a slow network fewer calls would not be any faster.
   */
  #isQuick(tookMs: number): boolean {
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    const wantedMs = Math.max(2 * this.#fastestMs, QUICK_SHARE.least * this.#timeoutMs);
    return tookMs <= Math.min(wantedMs, QUICK_SHARE.most * this.#timeoutMs);
  }
}

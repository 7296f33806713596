/**
 * A *ticket* tracks one call in its line, the queue in which calls wait for a limited number of
 * slots.
 *
 * `admission.ts` explains lines and slots, and makes all changes of state.
 */

/** What a line needs to know about a call. */
export interface Applicant {
  /**
   * What the call is waiting for, now that it has started.
   * - `"request"`: an answer of the store. The call keeps its slot until that answer is overdue.
   * - `"callback"`: the program. The call gives up its slot.
   * - `"keys"`: other calls that use the same keys. The call gives up its slot.
   * - `"line"`: something that all calls of its line need, such as a quota. The call keeps its slot,
   *   since starting more calls would not help.
   */
  readonly waitsFor: "request" | "callback" | "keys" | "line";
  /** The deadline that its caller gave, if any. */
  readonly ownTimeoutMs?: number | undefined;
  /** Whether a call that is in progress may be waiting for this call. */
  readonly isUrgent?: boolean;
  /** The number of slots that it takes. @default 1 */
  readonly weight?: number;
  /**
   * Called when the call gets a slot. This method must not call back into the line synchronously.
   */
  onSlot(): void;
  /** Called if the line has stalled while the call is waiting to start. */
  onStall(): void;
}

export type TicketState =
  /** The call has just been made. */
  | "new"
  /** It waits for earlier writes of its records, and delays no other call of the line. */
  | "blocked"
  /** The earlier writes of its records have ended. It waits for a slot ahead of queued calls. */
  | "unblocked"
  /** It waits for its first slot. */
  | "queued"
  /**
   * It belongs to a burst that has reached its limit of parked calls. Calls outside the burst
   * overtake it.
   */
  | "held"
  /**
   * A call in progress may be waiting for it, so it starts next, even if that exceeds
   * `maxInProgress` by one.
   */
  | "urgent"
  /** It has a slot. No other state has one. */
  | "running"
  /** It has started, and has given up its slot while it waits for something else. */
  | "parked"
  /** It was parked, and waits for a slot for its next request, ahead of all other calls. */
  | "returning"
  /** It has succeeded or failed. This can follow any other state. */
  | "ended";

const NEXT_STATES: Readonly<Record<TicketState, readonly TicketState[]>> = {
  new: ["running", "queued", "blocked"],
  blocked: ["unblocked", "ended"],
  unblocked: ["running", "urgent", "held", "ended"],
  queued: ["running", "urgent", "held", "ended"],
  held: ["running", "urgent", "queued", "ended"],
  urgent: ["running", "ended"],
  running: ["ended", "parked"],
  parked: ["running", "returning", "ended"],
  returning: ["running", "ended"],
  ended: [],
};

export class Ticket {
  #state: TicketState = "new";
  /**
   * The call's position in the start order of all lines of its group, from 1. It is 0 until the
   * call starts.
   */
  startNumber = 0;
  /** Whether it arrived in a burst. See `burst-limit.ts`. */
  isInBurst = false;
  /** The call that arrived next, if that one belongs to a burst. */
  follower: Ticket | undefined;
  /**
   * Whether it may overtake the held calls, because the call that arrived just before it was quick.
   */
  followsQuickCall = false;
  /** Whether it has ever been parked for its callback or for an overdue request. */
  wasSlow = false;
  /** Whether it has ever been parked for contended keys. */
  wasContended = false;
  /** When its current request began, or undefined between requests. */
  requestMs: number | undefined;
  /** The duration of its slowest request, and of all its requests together. */
  slowestRequestMs = 0;
  allRequestsMs = 0;

  /**
   * @param number its position among the calls that have entered its line, from 1
   * @param sinceMs when it began to wait for its first slot, and later when it started
   */
  constructor(
    readonly applicant: Applicant,
    readonly number: number,
    public sinceMs: number,
  ) {}

  get state(): TicketState {
    return this.#state;
  }

  get weight(): number {
    return this.applicant.weight ?? 1;
  }

  moveTo(state: TicketState): void {
    if (!NEXT_STATES[this.#state].includes(state))
      throw new Error(`internal error: a call cannot go from "${this.#state}" to "${state}"`);
    this.#state = state;
  }
}

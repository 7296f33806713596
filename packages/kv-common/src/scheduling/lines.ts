/**
 * A set of named *lines* for one kind of call. A line is a queue with a bounded number of slots
 * (see `admission.ts`). For example, the writes of each collection have their own line, so that a
 * burst in one collection does not delay the others.
 */
import { Admission, type AdmissionOptions, type LineGroup } from "./admission.js";
import { OutsideQueue } from "./outside-queue.js";

/** Each line has slots of its own, so their number is bounded. Further names share the unnamed line. */
const MAX_LINES = 128;
/** With fewer unfinished calls than this, the program is not in a loop that makes a burst. */
const FEW_CALLS = 16;

export class Lines implements LineGroup {
  readonly #options: AdmissionOptions;
  readonly #unnamed: Admission;
  readonly #named = new Map<string, Admission>();
  /** When the latest call of a burst arrived. It is cleared when the program yields. */
  #arrivedMs: number | undefined;
  readonly outsideQueue: OutsideQueue;
  calls = 0;
  linesInUse = 0;
  load = 0;
  busyMs = 0;

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.outsideQueue = new OutsideQueue(options.timeoutMs);
    this.#unnamed = new Admission(options, this);
  }

  /** Finds or creates a line. The caller must enter it at once, since empty lines are dropped. */
  of(name: string): Admission {
    if (name === "") return this.#unnamed;
    return this.#named.get(name) ?? this.#create(name);
  }

  /**
   * Adds up `busyMs`: the time between calls that the program makes in one synchronous loop. No
   * call can proceed during such a loop, so default deadlines do not count that time.
   */
  noteArrival(nowMs: number): void {
    if (this.calls <= FEW_CALLS) return;
    if (this.#arrivedMs === undefined) void Promise.resolve().then(this.#onYield);
    else this.busyMs += nowMs - this.#arrivedMs;
    this.#arrivedMs = nowMs;
  }

  #create(name: string): Admission {
    if (this.linesInUse >= MAX_LINES) return this.#unnamed;
    if (this.#named.size >= MAX_LINES) {
      for (const [other, { size }] of this.#named) if (size === 0) this.#named.delete(other);
    }
    const line = new Admission(this.#options, this);
    this.#named.set(name, line);
    return line;
  }

  readonly #onYield = (): void => {
    this.#arrivedMs = undefined;
  };
}

import type { Clock } from "../ports.js";

export interface Turn {
  readonly begun: Promise<void>;
  /** Ends the turn, or gives up waiting for it. Idempotent. */
  end(): void;
}

/**
 * Lets the updates of a contended key run one after the other, so that n of them need about 2n
 * attempts instead of n²/2. Correctness does not depend on it, so a turn that lasts too long ends.
 */
export class KeyTurns {
  readonly #clock: Clock;
  /** For each contended key, the functions that begin its turns. The first one has been called. */
  readonly #lines = new Map<string, Set<() => void>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isContended(keyText: string): boolean {
    return this.#lines.has(keyText);
  }

  /** Joins the key's line. The turn ends by itself `maxMs` after it has begun. */
  join(keyText: string, maxMs: number): Turn {
    const line = this.#lines.get(keyText) ?? new Set();
    this.#lines.set(keyText, line);
    let cancelTimer: (() => void) | undefined;
    let begin!: () => void;
    const end = (): void => {
      if (!line.delete(begin) || cancelTimer === undefined) return;
      cancelTimer();
      const [next] = line;
      if (next === undefined) this.#lines.delete(keyText);
      else next();
    };
    const begun = new Promise<void>((resolve) => {
      begin = () => {
        cancelTimer = this.#clock.schedule(maxMs, end);
        resolve();
      };
    });
    line.add(begin);
    if (line.size === 1) begin();
    return { begun, end };
  }
}

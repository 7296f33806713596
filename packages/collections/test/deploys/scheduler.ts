/** Interleaves programs at their calls to the store, in an order that only the seed decides. */
import { setImmediate as untilIdle } from "node:timers/promises";
import { SeededRandom } from "@titan/platform/testing";

const MAX_STEPS = 100_000;

export class TestRandom extends SeededRandom {
  oneIn(count: number): boolean {
    return this.nextInt(count) === 0;
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.nextInt(choices.length)] as T;
  }

  shuffled<T>(items: readonly T[]): T[] {
    const left = [...items];
    return items.flatMap(() => left.splice(this.nextInt(left.length), 1));
  }
}

export class Scheduler {
  readonly #random: TestRandom;
  readonly #paused: (() => void)[] = [];

  constructor(random: TestRandom) {
    this.#random = random;
  }

  /** Lets other programs take any number of steps. */
  pause(): Promise<void> {
    return new Promise((resume) => this.#paused.push(resume));
  }

  /** Resumes one paused program after another, until none is left. */
  async run(history: Promise<void>): Promise<void> {
    const outcome = Promise.allSettled([history]);
    // The last program usually continues, so that a whole call can run between two steps of another
    // program.
    const stepsPerTurn = this.#random.pick([1, 2, 4, 12]);
    for (let step = 0; step < MAX_STEPS; step++) {
      await untilIdle();
      const { length } = this.#paused;
      if (length === 0) return outcome.then(() => history);
      const at = this.#random.oneIn(stepsPerTurn) ? this.#random.nextInt(length) : length - 1;
      this.#paused.splice(at, 1)[0]?.();
    }
    throw new Error(`the history has not ended after ${MAX_STEPS} steps`);
  }
}

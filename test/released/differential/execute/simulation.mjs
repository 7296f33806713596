/**
 * Simulated time. It stands still while the process has work, and then jumps to the next timer, so
 * it depends neither on the machine's speed nor on how many turns of the event loop a build takes.
 */
import { DAY_MS } from "./helpers.mjs";

const STEP_TIMEOUT_MS = 300_000;
/** Each step starts at a multiple of this, so that a slightly longer pause shifts no later step. */
export const TICK_MS = 100;
/** Ends a loop that yields until some time has passed. */
const BUSY_TURNS_PER_MS = 20_000;
/** Programs are compared by the first of these times at which they would have exited. */
const EXIT_TIMES_MS = [2_500, 60_000];

/** Titan yields to the event loop through these. */
const isYield = (resource) => resource === "Immediate" || resource === "MessagePort";

export class Simulation {
  /** The timers that would keep a process alive. */
  #holding = new Set();
  #clock;
  #skippedMs = 0;
  #onIdle;

  /** @param {{ ManualClock: Function }} testing the build's `@titan/bitcask/testing` */
  constructor(testing) {
    this.#clock = new testing.ManualClock();
    const clock = this.#clock;
    const time = { monotonicMs: () => clock.monotonicMs(), wallMs: () => clock.wallMs() };
    const idle = (delayMs, callback) => clock.schedule(delayMs, callback);
    const holding = (delayMs, callback) => this.#hold(delayMs, callback);
    this.storeClock = {
      ...time,
      uptime: () => clock.uptime(),
      schedule: (delayMs, callback, keepsAlive) => (keepsAlive ? holding : idle)(delayMs, callback),
    };
    this.clientClock = { ...time, schedule: holding, scheduleIdle: idle };
    this.serverClock = { ...time, schedule: idle };
  }

  #hold(delayMs, callback) {
    const cancel = this.#clock.schedule(delayMs, () => {
      this.#holding.delete(cancel);
      callback();
    });
    this.#holding.add(cancel);
    return () => {
      this.#holding.delete(cancel);
      cancel();
    };
  }

  #sleep(ms) {
    return new Promise((resolve) => this.#clock.schedule(ms, resolve));
  }

  /** Moves the clock until `work` has ended. @returns its result, or nothing if it hangs */
  #drive(work) {
    const clock = this.#clock;
    const elapsedMs = () => clock.monotonicMs() - this.#skippedMs;
    const endMs = elapsedMs() + STEP_TIMEOUT_MS;
    return new Promise((resolve, reject) => {
      let busyTurns = 0;
      const turn = () => {
        if (elapsedMs() >= endMs) return resolve(undefined);
        if (process.getActiveResourcesInfo().some(isYield)) {
          if (++busyTurns % BUSY_TURNS_PER_MS === 0) clock.advance(1);
        } else if (!this.#onIdle?.()) {
          busyTurns = 0;
          clock.advance(clock.nextInMs ?? STEP_TIMEOUT_MS);
        }
        next = setImmediate(turn);
      };
      let next = setImmediate(turn);
      work()
        .finally(() => clearImmediate(next))
        .then(resolve, reject);
    });
  }

  /** Whether and when a process would exit, if its program ended now. */
  #exits() {
    const startMs = this.#clock.monotonicMs();
    return new Promise((resolve) => {
      const cancel = this.#clock.schedule(EXIT_TIMES_MS.at(-1), () => end("stays"));
      const end = (verdict) => {
        cancel();
        this.#onIdle = undefined;
        resolve(verdict);
      };
      this.#onIdle = () => {
        if (this.#holding.size > 0) return false;
        const waitedMs = this.#clock.monotonicMs() - startMs;
        end(`exits within ${EXIT_TIMES_MS.find((ms) => waitedMs <= ms)} ms`);
        return true;
      };
    });
  }

  /** The parts of a backend that concern time. */
  backendParts() {
    const clock = this.#clock;
    return {
      isSimulated: true,
      nowMs: () => clock.wallMs(),
      sleep: (ms) => this.#sleep(ms),
      passDays: (days) => {
        this.#skippedMs += days * DAY_MS;
        clock.stall(days * DAY_MS);
        return this.#sleep(2_000);
      },
      drive: (work) => this.#drive(work),
      exits: () => this.#exits(),
      awaitEvents: () => this.#sleep(TICK_MS - (clock.monotonicMs() % TICK_MS)),
    };
  }
}

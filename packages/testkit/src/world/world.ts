/**
 * Runs a deterministic simulation (the *world*) in virtual time. It runs one event, lets all
 * resulting promise callbacks finish, and only then takes the next event. So a run depends only on
 * its seed.
 *
 * An event belongs to one process, and so does all the code that it triggers. Processes must
 * therefore never share a promise: they communicate through the network, or by `Process.post`.
 *
 * The *script* is the test's own code, which runs outside all simulated processes.
 */
import { inspect } from "node:util";
import { EventQueue } from "@titan/platform/testing";
import type { Process } from "./machine.js";
import { Network } from "./network.js";
import { TestRandom } from "./test-random.js";

export interface Violation {
  /** The name of the rule that was broken. */
  readonly checker: string;
  readonly message: string;
  readonly atMs: number;
}

/** A line of the history. `details` are formatted only if somebody reads it. */
export interface Note {
  readonly atMs: number;
  readonly who: string;
  readonly text: string;
  readonly details: unknown;
}

/**
 * Each event runs in an immediate, because Node runs pending promise callbacks between immediates.
 * Scheduling this many at once saves a system call per event.
 */
const EVENTS_PER_YIELD = 512;
const FNV_PRIME = 0x0100_0193;

let running: World | undefined;

export function currentWorld(): World | undefined {
  return running;
}

/** The process whose code is running. */
export function currentProcess(): Process {
  if (running?.process === undefined) throw new Error("this code runs in no simulated process");
  return running.process;
}

export class World {
  readonly random: TestRandom;
  readonly network: Network = new Network(this);
  readonly history: Note[] = [];
  /** The true time since the run began, which no machine can read. */
  nowMs = 0;
  events = 0;
  /** More events in a simulated second count as a busy loop. */
  maxEventsPerSecond = 200_000;
  /** Called in the sender's process with all bytes that it sends. */
  onBytes: ((bytes: Uint8Array) => void) | undefined;
  /** The owner of the current event; undefined for the script and the network. */
  process: Process | undefined;
  /** The first violation, which ends the run. */
  violation: Violation | undefined;
  readonly #queue = new EventQueue();
  #trace = 0;
  #isOver = false;
  #checkedMs = 0;

  constructor(seed: number) {
    this.random = new TestRandom(seed);
  }

  /** A hash of the time of every event and the bytes of every message so far. */
  get trace(): string {
    return (this.#trace >>> 0).toString(16).padStart(8, "0");
  }

  traceBytes(bytes: Uint8Array): void {
    this.onBytes?.(bytes);
    let trace = this.#trace;
    for (let at = 0; at < bytes.length; at++) {
      trace = Math.imul(trace ^ (bytes[at] as number), FNV_PRIME);
    }
    this.#trace = trace;
  }

  after(delayMs: number, run: () => void): void {
    this.#queue.add(this.nowMs + delayMs, run);
  }

  /** Sleeps in the script. Code in a process uses `Process.sleep`. */
  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, resolve));
  }

  note(who: string, text: string, details?: unknown): void {
    this.history.push({ atMs: this.nowMs, who, text, details });
  }

  fail(checker: string, message: string): void {
    this.violation ??= { checker, message, atMs: this.nowMs };
    this.#isOver = true;
  }

  /** Runs events until `script` has ended or a rule is broken. One world runs at a time. */
  async run(script: () => Promise<void>): Promise<void> {
    if (running !== undefined) throw new Error("another world is running");
    // oxlint-disable-next-line typescript/no-this-alias
    running = this;
    const crash = (error: unknown): void => {
      this.fail("no crash", `${this.process?.machine.name ?? "the script"}: ${inspect(error)}`);
    };
    process.on("uncaughtException", crash).on("unhandledRejection", crash);
    this.after(0, () => {
      script().then(() => (this.#isOver = true), crash);
    });
    while (!this.#isOver) {
      for (let count = 0; count < EVENTS_PER_YIELD; count++) setImmediate(this.#step);
      await new Promise((resolve) => setImmediate(resolve));
    }
    process.off("uncaughtException", crash).off("unhandledRejection", crash);
    running = undefined;
  }

  readonly #step = (): void => {
    if (this.#isOver) return;
    const due = this.#queue.take();
    if (due === undefined) return this.fail("progress", "the script waits, but nothing is due");
    this.nowMs = due.at;
    this.#trace = Math.imul(this.#trace ^ (due.at * 1_000), FNV_PRIME);
    if (++this.events % this.maxEventsPerSecond === 0) {
      if (this.nowMs - this.#checkedMs < 1_000) this.fail("progress", "something spins");
      this.#checkedMs = this.nowMs;
    }
    this.process = undefined;
    due.run();
  };
}

/** Runs the simulator from a seed, and shrinks a run that fails. */

import { SeededRandom } from "../testing/seeded-random.js";
import type { Violation } from "./checker.js";
import type { Coverage } from "./coverage.js";
import { drawSchedule, type FaultSchedule } from "./fault-schedule.js";
import { drawSettings, type SimSettings } from "./settings.js";
import { SimWorld } from "./sim-world.js";
import type { SimulatedMachine } from "./simulated-machine.js";

export interface SimOptions {
  /** Overrides settings that the seed would draw. */
  readonly settings?: Partial<SimSettings>;
  /** Replaces the faults that the seed would draw. */
  readonly schedule?: FaultSchedule;
  /** The state machine to replicate. @default the simulator's own registers */
  readonly machine?: SimulatedMachine;
  /** Receives a line of text for each notable event. */
  readonly tell?: (line: string) => void;
}

export interface SimResult {
  readonly seed: number;
  /** A hash of all that happened. A seed gives the same hash on every machine. */
  readonly traceHash: string;
  /** The first violation, with which the run ends. */
  readonly violation?: Violation;
  readonly coverage: Coverage;
  readonly schedule: FaultSchedule;
  readonly settings: SimSettings;
  readonly steps: number;
  readonly virtualMs: number;
}

/**
 * Runs one seed. Several may run at the same time; they share no state.
 * @param seed an integer from 0 to 2^53 - 1
 */
export async function runSeed(seed: number, options: SimOptions = {}): Promise<SimResult> {
  const settings = { ...drawSettings(new SeededRandom(seed, 2)), ...options.settings };
  const schedule = options.schedule ?? drawSchedule(new SeededRandom(seed, 4), settings);
  const world = new SimWorld(seed, settings, options);
  await world.run(schedule);
  const { violation } = world.checker;
  return {
    seed,
    traceHash: world.trace.hash,
    ...(violation === undefined ? {} : { violation }),
    coverage: { ...world.coverage.counts },
    schedule,
    settings,
    steps: world.loop.steps,
    virtualMs: world.loop.nowMs,
  };
}

export interface ShrunkRun {
  readonly schedule: FaultSchedule;
  readonly violation: Violation;
  /** How many runs the shrinking took. */
  readonly runs: number;
}

const MAX_RUNS = 400;

/**
 * Looks for a small schedule with which the seed still breaks the same invariant. It leaves out
 * halves, then quarters, down to single faults. Each part of a run has its own source of
 * randomness, so leaving a fault out changes little else.
 * @param failed the result of a run that broke an invariant
 * @throws RangeError if that run broke none
 */
export async function shrinkRun(failed: SimResult, options: SimOptions = {}): Promise<ShrunkRun> {
  let { schedule, violation } = failed;
  if (violation === undefined) throw new RangeError(`seed ${failed.seed} does not fail`);
  const { invariant } = violation;
  let runs = 0;
  for (let size = Math.ceil(schedule.length / 2); size >= 1; size = Math.ceil(size / 2)) {
    const lengthBefore = schedule.length;
    for (let at = 0; at < schedule.length && runs < MAX_RUNS; runs += 1) {
      const without = schedule.toSpliced(at, size);
      const result = await runSeed(failed.seed, { ...options, schedule: without });
      if (result.violation?.invariant === invariant) {
        schedule = without;
        violation = result.violation;
      } else at += size;
    }
    if (runs >= MAX_RUNS || (size === 1 && schedule.length === lengthBefore)) break;
  }
  return { schedule, violation, runs };
}

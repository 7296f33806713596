/**
 * Compares the store with a map over *lives*: random sequences of actions on a new store.
 * `TITAN_SEED` replays and shrinks a run, and `TITAN_RUNS` sets the number of runs.
 */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { BitcaskOptions } from "../../src/index.js";
import { seedFrom } from "../../src/testing/index.js";
import { FORM_NAMES } from "../crash/forms.js";
import type { IndexMode } from "../crash/index-modes.js";
import { type Action, action } from "./actions.js";
import { Subject } from "./subject.js";

const DEFAULT_RUNS = process.env["MODE"] === "quick" ? 12 : 50;
/** A life that is too short to flush and compact its disk index continues until it has. */
const MAX_EXTRA_ACTIONS = 200;
const ACTION_KINDS = 14;
const MAX_ROUNDS = 5;

class Command implements fc.AsyncCommand<object, Subject> {
  readonly #action: Action;

  constructor(action: Action) {
    this.#action = action;
  }

  check(): boolean {
    return true;
  }

  async run(_model: object, subject: Subject): Promise<void> {
    await subject.run(this.#action);
  }

  toString(): string {
    return JSON.stringify(this.#action);
  }
}

/** @param tunings are used in rotation, one each time that the store is opened */
export function testRandomLives(
  index: IndexMode,
  tunings: readonly BitcaskOptions[] = [],
  defaultRuns = DEFAULT_RUNS,
): void {
  const runs = Number(process.env["TITAN_RUNS"] ?? defaultRuns);
  test(
    `${runs} random lives with a ${index} index show what a map with a clock would show`,
    async () => {
      const seed = seedFrom(process.env, 1);
      const counts = new Map<string, number>();
      // Without `size`, lives end after ten actions, too few for each kind to come up at every seed.
      const length = { maxCommands: 30, size: "max" } as const;
      const commands = fc.commands([action.map((parts) => new Command(parts))], length);
      const forms = fc.constantFrom(...FORM_NAMES);
      const extras = fc.iterator(action, { minLength: Infinity });
      const property = fc.property(forms, commands, extras, async (form, life, extra) => {
        let openings = 0;
        const subject = new Subject(form, index, () => tunings[openings++ % tunings.length] ?? {});
        await subject.start();
        await fc.asyncModelRun(() => ({ model: {}, real: subject }), life);
        for (let count = 0; count < MAX_EXTRA_ACTIONS && subject.needsIndexWork; count++)
          await subject.run(extra.next().value!);
        await subject.stop();
        for (const [type, count] of subject.counts)
          counts.set(type, (counts.get(type) ?? 0) + count);
      });
      try {
        // For a few percent of seeds, a dozen lives miss one of the rare actions, so more rounds
        // follow.
        for (let round = 0; round < MAX_ROUNDS && counts.size < ACTION_KINDS; round++) {
          await fc.assert(property, {
            numRuns: runs,
            seed: seed + round,
            endOnFailure: process.env["TITAN_SEED"] === undefined,
          });
        }
      } finally {
        const figures = [...counts].map(([type, count]) => `${count} ${type}`).sort();
        process.stdout.write(`model test, TITAN_SEED=${seed}: ${figures.join(", ")}\n`);
      }
      // A missing kind of action means that the generator no longer produces it.
      expect(counts.size).toBe(ACTION_KINDS);
    },
    300_000 + runs * 1_000,
  );
}

/**
 * A day in the life of a store on a virtual clock: some thousand random actions, crashes and merges among
 * them, 24 hours in all. The disk stays within what docs/operate/sizing.md says.
 * `TITAN_SEED` replays it.
 */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { seedFrom } from "../../src/testing/index.js";
import type { FormName } from "../crash/forms.js";
import type { IndexMode } from "../crash/index-modes.js";
import { action } from "./actions.js";
import { Subject } from "./subject.js";

const DAY_MS = 24 * 3_600_000;
const ACTIONS = 3000;
/** Of the store under test; a value of 900 bytes may go beyond it. */
const DATA_FILE_BYTES = 2048;
/** Manifest and lock, hints of up to a hundred records, zeros behind the active file. */
const BESIDE_BYTES = 24 * 1024;
/** The smallest reserve for a full disk. */
const SPARE_BYTES = { memory: 64 * 1024, disk: 128 * 1024 };
/** Of seven keys: the tables' first segments and a block of expiries, mostly empty. */
const IMAGE_BYTES = 400 * 1024;
/** Actions between two moments at which the last snapshot is let go, so that the bound can be checked. */
const ACTIONS_HELD = 12;

test.each<[FormName, IndexMode]>([
  ["plain", "memory"],
  ["compressed and encrypted", "memory"],
  ["plain", "disk"],
])(
  "24 hours of mixed load with snapshots, %s, %s index: nothing is lost, and the disk does not fill up",
  async (form, mode) => {
    const seed = seedFrom(process.env, 1);
    const subject = new Subject(form, mode);
    await subject.start();
    let most = 0;
    let checks = 0;
    try {
      for (const [index, next] of (await fc.sample(action, { numRuns: ACTIONS, seed })).entries()) {
        await subject.run(next);
        // Files that merges replace stay as long as a snapshot needs them; then they go.
        if (index % ACTIONS_HELD === 0) {
          while (subject.heldViews > 0) await subject.run({ type: "release" });
        }
        await subject.run({ type: "advance", milliseconds: DAY_MS / ACTIONS });
        const { image, bytes, liveBytes } = subject.disk;
        // A background save writes the next image beside the current one.
        expect(image).toBeLessThan(2 * IMAGE_BYTES);
        if (subject.heldViews > 0) continue;
        checks += 1;
        most = Math.max(most, bytes);
        expect(bytes).toBeLessThan(
          2 * liveBytes + 4 * DATA_FILE_BYTES + BESIDE_BYTES + SPARE_BYTES[mode],
        );
      }
      await subject.stop();
      expect(subject.counts.get("snapshot")).toBeGreaterThan(100);
      expect(checks).toBeGreaterThan(ACTIONS / 4);
    } finally {
      const figures = `at most ${most} bytes, seen ${checks} times without a snapshot`;
      process.stdout.write(`a day, ${form}, ${mode} index, TITAN_SEED=${seed}: ${figures}\n`);
    }
  },
);

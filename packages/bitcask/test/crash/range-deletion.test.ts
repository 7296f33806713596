/** Cuts the power at each disk operation of a range deletion and of the puts that follow it. */
import { deepEqual, ok } from "node:assert/strict";
import { expect, test } from "vitest";
import { type MemoryDisk, SeededRandom, seedFrom } from "../../src/testing/index.js";
import { StoreFixture } from "../behaviour/store-fixture.js";

const SEED = seedFrom(process.env, 1);
/** Two of these fill a batch. */
const OLD_KEYS = Array.from({ length: 9 }, (_, at) => `k${at}`.padEnd(400, "-"));
const NEW_KEYS = ["a", "k4", "b", "k9", "k0", "ready"];

test.each([
  ["memory", "always"],
  ["memory", "never"],
  ["disk", "always"],
] as const)(
  `the puts that survive are a prefix of those called (%s index, sync %s, TITAN_SEED=${SEED})`,
  async (index, sync) => {
    const random = new SeededRandom(SEED);
    const options = { index, maxBatchBytes: 1024 };
    const fixture = new StoreFixture();
    await using db = await fixture.open(options);
    await Promise.all(OLD_KEYS.map((key) => db.put(key, "old")));
    const cuts: { disk: MemoryDisk; durable: number }[] = [];
    let durable = 0;
    const cut = (): void => void cuts.push({ disk: fixture.fileSystem.snapshot(), durable });
    fixture.fileSystem.onOperation = cut;

    await Promise.all([
      db.deleteRange({ prefix: "k", sync }),
      ...NEW_KEYS.map(async (key, at) => {
        const mode = key === "ready" ? "always" : sync;
        await db.put(key, "new", { sync: mode });
        if (mode === "always") durable = Math.max(durable, at + 1);
        cut();
      }),
    ]);

    expect(cuts.length).toBeGreaterThan(NEW_KEYS.length);
    for (const { disk, durable } of cuts) {
      const after = new StoreFixture(disk);
      const choice = disk.crashDecisions().map(({ options }) => random.nextInt(options));
      after.fileSystem = after.fileSystem.crash(choice);
      await using reopened = await after.open({ ...options, readOnly: true });
      const kept = NEW_KEYS.filter((key) => reopened.has(key));
      deepEqual(kept, NEW_KEYS.slice(0, Math.max(kept.length, durable)));
      for (const key of kept.filter((one) => one.startsWith("k"))) {
        const isEarly = OLD_KEYS.some((old) => old < key && reopened.has(old));
        ok(!isEarly, `${key} was written before the deletion had reached it`);
      }
    }
  },
);

/** Opening a store reads all it holds, and others have their turns meanwhile. */
import { expect, test } from "vitest";
import { StoreFixture } from "./store-fixture.js";

const KEYS = 20_000;

test.each(["records", "hints"])(
  "the store yields to the event loop while building an index from %s",
  async (source) => {
    const fixture = new StoreFixture();
    const dataFileMaxBytes = source === "hints" ? 64 * 1024 : 16 * 1024 * 1024;
    const db = await fixture.open({ sync: "never", dataFileMaxBytes, autoMerge: false });
    for (let from = 0; from < KEYS; from += 500) {
      const keys = Array.from({ length: 500 }, (_, at) => `${((from + at) * 7919) % KEYS}`);
      await Promise.all(keys.map((key) => db.put(key, "")));
    }
    if (source === "hints") await db.merge({ all: true });
    await db.sync();
    fixture.kill();
    // Whoever looks at the clock finds that another millisecond has gone by.
    let nowMs = 0;
    fixture.clock.monotonicMs = () => nowMs++;
    let turns = 0;
    let isOpen = false;
    const count = () => {
      turns += 1;
      if (!isOpen) setImmediate(count);
    };
    setImmediate(count);
    const again = await fixture.open({ dataFileMaxBytes, autoMerge: false });
    isOpen = true;
    const looks = nowMs;
    expect(again.stats().keys).toBe(KEYS);
    expect(looks).toBeGreaterThan(KEYS / 1024);
    expect(turns).toBeGreaterThan(looks / 10);
    await again.close();
  },
);

import { yieldToEventLoop } from "@titan/platform";
import { expect, test } from "vitest";
import { StoreFixture } from "../behaviour/store-fixture.js";
import { fill, idle, indexOf } from "./stores.js";

const SMALL = { index: "disk", sync: "never", memtableEntries: 64 } as const;

test.each([800, 1_000, 1_300])(
  "with %i keys, the backlog is above 0 until no level is surplus",
  async (keys) => {
    const fixture = new StoreFixture();
    const deep = { indexCompactionStrategy: "size-tiered", indexCompactionThreshold: 2 } as const;
    const first = await fixture.open({ ...SMALL, ...deep });
    await fill(first, keys);
    await idle(fixture);
    expect(indexOf(first).levels.length).toBeGreaterThan(2);
    await first.close();

    await using db = await fixture.open({ ...SMALL, indexMaxLevels: 2 });
    // A look in every turn also sees the moments between two steps of the change.
    for (let turn = 1; indexOf(db).compactionBacklogBytes > 0; turn += 1)
      await (turn % 100 === 0 ? yieldToEventLoop() : undefined);
    expect(indexOf(db).levels).toHaveLength(2);
  },
);

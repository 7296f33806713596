import { expect, test } from "vitest";
import { SeededRandom } from "../../testing/index.js";
import { KeyProbe } from "../keys/key-probe.js";
import { bytesOfWords } from "../keys/key-words.js";
import { MemoryBudget } from "../tables/memory-budget.js";
import { createLeaf, LEAF_RECORDS, LeafDivision, PARTS } from "./leaf.js";
import { RecordTable } from "./record-table.js";

test.each([
  ["of chance", 8, ""],
  ["whose first 52 bits say nothing", 3, "user:0000:"],
  ["longer than a record", 4, "0123456789abcdefghij"],
])(
  "when a leaf splits, keys %s go to the leaf that covers them, and sorted keys stay sorted",
  (_, bytes, prefix) => {
    const random = new SeededRandom(3);
    const budget = new MemoryBudget(Number.POSITIVE_INFINITY);
    const records = new RecordTable(budget);
    const probe = new KeyProbe({ k0: 1, k1: 2 });
    const keys = new Set<string>();
    while (keys.size < LEAF_RECORDS) {
      keys.add(
        prefix + Array.from({ length: bytes }, () => random.nextInt(36).toString(36)).join(""),
      );
    }
    const sortedCount = 3000;
    const all = [...keys];
    const ordered = [...all.slice(0, sortedCount).sort(), ...all.slice(sortedCount)];
    const leaf = createLeaf(budget, LEAF_RECORDS);
    for (const key of ordered) {
      records.reserve(1, key.length);
      const id = records.allocate();
      probe.load(key);
      records.writeKey(id, probe);
      leaf.append(id);
    }
    leaf.sorted = sortedCount;
    const bounds = [...all]
      .sort()
      .filter((_key, at) => at > 0 && at % (LEAF_RECORDS / PARTS) === 0);
    const asWords = bounds.map((bound) => {
      probe.load(bound);
      const { wordCount, length } = probe;
      return { words: probe.words.slice(0, wordCount), wordCount, length };
    });

    const others = new LeafDivision(records).divide(leaf, asWords, 0, budget);

    const keyOf = (id: number) => {
      const bytesOfKey = Buffer.alloc(records.keyLength(id));
      bytesOfKey.set(bytesOfWords(records.borrowKey(id)));
      return bytesOfKey.toString();
    };
    const parts = [leaf, ...others].map(({ ids, count }) =>
      Array.from(ids.subarray(0, count), keyOf),
    );
    for (const [index, part] of parts.entries()) {
      const isInside = (key: string) =>
        key >= (bounds[index - 1] ?? "") && key < (bounds[index] ?? "~");
      // In the order that they had: those that ascended still do, and come first.
      expect(part).toEqual(ordered.filter(isInside));
      const { sorted } = [leaf, ...others][index] ?? leaf;
      expect(sorted).toBe(ordered.slice(0, sortedCount).filter(isInside).length);
    }
  },
);

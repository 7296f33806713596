import { describe, expect, it } from "vitest";
import { BlockCache } from "../../src/index/disk/runs/block-cache.js";
import { RunKey } from "../../src/index/disk/runs/run-key.js";
import { RunWriter } from "../../src/index/disk/runs/run-writer.js";
import { createLocation } from "../../src/index/key-index.js";
import { keyOf, nameOf, Rig } from "./rig.js";

const TARGETS = [0.5, 0.2, 0.1, 0.04, 0.01, 0.003, 0.001];
/** So many false positives are expected that chance changes the measured rate by about 6%. */
const EXPECTED_FALSE_POSITIVES = 250;
const LARGEST_RUN = 2 ** 19;

const scratch = new RunKey();
const textKey = (number: number): RunKey => keyOf(nameOf(number));

function binaryKey(number: number): RunKey {
  const words = scratch.resize(8);
  words[0] = number;
  words[1] = Math.imul(number, 0x2c1b_3c6d);
  return scratch;
}

/** Writes one run, and looks up missing keys that lie between its keys. */
async function measureRate(target: number, entries: number, keyFor: typeof textKey) {
  const rig = await Rig.open({
    memtableEntries: LARGEST_RUN,
    cache: new BlockCache(2 ** 23),
    tuning: { indexFalsePositiveRate: target },
  });
  const lookups = EXPECTED_FALSE_POSITIVES / target;
  const gap = 1 + Math.ceil(lookups / entries);
  const location = createLocation();
  const writer = new RunWriter(rig.files);
  for (let at = 0; at < entries; at++) {
    if (writer.add(keyFor(at * gap), location)) await writer.drain();
  }
  await rig.tree.add(await writer.finish(), () => Promise.resolve());
  expect(rig.set.runs).toHaveLength(1);
  for (let at = 0; at < lookups; at++) {
    rig.set.get(keyFor((at % entries) * gap + 1 + Math.floor(at / entries)), location);
  }
  const { filterFalsePositives, filterProbes } = rig.tree.stats();
  await rig.tree.close();
  return filterFalsePositives / filterProbes;
}

describe.each([
  ["the smallest memtable", 819, textKey],
  ["a default memtable", 32_768, textKey],
  ["the largest run", LARGEST_RUN, binaryKey],
])("the filter of %s", (_, entries, keyFor) => {
  it.each(TARGETS)("has a false positive rate of at most 1.5 times %f", async (target) => {
    const rate = await measureRate(target, entries, keyFor);
    expect(rate).toBeLessThan(1.5 * target);
    // Filters are rounded up to whole pages, which makes small ones better than their target.
    if (entries === LARGEST_RUN) expect(rate).toBeGreaterThan(target / 1.5);
  });
});

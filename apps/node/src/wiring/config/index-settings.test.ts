import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { loadConfig } from "./load-config.js";

function load(line: string) {
  const readFile = (): string => assert.fail("no file exists");
  const command = loadConfig({ arguments: line.split(" "), environment: {}, readFile });
  assert(command.type === "serve");
  return command;
}

const FLAGS =
  "--index-compaction-strategy levelled --index-level-growth 8 --index-max-levels 7 --index-false-positive-rate 0.01";

test("the compaction and filter settings of the disk index have flags", () => {
  expect(load(`--index disk ${FLAGS}`)).toMatchObject({
    settings: {
      indexCompactionStrategy: "levelled",
      indexLevelGrowth: 8,
      indexMaxLevels: 7,
      indexFalsePositiveRate: 0.01,
    },
    warnings: [],
  });
});

test("a setting without effect causes a warning", () => {
  expect(load(`--index memory ${FLAGS}`).warnings).toHaveLength(4);
  expect(load("--index-compaction-strategy size-tiered --index-level-growth 4").warnings).toEqual([
    expect.stringContaining("--index-level-growth has no effect"),
  ]);
});

test.each([
  ["--index-compaction-strategy simple", "one of mixed, levelled, size-tiered"],
  ["--index-level-growth 1", "from 2 to 100"],
  ["--index-max-levels 1", "from 2 to 32"],
  ["--index-false-positive-rate 1%", "from 0.001 to 0.5"],
  ["--index-false-positive-rate 0.01 --index-filter-bits 10", "mutually exclusive"],
])("%s is refused", (line, reason) => {
  expect(() => load(line)).toThrow(reason);
});

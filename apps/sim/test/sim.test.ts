import { readFileSync } from "node:fs";
import { join } from "node:path";
import { plant } from "@titan/testkit/plant";
import { expect, test } from "vitest";
import { parseArguments } from "../src/arguments.js";
import { PLANTED_BUGS } from "../src/planted/bugs.js";
import { ALL_FAULTS, scenarioOf, upgradeModeOf } from "../src/scenario.js";
import { WORKLOADS } from "../src/workloads/all.js";

test.each(PLANTED_BUGS)(
  "the patch for the planted bug $name still applies to the source",
  (bug) => {
    for (const change of [bug, ...(bug.also ?? [])]) {
      const source = readFileSync(join(import.meta.dirname, "../../..", change.file), "utf8");
      expect(plant(bug.name, change, source)).not.toBe(source);
    }
  },
);

test("the upgrade runs of seeds 1 to 216 have every workload and fault", () => {
  const scenarios = Array.from({ length: 216 }, (_, at) =>
    scenarioOf(at + 1, { mode: upgradeModeOf(at + 1), upgrade: true }),
  );
  const faults = scenarios.flatMap((one) => one.faults.map(({ name }) => name));
  expect(new Set(faults)).toEqual(new Set(Object.keys(ALL_FAULTS)));
  expect(new Set(scenarios.flatMap((one) => one.workloads))).toEqual(
    new Set(Object.keys(WORKLOADS)),
  );
});

test.each([
  ["--twice", /specify one of/],
  ["--seed x", /must be an integer/],
  ["--seeds 9..3", /from 9/],
  ["--seed 1 --seeds 2", /not both/],
  ["--seed 1 --quorum --transactions", /not both/],
  ["--minutes 0", /must be a positive number/],
  ["--seed 1 --workloads lock", /locks/],
  ["--seed 1 --plant nothing", /log-is-not-synced/],
  ["--sed 1", /--sed/],
  ["--seed 1 --build 0.9.0", /need --compare/],
])("the invalid simulator command line %s is refused", (words, message) => {
  expect(() => parseArguments(words.split(" "))).toThrow(message);
});

/** These tests differ from run to run, or test the simulator itself, so only `test:thorough` runs them. */
import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import recorded from "../../src/planted/seeds.json" with { type: "json" };
import { sim } from "../sim-command.js";

test("the simulation passes for new seeds", async () => {
  const { code, output } = await sim("--minutes 0.3 --jobs 1");
  expect(code, output).toBe(0);
});

// Each bug needs its own bundle and process, about ten minutes of CPU time in all, so they take turns.
const commit = spawnSync("git", ["rev-parse", "--short", "HEAD"], { encoding: "utf8" }).stdout;
const SHARE = `${1 + ((Number.parseInt(commit, 16) || Date.now()) % 6)}/6`;

test(`the simulator finds the planted bugs in partition ${SHARE} of the list`, {
  timeout: 3_600_000,
}, async () => {
  const { code, output } = await sim(`--planted --share ${SHARE} --jobs 1`);
  expect(code, output).toBe(0);
  expect(output).toMatch(/^(\d\d+) of \1 found/m);
});

test("a failed simulation prints its history, and a command that reproduces it with a smaller schedule", async () => {
  const bug = "log-is-not-synced";
  const { code, output } = await sim(`--plant ${bug} --seed ${recorded[bug]}`);
  expect(code).toBe(1);
  expect(output).toMatch(/FAULT \d/);
  const [, smallest] = /still fails: pnpm sim (.* --faults .*)/.exec(output)!;
  const [violation] = /^VIOLATION.*? s:/m.exec(output)!;
  expect((await sim(`${smallest} --history`)).output).toContain(violation);
});

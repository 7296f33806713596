/**
 * The gate: every deliberate bug still fits its place, and a simulator sees it. TITAN_MUTANTS=all hunts
 * all of them; by default a few, as each costs about a second.
 */

import { existsSync, readFileSync } from "node:fs";
import { plant } from "@titan/testkit/plant";
import { describe, expect, test } from "vitest";
import { sourceFile } from "./bundle-rig.js";
import { find, MUTANTS, readFindings, renderTable, runClean } from "./gate.js";
import { type Mutant, PITFALLS, RIGS } from "./mutant.js";

const A_FEW: ReadonlySet<string> = new Set([
  "vote-sent-before-stored",
  "heartbeat-commit-unbounded",
  "read-at-applied-index",
  "shared-probe-ignores-terms",
  "leader-counts-itself-early",
  "host-acknowledges-before-sync",
  "history-same-for-all-foundings",
  "service-retries-outside-its-session",
]);

const isThorough = process.env["TITAN_MUTANTS"] === "all";
const hunted = MUTANTS.filter(({ id }) => isThorough || A_FEW.has(id));
const findings = readFindings();
const HUNT_MS = 600_000;

describe("the catalogue of planted bugs", () => {
  test("has at least 40 bugs with unique names", () => {
    expect(MUTANTS.length).toBeGreaterThanOrEqual(40);
    expect(new Set(MUTANTS.map(({ id }) => id)).size).toBe(MUTANTS.length);
  });

  test.each(Object.keys(PITFALLS))("has at least two bugs for Raft pitfall %s", (number) => {
    const bugs = MUTANTS.filter(({ pitfall }) => pitfall === Number(number));
    expect(bugs.length).toBeGreaterThanOrEqual(2);
  });

  test.each(MUTANTS)(
    "the patch $id matches exactly one place in the source, and changes it",
    (mutant) => {
      expect(existsSync(sourceFile(mutant)), mutant.file).toBe(true);
      const source = readFileSync(sourceFile(mutant), "utf8");
      expect(plant(mutant.id, mutant, source)).not.toBe(source);
    },
  );

  test("a patch that matches no place, or two places, is rejected", () => {
    const mutant = { id: "x", before: "a", after: "b" };
    expect(() => plant(mutant.id, mutant, "c")).toThrow("0 times");
    expect(() => plant(mutant.id, mutant, "a a")).toThrow("2 times");
  });

  test.each([
    ["that crashes", 'throw new Error("broken");', "crash: broken"],
    ["that leaves a rejection unhandled", 'void Promise.reject(new Error("stray"));', "stray"],
  ])(
    "a run %s does not count as detecting a bug, unless that is the bug's expected symptom",
    async (_, statement, what) => {
      const before = "declare const brand: unique symbol;";
      const broken: Mutant = {
        id: "x",
        pitfall: 1,
        rig: "core",
        file: "core/ids.ts",
        before,
        after: `${before}\n${statement}`,
        bug: "The module breaks when it is loaded.",
      };
      await expect(find(broken, undefined, 1)).rejects.toThrow(what);
      const breaks = what === "stray" ? "unhandled" : "crash";
      const finding = await find({ ...broken, breaks }, undefined, 1);
      expect(finding?.violation).toContain(what);
    },
  );

  test("every bug has a recorded seed, and the table shows it", () => {
    expect(Object.keys(findings).sort()).toEqual(MUTANTS.map(({ id }) => id).sort());
    const rows = renderTable(MUTANTS, findings).split("\n");
    for (const [id, { seed }] of Object.entries(findings)) {
      expect(rows.find((row) => row.startsWith(`| \`${id}\` |`))).toContain(`| ${seed} |`);
    }
  });
});

describe.concurrent(`the simulators see ${isThorough ? "every bug" : "a few bugs"}`, () => {
  test.each(hunted)(
    "$id",
    async (mutant) => {
      expect(await find(mutant, findings[mutant.id])).toBeDefined();
    },
    HUNT_MS,
  );
});

describe.concurrent("the unmodified source", () => {
  test.each(RIGS.filter((rig) => hunted.some((mutant) => mutant.rig === rig)))(
    "passes the seeds that expose the planted bugs: %s",
    async (rig) => {
      const bugs = hunted.filter((mutant) => mutant.rig === rig);
      const seeds = new Set(bugs.map(({ id }) => findings[id]?.seed ?? 1));
      expect(await runClean(rig, [...seeds])).toBeUndefined();
    },
    HUNT_MS,
  );
});

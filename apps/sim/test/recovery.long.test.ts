import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

test("one simulation of each disaster scenario passes, and gives the same trace when repeated", async () => {
  const { code, output } = await sim("--recovery --twice --seeds 1..3 --jobs 1");
  expect(code, output).toBe(0);
  for (const what of [
    "snapshots",
    "ordered backups",
    "cuts of the backup",
    "restored moments",
    "snapshots of a standby",
    "promoted standbys",
    "rescues",
  ]) {
    expect(output).toMatch(new RegExp(`^ +[1-9]\\d* {2}checked: ${what}$`, "m"));
  }
});

test("a restore that is killed at any call leaves closed keyspaces, and loses no write beside it", async () => {
  const { code, output } = await sim("--restores");
  expect(code, output).toBe(0);
  const rows = output.match(/^\{.*/gm)?.map((line) => JSON.parse(line) as Record<string, number>);
  expect(rows).toHaveLength(3);
  for (const row of rows ?? []) {
    for (const ending of [
      "resumed",
      "abandoned",
      "put ok, restore refused",
      "put refused, restore ok",
    ])
      expect(row[ending], ending).toBeGreaterThan(5);
  }
});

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

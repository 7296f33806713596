import { expect, test } from "vitest";
import { sim } from "./sim-command.js";

test.each([
  ["split seeds pass, twice with the same trace", "--twice --seeds 1,4,5"],
  ["a sync that fails while trimmed space is freed stops the node", "--seed 103"],
  ["the scripts of splits pass", "--seeds 91..97"],
])("%s", async (_title, words) => {
  const { code, output } = await sim(`--splits ${words} --jobs 1 --coverage`);
  expect(code, output).toBe(0);
  expect(output).toMatch(/\d+ {2}splits finished/);
});

test("idle shards of a large cluster fail over, and its nodes do not poll each other", async () => {
  const { code, output } = await sim("--scale 12x12");
  expect(code, output).toBe(0);
  const figure = (name: string): number => Number(output.split(`| ${name} | `)[1]?.split(" ")[0]);
  // Polling all peers would take over nine reports, and keep-alives without rests 40.
  expect(figure("Writing: reports/s per node"), output).toBeLessThan(3);
  expect(figure("Idle: of these, keep-alives"), output).toBeLessThan(30);
  expect(figure("Power cut: idle shards have leaders, s"), output).toBeLessThan(7);
});

import { expect, test } from "vitest";
import { hasMark, lastMarkMsOf } from "../../src/shard/state/transaction-records.js";
import { MachineBench } from "../support/shard-machine.js";

async function mark(bench: MachineBench, atMs: number): Promise<[number, number]> {
  await bench.run({ type: "mark" }, atMs);
  return [lastMarkMsOf(bench.machine.db), bench.machine.state.revision];
}

test.each([0, 1, 5])(
  "a shard that resumes from a memory image and writes %i keys does not have a lost mark",
  async (writes) => {
    const [original, resumed] = [await MachineBench.open(), await MachineBench.open()];
    const shared = await mark(original, 1_000);
    await mark(resumed, 1_000);
    await original.put("lost", "1");
    const lost = await mark(original, 2_000);
    for (let at = 0; at < writes; at += 1) await resumed.put("other", "1");
    await mark(resumed, 2_500);
    expect(hasMark(resumed.machine.db, ...shared)).toBe(true);
    expect(hasMark(resumed.machine.db, ...lost)).toBe(false);
  },
);

test("every mark stays part of the past, however many follow", async () => {
  const bench = await MachineBench.open();
  const marks: [number, number][] = [];
  for (let at = 1; at <= 40; at += 1) marks.push(await mark(bench, at * 1_000));
  expect(marks.filter((one) => !hasMark(bench.machine.db, ...one))).toEqual([]);
  // Before the first era.
  expect(hasMark(bench.machine.db, 500, 1)).toBe(false);
});

import { expect, test } from "vitest";
import { hasMark, lastMarkMsOf } from "../../src/shard/state/transaction-records.js";
import { MachineFixture } from "../support/shard-machine.js";

async function mark(fixture: MachineFixture, atMs: number): Promise<[number, number]> {
  await fixture.run({ type: "mark", forBackup: true }, atMs);
  return [lastMarkMsOf(fixture.machine.db), fixture.machine.state.revision];
}

test.each([0, 1, 5])(
  "a shard that is rolled back and then writes %i keys does not recognize a backup point that it lost",
  async (writes) => {
    const [original, resumed] = [await MachineFixture.open(), await MachineFixture.open()];
    const shared = await mark(original, 1_000);
    await mark(resumed, 1_000);
    await original.put("lost", "1");
    const lost = await mark(original, 2_000);
    for (let at = 0; at < writes; at += 1) await resumed.put("other", "1");
    for (let at = 0; at < 40; at += 1) await mark(resumed, 2_500 + at);
    expect(hasMark(resumed.machine.db, ...shared)).toBe(true);
    expect(hasMark(resumed.machine.db, ...lost)).toBe(false);
  },
);

test("a shard remembers its last 4,096 backup points, however many client snapshots follow", async () => {
  const fixture = await MachineFixture.open();
  const marks: [number, number][] = [];
  for (let at = 1; at <= 4_096; at += 1) marks.push(await mark(fixture, at));
  for (let at = 0; at < 40; at += 1) await fixture.run({ type: "mark", forBackup: false }, 5_000);
  const areKnown = (...chosen: number[]) =>
    chosen.map((at) => hasMark(fixture.machine.db, ...(marks[at] as [number, number])));
  expect(areKnown(0, 31, 32, 4_095)).toEqual([true, true, true, true]);
  marks.push(await mark(fixture, 6_000));
  expect(areKnown(0, 31, 32, 4_096)).toEqual([false, false, true, true]);
});

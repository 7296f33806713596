import { expect, test } from "vitest";
import { MachineFixture } from "../support/shard-machine.js";

const FLOOR = 1.8e15;

async function raised(): Promise<MachineFixture> {
  const fixture = await MachineFixture.open();
  await fixture.put("before", "1");
  await fixture.run({ type: "raise-revision", floor: FLOOR });
  await fixture.put("after", "2");
  return fixture;
}

test("raising the revision to a lower value changes nothing, and a value near 2^53 is refused", async () => {
  const fixture = await raised();
  await fixture.run({ type: "raise-revision", floor: 5 });
  await expect(fixture.run({ type: "raise-revision", floor: 9e15 })).rejects.toThrow(
    "revision_floor",
  );
  expect(await fixture.put("k", "v")).toMatchObject({ revision: FLOOR + 4 });
});

test("a checksum can be looked up by the revision that the checksum command returned", async () => {
  const fixture = await raised();
  expect(await fixture.run({ type: "checksum" })).toMatchObject({ revision: FLOOR + 2 });
  expect(await fixture.machine.checksum(FLOOR + 2)).toBeDefined();
});

test.each(["close", "sync", "snapshot"] as const)(
  "revisions and history continue in a replica opened after %s",
  async (step) => {
    const fixture = await raised();
    let next: MachineFixture;
    if (step === "snapshot") {
      const { index, bytes } = await fixture.snapshot();
      next = await MachineFixture.open();
      await next.restore(index, bytes);
    } else {
      await fixture.machine[step]();
      next = await fixture.reopen();
    }
    await next.put("k", "v");
    expect(next.machine.changes(FLOOR, { changes: 10, bytes: 1000 })).toMatchObject({
      changes: [{ revision: FLOOR + 1 }, { revision: FLOOR + 2 }],
      progress: FLOOR + 2,
    });
  },
);

test.each(["running", "close", "sync"] as const)(
  "a watch position among the revisions skipped by raising the revision is refused: %s",
  async (step) => {
    let fixture = await raised();
    const page = { changes: 10, bytes: 1000 };
    expect(fixture.machine.changes(1, page)).toMatchObject({ changes: [{ revision: FLOOR + 1 }] });
    if (step !== "running") {
      await fixture.machine[step]();
      fixture = await fixture.reopen();
    }
    expect(fixture.machine.changes(5_000, page)).toMatchObject({ type: "compacted" });
  },
);

test("a watch resumes from before the jumps after clean restarts, but not from within one", async () => {
  let fixture = await raised();
  const page = { changes: 10, bytes: 1000 };
  await fixture.machine.close();
  fixture = await fixture.reopen();
  await fixture.run({ type: "raise-revision", floor: FLOOR + 1_000 });
  await fixture.machine.close();
  fixture = await fixture.reopen();
  await fixture.put("last", "3");
  expect(fixture.machine.changes(0, page)).toMatchObject({
    changes: [{ revision: 1 }, { revision: FLOOR + 1 }, { revision: FLOOR + 1_001 }],
  });
  expect(fixture.machine.changes(5_000, page)).toEqual({ type: "compacted", oldest: FLOOR });
  expect(fixture.machine.changes(FLOOR + 500, page)).toMatchObject({ type: "compacted" });
});

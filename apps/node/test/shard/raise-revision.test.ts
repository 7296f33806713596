import { expect, test } from "vitest";
import { MachineBench } from "../support/shard-machine.js";

const FLOOR = 1.8e15;

async function raised(): Promise<MachineBench> {
  const bench = await MachineBench.open();
  await bench.put("before", "1");
  await bench.run({ type: "raise-revision", floor: FLOOR });
  await bench.put("after", "2");
  return bench;
}

test("a lower floor changes nothing, and one near 2^53 is refused", async () => {
  const bench = await raised();
  await bench.run({ type: "raise-revision", floor: 5 });
  await expect(bench.run({ type: "raise-revision", floor: 9e15 })).rejects.toThrow(
    "revision_floor",
  );
  expect(await bench.put("k", "v")).toMatchObject({ revision: FLOOR + 4 });
});

test("a checksum is found by the revision in its answer", async () => {
  const bench = await raised();
  expect(await bench.run({ type: "checksum" })).toMatchObject({ revision: FLOOR + 2 });
  expect(await bench.machine.checksum(FLOOR + 2)).toBeDefined();
});

test.each(["close", "sync", "snapshot"] as const)(
  "revisions and history continue in a replica opened after %s",
  async (step) => {
    const bench = await raised();
    let next: MachineBench;
    if (step === "snapshot") {
      const { index, bytes } = await bench.snapshot();
      next = await MachineBench.open();
      await next.restore(index, bytes);
    } else {
      await bench.machine[step]();
      next = await bench.reopen();
    }
    await next.put("k", "v");
    expect(next.machine.changes(FLOOR, { changes: 10, bytes: 1000 })).toMatchObject({
      changes: [{ revision: FLOOR + 1 }, { revision: FLOOR + 2 }],
      progress: FLOOR + 2,
    });
  },
);

test.each(["running", "close", "sync"] as const)(
  "a position among the skipped revisions is refused: %s",
  async (step) => {
    let bench = await raised();
    const page = { changes: 10, bytes: 1000 };
    expect(bench.machine.changes(1, page)).toMatchObject({ changes: [{ revision: FLOOR + 1 }] });
    if (step !== "running") {
      await bench.machine[step]();
      bench = await bench.reopen();
    }
    expect(bench.machine.changes(5_000, page)).toMatchObject({ type: "compacted" });
  },
);

import { Bitcask, type IndexMode } from "@titan/bitcask";
import { expect, onTestFinished, test, vi } from "vitest";
import { MachineBench } from "../support/shard-machine.js";

const optionsOf = (index: IndexMode) => ({ store: { index, memtableEntries: 8 } });
const hasRuns = ({ fileSystem }: MachineBench) =>
  fileSystem.paths().some((path) => path.endsWith(".run"));
const KEY = { keyspace: 1, key: Buffer.from("key70") };

async function filled(index: IndexMode, ttlMs = 0): Promise<MachineBench> {
  const bench = await MachineBench.open(undefined, optionsOf(index));
  for (let at = 10; at < 90; at++) await bench.put(`key${at}`, `value ${at}`, { ttlMs });
  await bench.machine.close();
  // Replaying this much history would wait for the manual clock.
  bench.log.length = 0;
  return bench.reopen(optionsOf(index));
}

test.each([
  ["disk", "disk"],
  ["disk", "memory"],
  ["memory", "disk"],
] as const)(
  "a snapshot goes from %s to %s in the oldest format, despite a damaged dead value",
  async (from, to) => {
    const source = await filled(from);
    const { fileSystem } = source;
    for (const isDamaged of [false, true]) {
      const path = fileSystem.paths().find((one) => one.endsWith(".data")) ?? "";
      if (isDamaged)
        fileSystem.flipBit(path, Buffer.from(fileSystem.contents(path)).indexOf("value 70"), 0);
      await source.put("key70", "new");
      const { index, bytes } = await source.snapshot();
      expect([bytes.includes("TITAN-BITCASK 1 "), bytes.includes(".run")]).toEqual([true, false]);
      const target = await MachineBench.open(undefined, optionsOf(to));
      await target.restore(index, bytes);
      expect(target.records()).toEqual(source.records());
      expect([hasRuns(source), hasRuns(target)]).toEqual([from === "disk", to === "disk"]);
      expect(fileSystem.paths().filter((one) => one.includes("checkpoint"))).toEqual([]);
    }
  },
);

test.each([0, 9_000])("one failed index read is no command's result (TTL %i)", async (ttlMs) => {
  const bench = await filled("disk", ttlMs);
  bench.fileSystem.faults.add({
    kind: "read",
    path: /\.run$/,
    fault: { type: "error", code: "EIO" },
  });
  await expect(bench.run({ type: "delete", ...KEY })).rejects.toMatchObject({
    code: "BITCASK_READ_FAILED",
  });
  expect(bench.machine).toMatchObject({ loss: undefined, appliedIndex: 80 });
  await bench.machine.close();
  const again = await bench.reopen(optionsOf("disk"));
  expect(await again.run({ type: "delete", ...KEY })).toMatchObject({ existed: true });
});

test("commands wait for their keys to be prefetched", async () => {
  const bench = await filled("disk");
  const prefetch = vi.spyOn(Bitcask.prototype, "prefetch").mockResolvedValue(undefined);
  onTestFinished(() => prefetch.mockRestore());
  const answer = bench.run({ type: "delete", ...KEY });
  expect(prefetch).toHaveBeenCalledWith([Buffer.from("\0\u0001key70")]);
  expect(bench.machine.appliedIndex).toBe(80);
  expect(await answer).toMatchObject({ existed: true });
});

test("a replica opens although the index block of its own records is damaged", async () => {
  const bench = await filled("disk");
  const records = bench.records();
  await bench.machine.close();
  const { fileSystem } = bench;
  for (const path of fileSystem.paths()) if (path.endsWith(".run")) fileSystem.flipBit(path, 10, 0);
  expect((await bench.reopen(optionsOf("disk"))).records()).toEqual(records);
});

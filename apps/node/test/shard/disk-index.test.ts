import { Bitcask, type IndexMode } from "@titan/bitcask";
import { PREFETCH } from "@titan/bitcask/internal";
import { expect, onTestFinished, test, vi } from "vitest";
import { MachineFixture } from "../support/shard-machine.js";

const optionsOf = (index: IndexMode) => ({ store: { index, memtableEntries: 8 } });
const hasRuns = ({ fileSystem }: MachineFixture) =>
  fileSystem.paths().some((path) => path.endsWith(".run"));
const KEY = { keyspace: 1, key: Buffer.from("key70") };

async function filled(index: IndexMode, ttlMs = 0): Promise<MachineFixture> {
  const fixture = await MachineFixture.open(undefined, optionsOf(index));
  for (let at = 10; at < 90; at++) await fixture.put(`key${at}`, `value ${at}`, { ttlMs });
  await fixture.machine.close();
  // Replaying this much history would wait for the manual clock.
  fixture.log.length = 0;
  return fixture.reopen(optionsOf(index));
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
      const target = await MachineFixture.open(undefined, optionsOf(to));
      await target.restore(index, bytes);
      expect(target.records()).toEqual(source.records());
      expect([hasRuns(source), hasRuns(target)]).toEqual([from === "disk", to === "disk"]);
      expect(fileSystem.paths().filter((one) => one.includes("checkpoint"))).toEqual([]);
    }
  },
);

test.each([0, 9_000])(
  "a failed index read never becomes a command's result (TTL %i)",
  async (ttlMs) => {
    const fixture = await filled("disk", ttlMs);
    fixture.fileSystem.faults.add({
      kind: "read",
      path: /\.run$/,
      fault: { type: "error", code: "EIO" },
    });
    await expect(fixture.run({ type: "delete", ...KEY })).rejects.toMatchObject({
      code: "BITCASK_READ_FAILED",
    });
    expect(fixture.machine).toMatchObject({ loss: undefined, appliedIndex: 80 });
    await fixture.machine.close();
    const again = await fixture.reopen(optionsOf("disk"));
    expect(await again.run({ type: "delete", ...KEY })).toMatchObject({ existed: true });
  },
);

test("commands wait for their keys to be prefetched", async () => {
  const fixture = await filled("disk");
  const prefetch = vi.spyOn(Bitcask.prototype, PREFETCH).mockResolvedValue(undefined);
  onTestFinished(() => prefetch.mockRestore());
  const answer = fixture.run({ type: "delete", ...KEY });
  expect(prefetch).toHaveBeenCalledWith([Buffer.from("\0\u0001key70")]);
  expect(fixture.machine.appliedIndex).toBe(80);
  expect(await answer).toMatchObject({ existed: true });
});

test("a replica opens although the index block of its own records is damaged", async () => {
  const fixture = await filled("disk");
  const records = fixture.records();
  await fixture.machine.close();
  const { fileSystem } = fixture;
  for (const path of fileSystem.paths()) if (path.endsWith(".run")) fileSystem.flipBit(path, 10, 0);
  expect((await fixture.reopen(optionsOf("disk"))).records()).toEqual(records);
});

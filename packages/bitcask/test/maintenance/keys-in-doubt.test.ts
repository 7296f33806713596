/** Repair names every key that it may have set back. */
import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { describeRepair } from "../../src/cli/describe.js";
import { type RepairReport, repair } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { DIRECTORY, StoreFixture, text } from "../behaviour/store-fixture.js";
import { portsOver, read, sampleStore } from "./stores.js";

const FIRST = "0000000001.data";

const doubtsOf = ({ keysInDoubt = [] }: RepairReport): string[] =>
  keysInDoubt.map(({ key, reason }) => `${text(key)} ${reason}`);

/** Damages the last place where the data file has `marker`, and repairs the store. */
async function repaired(marker: string, options: InternalOptions = {}): Promise<RepairReport> {
  const fixture = new StoreFixture();
  const db = await fixture.open(options);
  for (const key of ["a", "b", "gone", "price", "other", "renewed"]) await db.put(key, "old");
  await db.put("price", "NEW PRICE");
  await db.put("renewed", "LOST RENEWAL");
  await db.put("renewed", "again");
  await db.batch([
    { type: "delete", key: "gone" },
    { type: "put", key: "a", value: "new" },
    { type: "put", key: "b", value: "IN A BATCH" },
  ]);
  await db.put("later", "1");
  await db.close();
  const { fileSystem, clock, machine } = fixture;
  fileSystem.flipBit(fixture.path(FIRST), (await fixture.read(FIRST)).lastIndexOf(marker), 0);
  return repair(DIRECTORY, { ports: { fileSystem, clock, processes: machine.start(99) } });
}

test.each(["memory", "disk"] as const)(
  "repair reports the key of a lost value: %s index",
  async (index) => {
    const report = await repaired("NEW PRICE", { index });
    // The damage could have changed the key, so older keys of the same length are in doubt too.
    expect(doubtsOf(report)).toEqual(["price older-value", "other unknown"]);
    expect(describeRepair(report)).toContain('"price" has an older value again');
  },
);

test("repair reports the keys of a dropped batch", async () => {
  const report = await repaired("IN A BATCH");
  expect(doubtsOf(report)).toEqual(["a older-value", "b older-value", "gone undeleted"]);
});

test("repair does not report a key that was written again after the lost record", async () => {
  expect(await repaired("LOST RENEWAL")).toMatchObject({ keysInDoubt: [], moreKeysInDoubt: 0 });
});

test("after a flipped bit or a lost file, every key with a wrong value is named", async () => {
  const original = await sampleStore();
  const before = await read(original);
  const stride = Number(process.env["TITAN_STRIDE"] ?? 71);
  let wrongValues = 0;
  for (const path of original.paths().filter((name) => name.endsWith(".data"))) {
    for (let offset = -1; offset < original.file(path).size; offset += stride) {
      const { ports, fileSystem } = portsOver(original.clone());
      if (offset < 0) await fileSystem.unlink(path);
      else fileSystem.flipBit(path, offset, offset % 8);
      const { keysInDoubt = [] } = await repair(DIRECTORY, { ports });
      const named = keysInDoubt.map(({ key }) => text(key));
      for (const [key, value] of await read(fileSystem.snapshot())) {
        if (value === before.get(key)) continue;
        assert.ok(named.includes(key), `${path}@${offset}: ${key}`);
        wrongValues += 1;
      }
    }
  }
  expect(wrongValues).toBeGreaterThan(0);
});

/**
 * Collections whose migration is stored without a name. `unnamed-migrations.json` has the keys that
 * release 0.8.0 wrote for the prices 1 and 2 and a function that multiplies them by 100.
 */
import { readFileSync } from "node:fs";
import { Bitcask, type BitcaskOptions } from "@titan/bitcask";
import { MemoryFileSystem } from "@titan/bitcask/testing";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { type Migration, type NamedMigration, openCollection } from "../src/index.js";
import { allow, refuse } from "./migrations.js";

const STATES: Record<string, Record<string, string>> = JSON.parse(
  readFileSync(new URL("unnamed-migrations.json", import.meta.url), "utf8"),
);
const MIGRATED = [
  { id: 1, price: 100 },
  { id: 2, price: 200 },
];
const REFUSED = { code: "COLLECTION_DEFINITION_CHANGED" };
const Item = z.object({ id: z.number(), price: z.number() });
const toCents: Migration = (item) => ({ ...item, price: item.price * 100 });

async function stored(
  state: string,
  options: Pick<BitcaskOptions, "readOnly" | "maxValueBytes"> = {},
) {
  const fileSystem = new MemoryFileSystem();
  const settings = { values: "string", ports: { fileSystem } } as const;
  {
    await using writer = await Bitcask.open("/db", settings);
    await writer.putMany(Object.entries(STATES[state]!));
  }
  const db = await Bitcask.open("/db", { ...settings, ...options });
  onTestFinished(() => db.close());
  const indexes = { price: { fields: ["price"] } } as const;
  const deploy = (migrations: NamedMigration[], build = true) =>
    openCollection(db, "c", { schema: Item, key: "id", indexes, migrations, build });
  const editDefinition = (fields: object) =>
    db.update("c#definition", (text) => JSON.stringify({ ...JSON.parse(text!), ...fields }));
  return { db, fileSystem, deploy, editDefinition };
}

beforeEach(() => void vi.spyOn(process, "emitWarning").mockReturnValue());

describe.each(Object.keys(STATES))("a migration that is %s", (state) => {
  test.each([
    ["allow", true],
    ["allow", false],
    ["refuse", true],
    ["refuse", false],
  ] as const)(
    "is applied once when it gets a name (%s, build: %s)",
    async (olderVersions, build) => {
      const { db, deploy } = await stored(state);
      const up = vi.fn(toCents);
      const items = await deploy([{ name: "cents", up, olderVersions }], build);
      expect(await items.getMany([1, 2])).toEqual(MIGRATED);
      await items.build();
      expect((await items.by.price.list()).items).toEqual(MIGRATED);
      expect(up.mock.calls.filter(([item]) => item.price >= 100)).toEqual([]);
      expect(await items.verify()).toMatchObject({ records: 2, entries: 2, problems: [] });
      expect(JSON.parse((await db.get("c#definition"))!)).toMatchObject({
        migrations: [{ version: 1, state: "ready" }],
        declarations: [{ name: "cents", olderVersions }],
      });
    },
  );

  test("is followed by a migration that is appended in the same deploy", async () => {
    const { deploy } = await stored(state);
    const fee = refuse("fee", (item) => ({ ...item, price: item.price + 5 }));
    const items = await deploy([refuse("cents", toCents), fee]);
    expect((await items.by.price.list()).items.map(({ price }) => price)).toEqual([105, 205]);
  });
});

test.each(["building", "partly migrated", "ready"])(
  "a program that cannot store the name reads the records of a migration that is %s",
  async (state) => {
    const { deploy } = await stored(state, { readOnly: true });
    expect((await (await deploy([refuse("cents", toCents)])).list()).items).toEqual(MIGRATED);
  },
);

test("a name for which the store has no room can wait, unless it refuses older versions", async () => {
  const maxValueBytes = STATES["ready"]!["c#definition"]!.length;
  const { deploy } = await stored("ready", { maxValueBytes });
  expect((await (await deploy([allow("cents", toCents)])).list()).items).toEqual(MIGRATED);
  await expect(deploy([refuse("cents", toCents)])).rejects.toMatchObject({
    code: "BITCASK_VALUE_TOO_LARGE",
  });
});

test("a name can also wait while the disk is full", async () => {
  const { db, fileSystem, deploy } = await stored("ready");
  fileSystem.capacityBytes = 0;
  await expect(db.put("other", "x".repeat(100))).rejects.toMatchObject({
    code: "BITCASK_DISK_FULL",
  });
  expect((await (await deploy([allow("cents", toCents)])).list()).items).toEqual(MIGRATED);
  await expect(deploy([refuse("cents", toCents)])).rejects.toMatchObject({
    code: "BITCASK_DISK_FULL",
  });
});

test("a stored oldestWriter keeps an older program from making the migration run again", async () => {
  const { deploy } = await stored("ready");
  const older = await deploy([]);
  await expect(older.put(MIGRATED[0]!)).rejects.toMatchObject(REFUSED);
  await expect(older.update(1, () => ({ id: 1, price: 3 }))).rejects.toThrow("cannot be repeated");
  await expect(older.insert({ ...(await older.get(1))!, id: 3 })).rejects.toMatchObject(REFUSED);
  await (await deploy([])).put({ id: 4, price: 4 });
  expect(await older.delete(2)).toBe(true);
  const items = await deploy([refuse("cents", toCents)]);
  expect((await items.list()).items.map(({ price }) => price)).toEqual([100, 400]);
});

test("once the migration has a name, its olderVersions decides about older programs", async () => {
  const { deploy } = await stored("ready");
  const older = await deploy([]);
  const items = await deploy([allow("cents", toCents)]);
  await older.put({ id: 1, price: 3 });
  expect(await items.get(1)).toEqual({ id: 1, price: 300 });
  await deploy([refuse("cents", toCents)]);
  await expect(deploy([])).rejects.toMatchObject(REFUSED);
});

test("an unnamed migration before a named one can be named, and protects its records until then", async () => {
  const { db, deploy, editDefinition } = await stored("ready");
  const same = allow("same", (item) => item);
  await editDefinition({
    migrations: [1, 2].map((version) => ({ id: `${version}`, version, state: "ready" })),
    declarations: [null, { name: "same", olderVersions: "allow" }],
    oldestWriter: 2,
  });
  for (const item of MIGRATED)
    await db.put(`c#r#n:a${item.id}`, JSON.stringify({ ...item, "#version": 2 }));
  await expect((await deploy([])).put(MIGRATED[0]!)).rejects.toMatchObject(REFUSED);
  await expect(deploy([same])).rejects.toThrow("at position 1");
  expect((await (await deploy([allow("cents", toCents), same])).list()).items).toEqual(MIGRATED);
});

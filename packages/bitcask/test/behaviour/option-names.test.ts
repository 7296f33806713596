/** Options of other stores, given to the Level adapter and to the calls that care for a store. */
import { expect, test } from "vitest";
import { repair, restore } from "../../src/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { Bench, DIRECTORY } from "./bench-store.js";

function level(options: object = {}) {
  const { fileSystem, clock } = new Bench();
  return new BitcaskLevel(DIRECTORY, { ...options, ports: { fileSystem, clock } });
}

test.each<[object, string]>([
  [{ start: "a" }, '"start": use gte'],
  [{ end: "b" }, '"end": use lt'],
  [{ prefix: "a" }, '"prefix": there are gt, gte, lt, lte'],
])("a Level range of %j is not taken for the whole store", async (range, advice) => {
  await using db = level();
  await db.put("z", "1");
  await expect(db.clear(range)).rejects.toThrow(advice);
  expect(() => db.keys(range)).toThrow(advice);
  expect(await db.keys().all()).toEqual(["z"]);
});

test("a Level put refuses another store's time to live, and lets what is for hooks through", async () => {
  await using db = level();
  await expect(db.put("a", "1", { EX: 5 } as object)).rejects.toThrow("use ttlMs");
  await db.put("b", "1", { ttl: undefined, author: "hook" } as object);
  expect(await db.keys().all()).toEqual(["b"]);
});

test.each([
  [{ readonly: true }, "use readOnly"],
  [{ encryptionKey: "secret" }, "use encryption"],
])("a Level database does not open with %j passed over", async (options, advice) => {
  const cause = { message: expect.stringContaining(advice) };
  await expect(level(options).open()).rejects.toMatchObject({ cause });
});

test("repair and restore refuse what they do not know before they do anything", async () => {
  const options = { dryRun: true, ports: { fileSystem: new Bench().fileSystem } };
  await expect(repair(DIRECTORY, options)).rejects.toThrow('has no option "dryRun"');
  await expect(restore([], DIRECTORY, options)).rejects.toThrow('has no option "dryRun"');
});

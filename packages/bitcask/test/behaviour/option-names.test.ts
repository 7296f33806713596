/** Options of other stores, given to the Level adapter and to the calls that care for a store. */
import { expect, test } from "vitest";
import { Bitcask, deflateCodec, repair, restore, verify } from "../../src/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { DIRECTORY, StoreFixture } from "./store-fixture.js";

function level(options: object = {}) {
  const { fileSystem, clock } = new StoreFixture();
  return new BitcaskLevel(DIRECTORY, { ...options, ports: { fileSystem, clock } });
}

test.each<[object, string]>([
  [{ start: "a" }, '"start": use gte'],
  [{ end: "b" }, '"end": use lt'],
  [{ prefix: "a" }, '"prefix": use gte and lt, or a sublevel'],
])("a Level range of %j is not mistaken for the whole store", async (range, advice) => {
  await using db = level();
  await db.put("z", "1");
  await expect(db.clear(range)).rejects.toThrow(advice);
  expect(() => db.keys(range)).toThrow(advice);
  expect(await db.keys().all()).toEqual(["z"]);
});

test("a Level put refuses another store's TTL option, and passes on options for hooks", async () => {
  await using db = level();
  await expect(db.put("a", "1", { EX: 5 } as object)).rejects.toThrow("use ttlMs");
  await db.put("b", "1", { ttl: undefined, author: "hook" } as object);
  expect(await db.keys().all()).toEqual(["b"]);
});

test.each([
  [{ readonly: true }, "use readOnly"],
  [{ encryptionKey: "secret" }, "use encryption"],
])("a Level database refuses to open rather than ignore %j", async (options, advice) => {
  const cause = { message: expect.stringContaining(advice) };
  await expect(level(options).open()).rejects.toMatchObject({ cause });
});

test("repair, verify and restore refuse unknown options before doing anything", async () => {
  const options = { dryRun: true, ports: { fileSystem: new StoreFixture().fileSystem } };
  await expect(repair(DIRECTORY, options)).rejects.toThrow('has no option "dryRun"');
  await expect(verify(DIRECTORY, options)).rejects.toThrow('has no option "dryRun"');
  await expect(restore([], DIRECTORY, options)).rejects.toThrow('has no option "dryRun"');
});

test("verify takes the options that the store was opened with", async () => {
  const { fileSystem, clock } = new StoreFixture();
  const options = { sync: "never", values: "json", ports: { fileSystem, clock } } as const;
  await (await Bitcask.open(DIRECTORY, options)).close();
  expect(await verify(DIRECTORY, options)).toMatchObject({ ok: true });
  const repeated = { ...options, fileSystem };
  expect(await verify(DIRECTORY, repeated)).toMatchObject({ ok: true });
  await expect(verify(DIRECTORY, { fileSystem } as object)).rejects.toThrow(
    'no option "fileSystem"',
  );
});

test("the compression settings reject an unknown option, but a codec may have extra properties", async () => {
  const codec = { ...deflateCodec(), level: 9 };
  const misspelt = { codec, minbytes: 1 };
  await expect(new StoreFixture().open({ compression: misspelt })).rejects.toThrow(
    'compression has no option "minbytes": use minBytes',
  );
  await (await new StoreFixture().open({ compression: { codec }, codecs: [codec] })).close();
});

test.each([
  ["filesystem", "fileSystem"],
  ["fs", "fileSystem"],
  ["fileSytem", "fileSystem"],
  ["Clock", "clock"],
  ["rng", "random"],
  ["processTable", "processes"],
] as const)(
  "an injected dependency misnamed %s is refused instead of falling back to the real one",
  async (name, meant) => {
    const { fileSystem, clock, machine } = new StoreFixture();
    const all = { fileSystem, clock, random: { nextInt: () => 0 }, processes: machine.start(1) };
    const ports = { ...all, [meant]: undefined, [name]: all[meant] };
    await expect(Bitcask.open(DIRECTORY, { createIfMissing: false, ports })).rejects.toThrow(
      `ports has no option "${name}": use ${meant}`,
    );
  },
);

test("the `ports` option accepts an object that the program also uses elsewhere", async () => {
  const { fileSystem, clock } = new StoreFixture();
  const ports = { fileSystem, clock, fs: fileSystem, logger: console, requests: [], process };
  await (await Bitcask.open(DIRECTORY, { ports })).close();
});

test("Node's own fs module in the `ports` option is not mistaken for a misnamed file system", async () => {
  const ports = { clock: new StoreFixture().clock, fs: await import("node:fs/promises") };
  await expect(Bitcask.open(DIRECTORY, { createIfMissing: false, ports })).rejects.toMatchObject({
    code: "BITCASK_NOT_FOUND",
  });
});

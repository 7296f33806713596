/** A path that means something other than a directory for a store. */
import { expect, test } from "vitest";
import { absolutePath } from "../../src/engine/open/directory.js";
import { Bitcask, repair, restore, verify } from "../../src/index.js";
import { KeyvBitcask } from "../../src/keyv/index.js";
import { BitcaskLevel } from "../../src/level/index.js";
import { openShared } from "../../src/shared/index.js";
import { MemoryFileSystem } from "../../src/testing/index.js";
import { bitcaskDriver } from "../../src/unstorage/index.js";
import { DIRECTORY, StoreFixture } from "./store-fixture.js";

test.each([
  ["http://localhost:7420", "TitanClient"],
  ["TITAN://ada:secret@localhost", "TitanClient"],
  ["file:///data", "fileURLToPath"],
])("the URL %s is refused with advice on %s, and without the password", async (path, advice) => {
  await using db = await Bitcask.open(":memory:");
  const calls = [
    () => Bitcask.open(path),
    () => Bitcask.open(path, { readOnly: true }),
    () => openShared(path),
    () => new KeyvBitcask(path),
    () => new BitcaskLevel(path),
    () => bitcaskDriver({ store: path }),
    () => db.checkpoint(path),
    () => restore([], path),
    () => verify(path),
    () => repair(path),
  ];
  for (const call of calls) {
    const error: unknown = await (async () => call())().catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(TypeError);
    expect(String(error)).toContain(advice);
    expect(String(error)).not.toContain("secret");
  }
});

test.each(["C://data", "./http://localhost", "data:1"])(
  "the path %s is not mistaken for a URL",
  (path) => expect(absolutePath(new MemoryFileSystem(), path)).toBe(path),
);

const OTHER_DATABASES = [
  ["LevelDB", ["CURRENT", "LOCK", "MANIFEST-000002"]],
  ["LMDB", ["data.mdb", "lock.mdb"]],
] as const;

test.each(OTHER_DATABASES)("the directory of %s is refused, and unchanged", async (kind, names) => {
  const fixture = new StoreFixture();
  await fixture.fileSystem.makeDirectory(DIRECTORY);
  for (const name of names) await fixture.write(name, Buffer.of());
  await expect(fixture.open()).rejects.toMatchObject({
    code: "BITCASK_INCOMPATIBLE",
    message: expect.stringContaining(kind),
  });
  expect(fixture.names().sort()).toEqual(names);
});

test.each(OTHER_DATABASES)("a store that exists beside %s opens", async (_, names) => {
  const fixture = new StoreFixture();
  const first = await fixture.open();
  await first.put("k", "v");
  await first.close();
  for (const name of names) await fixture.write(name, Buffer.of());
  await using db = await fixture.open();
  expect(db.has("k")).toBe(true);
});

/** Of two copies into one directory, one succeeds and the other leaves it alone. */
import { expect, test } from "vitest";
import { Bitcask, restore } from "../../src/index.js";
import { MemoryFileSystem } from "../../src/testing/index.js";

const COPIES = {
  checkpoint: (db: Bitcask) => db.checkpoint("/copy"),
  restore: (db: Bitcask, fileSystem: MemoryFileSystem) =>
    restore(db.backup(), "/copy", { ports: { fileSystem } }),
};

/** Runs `other` to its end just before the first file is created in the target. */
function overtake(fileSystem: MemoryFileSystem, other: () => Promise<unknown>) {
  const open = fileSystem.open.bind(fileSystem);
  fileSystem.open = async (path, mode) => {
    if (path.startsWith("/copy/")) {
      fileSystem.open = open;
      await other();
    }
    return open(path, mode);
  };
}

async function expectCopy(fileSystem: MemoryFileSystem) {
  const options = { ports: { fileSystem }, values: "string", createIfMissing: false } as const;
  await using copy = await Bitcask.open("/copy", options);
  expect(await copy.get("key")).toBe("value");
}

test.each(Object.entries(COPIES))("%s: two start together", async (_, copy) => {
  const fileSystem = new MemoryFileSystem();
  await using db = await Bitcask.open("/db", { ports: { fileSystem } });
  await db.put("key", Buffer.from("value"));
  const ends = await Promise.allSettled([copy(db, fileSystem), copy(db, fileSystem)]);
  expect(ends.filter(({ status }) => status === "rejected")).toMatchObject([
    { reason: { code: "BITCASK_TARGET_NOT_EMPTY" } },
  ]);
  await expectCopy(fileSystem);
});

test.each(Object.entries(COPIES))(
  "%s: one ends after the other has found the directory empty",
  async (_, copy) => {
    const fileSystem = new MemoryFileSystem();
    await using db = await Bitcask.open("/db", { ports: { fileSystem } });
    await db.put("key", Buffer.from("value"));
    overtake(fileSystem, () => copy(db, fileSystem));
    const [late] = await Promise.allSettled([copy(db, fileSystem)]);
    await expectCopy(fileSystem);
    expect(late).toMatchObject({ reason: { code: "BITCASK_TARGET_NOT_EMPTY" } });
  },
);

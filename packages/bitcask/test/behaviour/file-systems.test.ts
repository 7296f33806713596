/** The store on disks that lack something: network shares, exFAT, FUSE, Windows. */
import { mkdir, mkdtemp, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { writeNewFile } from "../../src/cli/new-file.js";
import { Bitcask, type BitcaskEvent, repair, restore, verify } from "../../src/index.js";
import { type MemoryFileSystemOptions } from "../../src/testing/index.js";
import { DIRECTORY, StoreFixture, text } from "./store-fixture.js";

const SMALL_FILES = { dataFileMaxBytes: 1000, autoMerge: false };

/** Everything that names, moves, copies or removes files. */
async function useAll(fixture: StoreFixture): Promise<BitcaskEvent[]> {
  const events: BitcaskEvent[] = [];
  const onEvent = (event: BitcaskEvent) => void events.push(event);
  const options = { ...SMALL_FILES, minImagedKeys: 0, onEvent };
  const db = await fixture.open(options);
  for (let n = 0; n < 30; n += 1) await db.put(`key-${n % 10}`, `${n}`.repeat(50));
  await db.merge();
  await db.checkpoint("/data/copy");
  await db.close();
  const again = await fixture.open(options);
  await again.merge({ all: true });
  await again.close();
  const ports = { fileSystem: fixture.fileSystem };
  const copy = await fixture.open({ readOnly: true });
  await restore(copy.backup(), "/data/restored", { ports });
  for (const directory of [DIRECTORY, "/data/copy", "/data/restored"]) {
    expect(await verify(directory, { ports })).toMatchObject({ ok: true });
  }
  expect(text(copy.getSync("key-9"))).toBe("29".repeat(50));
  await copy.close();
  return events;
}

const DISKS: Record<string, MemoryFileSystemOptions> = {
  "Windows, where open files stay": { keepsOpenFiles: true },
};

describe("a store and its copies work", () => {
  test.each(Object.entries(DISKS))("on %s", async (_, disk) => {
    expect(await useAll(new StoreFixture(undefined, disk))).not.toContainEqual(
      expect.objectContaining({ type: "names-not-durable" }),
    );
  });

  test.each(["EPERM", "ENOSYS", "ENOTSUP", "EMLINK", "EXDEV"])(
    "by copying where hard links fail with %s",
    async (code) => {
      const fixture = new StoreFixture();
      const fault = { type: "error", code } as const;
      const times = Number.POSITIVE_INFINITY;
      fixture.fileSystem.faults.add({ kind: "link", path: /\.(data|hint)$/, fault, times });
      await useAll(fixture);
    },
  );

  test.each(["EINVAL", "EPERM", "ENOTSUP", "EISDIR", "EACCES"])(
    "where a directory sync fails with %s, which is reported once per open",
    async (code) => {
      const events = await useAll(
        new StoreFixture(undefined, { refuses: { "sync-directory": code } }),
      );
      const reported = events.filter(({ type }) => type === "names-not-durable");
      expect(reported).toEqual([
        { type: "names-not-durable", directory: DIRECTORY },
        { type: "names-not-durable", directory: DIRECTORY },
      ]);
    },
  );
});

test("a failed directory sync stops the store, unlike an unsupported one", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open(SMALL_FILES);
  await db.put("a", "1");
  const fault = { type: "error", code: "EIO" } as const;
  fixture.fileSystem.faults.add({ kind: "sync-directory", fault });
  await expect(db.merge({ all: true })).rejects.toMatchObject({
    code: "BITCASK_SYNC_FAILED",
  });
  await expect(db.close()).rejects.toMatchObject({ code: "BITCASK_SYNC_FAILED" });
});

test("repair does not restore a deleted file that an NFS client has kept under a temporary name", async () => {
  const fixture = new StoreFixture();
  const db = await fixture.open(SMALL_FILES);
  await db.put("deleted", "1");
  await db.put("kept", "1");
  const removed = await fixture.read("0000000001.data");
  await db.delete("deleted");
  await db.merge();
  await db.close();
  await fixture.write(".nfs00000000018b4b9f00000001", removed);
  await fixture.fileSystem.unlink(fixture.path("manifest"));
  const { fileSystem } = fixture;
  await repair(DIRECTORY, { acceptLoss: true, ports: { fileSystem } });
  const again = await fixture.open(SMALL_FILES);
  expect([again.has("deleted"), again.has("kept")]).toEqual([false, true]);
  await again.close();
});

test("a reader that keeps a merged file open does not keep the store from being opened", async () => {
  const fixture = new StoreFixture(undefined, { keepsOpenFiles: true });
  const db = await fixture.open(SMALL_FILES);
  for (let n = 0; n < 30; n += 1) await db.put("key", "x".repeat(100));
  const reader = await fixture.open({ readOnly: true });
  await db.merge();
  await db.close();
  const again = await fixture.open(SMALL_FILES);
  expect(text(again.getSync("key"))).toBe("x".repeat(100));
  await again.close();
  await reader.close();
  await (await fixture.open(SMALL_FILES)).close();
  expect(fixture.names().filter((name) => name.endsWith(".data")).length).toBeLessThan(3);
});

const LEFT_BY_SYSTEMS = [
  "lost+found/",
  "System Volume Information/",
  ".Trash-1000/",
  ".DS_Store",
  "._manifest",
  "desktop.ini",
  ".nfs00000000018b4b9f00000001",
];

describe("on a real disk", () => {
  async function inFolder(work: (folder: string) => Promise<void>): Promise<void> {
    const folder = await mkdtemp(join(tmpdir(), "bitcask-"));
    try {
      await work(folder);
    } finally {
      await rm(folder, { recursive: true });
    }
  }

  async function litter(folder: string): Promise<void> {
    await mkdir(folder, { recursive: true });
    for (const name of LEFT_BY_SYSTEMS) {
      if (name.endsWith("/")) await mkdir(join(folder, name));
      else await writeFile(join(folder, name), "TITANBC\0 left by the system");
    }
  }

  test("files that operating systems add to folders affect neither a store nor a copy", async () => {
    await inFolder(async (folder) => {
      const [store, copy, restored] = ["store", "copy", "restored"].map((name) =>
        join(folder, name),
      );
      if (store === undefined || copy === undefined || restored === undefined) return;
      for (const each of [store, copy, restored]) await litter(each);
      const db = await Bitcask.open(store);
      await db.put("a", "1");
      await db.checkpoint(copy);
      await restore(db.backup(), restored);
      await db.close();
      for (const each of [store, copy, restored]) {
        expect(await verify(each)).toMatchObject({ ok: true, records: 1 });
        await rm(join(each, "manifest"));
        expect((await repair(each)).found.damages.map(({ kind }) => kind)).toEqual(["manifest"]);
        const again = await Bitcask.open(each);
        expect(text(again.getSync("a"))).toBe("1");
        await again.close();
      }
    });
  });

  // Windows has no file modes.
  test.skipIf(process.platform === "win32")(
    "only the owner can read a store, its copies and a backup",
    async () => {
      const before = process.umask(0);
      try {
        await inFolder(async (folder) => {
          const [store, copy, backup] = ["store", "copy", "backup"].map((name) =>
            join(folder, name),
          );
          if (store === undefined || copy === undefined || backup === undefined) return;
          const db = await Bitcask.open(store);
          await db.put("a", "1");
          await db.checkpoint(copy);
          await writeNewFile(backup, db.backup());
          const modes = async (...paths: string[]) =>
            Promise.all(paths.map(async (path) => ((await stat(path)).mode & 0o777).toString(8)));
          expect(await modes(store, copy)).toEqual(["700", "700"]);
          const files = ["manifest", "0000000001.data"].map((name) => join(store, name));
          expect(await modes(...files, join(copy, "manifest"), backup)).toEqual(
            Array(4).fill("600"),
          );
          await db.close();
        });
      } finally {
        process.umask(before);
      }
    },
  );
});

import { describe, expect, test } from "vitest";
import { MemoryFileSystem, SeededRandom, VirtualClock } from "../../src/testing/index.js";

const SECTOR = 512;
const LOSE_ALL = (): number => 0;
const KEEP_ALL = (count: number): number => count - 1;

function filled(value: number, length = SECTOR): Uint8Array {
  return new Uint8Array(length).fill(value);
}

async function create(fileSystem: MemoryFileSystem, path: string, bytes: Uint8Array) {
  const handle = await fileSystem.open(path, "create-exclusive");
  await handle.write(bytes, 0);
  return handle;
}

/** The first byte of each sector. */
async function sectors(fileSystem: MemoryFileSystem, path: string): Promise<number[]> {
  const handle = await fileSystem.open(path, "read");
  const bytes = new Uint8Array(await handle.size());
  await handle.read(bytes, 0);
  return Array.from({ length: Math.ceil(bytes.length / SECTOR) }, (_, at) => bytes[at * SECTOR]!);
}

describe("a power cut", () => {
  test("a power cut discards directory entries and bytes that were not synced", async () => {
    const fileSystem = new MemoryFileSystem();
    await create(fileSystem, "/named", filled(1));
    await fileSystem.syncDirectory("/");
    await create(fileSystem, "/unnamed", filled(1));
    fileSystem.disk.cutPower(LOSE_ALL);
    expect(await fileSystem.list("/")).toEqual(["named"]);
    expect(await sectors(fileSystem, "/named")).toEqual([]);
  });

  test("a power cut preserves synced data, whatever happens to unsynced data", async () => {
    const fileSystem = new MemoryFileSystem();
    const handle = await create(fileSystem, "/file", filled(1, 3 * SECTOR));
    await handle.sync();
    await fileSystem.syncDirectory("/");
    await handle.write(filled(2, 2 * SECTOR), SECTOR);
    fileSystem.disk.cutPower(LOSE_ALL);
    expect(await sectors(fileSystem, "/file")).toEqual([1, 1, 1]);
  });

  test("a power cut leaves each sector with one complete version of its contents, never a mixture", async () => {
    const seen = new Set<string>();
    for (let seed = 0; seed < 60; seed += 1) {
      const random = new SeededRandom(seed);
      const fileSystem = new MemoryFileSystem();
      const handle = await create(fileSystem, "/file", filled(1, 2 * SECTOR));
      await handle.sync();
      await fileSystem.syncDirectory("/");
      await handle.write(filled(2, 2 * SECTOR), 0);
      await handle.write(filled(3, SECTOR), SECTOR);
      fileSystem.disk.cutPower((count) => random.nextInt(count));
      seen.add((await sectors(fileSystem, "/file")).join(" "));
    }
    expect([...seen].sort()).toEqual(["1 1", "1 2", "1 3", "2 1", "2 2", "2 3"]);
  });

  test("a power cut may leave a growing file at any size between the old and the new one", async () => {
    const seen = new Set<number>();
    for (let seed = 0; seed < 60; seed += 1) {
      const random = new SeededRandom(seed);
      const fileSystem = new MemoryFileSystem();
      const handle = await create(fileSystem, "/file", filled(1, 100));
      await handle.sync();
      await fileSystem.syncDirectory("/");
      await handle.write(filled(2, 1200), 100);
      fileSystem.disk.cutPower((count) => random.nextInt(count));
      seen.add((await fileSystem.stat("/file"))!.size);
    }
    expect([...seen].sort((a, b) => a - b)).toEqual([100, 512, 1024, 1300]);
  });

  test("a rename is atomic across a power cut", async () => {
    for (const keeps of [false, true]) {
      const fileSystem = new MemoryFileSystem();
      await (await create(fileSystem, "/old", filled(1))).sync();
      await (await create(fileSystem, "/new", filled(2))).sync();
      await fileSystem.syncDirectory("/");
      await fileSystem.rename("/new", "/old");
      fileSystem.disk.cutPower(keeps ? KEEP_ALL : LOSE_ALL);
      const names = [...(await fileSystem.list("/"))].sort();
      expect(names).toEqual(keeps ? ["old"] : ["new", "old"]);
      expect(await sectors(fileSystem, "/old")).toEqual(keeps ? [2] : [1]);
    }
  });

  test("a power cut that loses a directory's entry also loses the files in that directory", async () => {
    const fileSystem = new MemoryFileSystem();
    await fileSystem.makeDirectory("/a");
    await (await create(fileSystem, "/a/file", filled(1))).sync();
    await fileSystem.syncDirectory("/a");
    fileSystem.disk.cutPower(LOSE_ALL);
    expect(await fileSystem.list("/")).toEqual([]);
    expect(await fileSystem.stat("/a/file")).toBeUndefined();
  });
});

describe("a failed sync", () => {
  async function failing() {
    let isFailing = false;
    const fileSystem = new MemoryFileSystem({
      fate: ({ kind }) => (isFailing && kind === "sync" ? { error: "EIO" } : undefined),
    });
    const handle = await create(fileSystem, "/file", filled(1));
    await handle.sync();
    await fileSystem.syncDirectory("/");
    await handle.write(filled(2), 0);
    isFailing = true;
    await expect(handle.sync()).rejects.toMatchObject({ code: "EIO" });
    isFailing = false;
    return { fileSystem, handle };
  }

  test("data from a failed sync is still readable, but a later sync does not make it durable", async () => {
    const { fileSystem, handle } = await failing();
    await handle.sync();
    expect(await sectors(fileSystem, "/file")).toEqual([2]);
    fileSystem.disk.cutPower(LOSE_ALL);
    expect(await sectors(fileSystem, "/file")).toEqual([1]);
  });

  test("data from a failed sync becomes durable if it is rewritten and synced", async () => {
    const { fileSystem, handle } = await failing();
    await handle.write(filled(2), 0);
    await handle.sync();
    fileSystem.disk.cutPower(LOSE_ALL);
    expect(await sectors(fileSystem, "/file")).toEqual([2]);
  });
});

describe("a sync in progress", () => {
  test("a sync makes durable only the data that was written before it began", async () => {
    const clock = new VirtualClock();
    const fileSystem = new MemoryFileSystem({
      clock,
      fate: ({ kind }) => (kind === "sync" ? { delayMs: 10 } : undefined),
    });
    const handle = await create(fileSystem, "/file", filled(1));
    await fileSystem.syncDirectory("/");
    const sync = handle.sync();
    await handle.write(filled(2), 0);
    clock.advance(10);
    await sync;
    fileSystem.disk.cutPower(LOSE_ALL);
    expect(await sectors(fileSystem, "/file")).toEqual([1]);
  });
});

describe("a full disk", () => {
  test("a full disk rejects further growth with ENOSPC, but still allows overwrites", async () => {
    const fileSystem = new MemoryFileSystem();
    fileSystem.capacityBytes = 700;
    const handle = await fileSystem.open("/file", "create-exclusive");
    await expect(handle.write(filled(1, 1000), 0)).rejects.toMatchObject({ code: "ENOSPC" });
    expect(await handle.size()).toBe(700);
    expect(fileSystem.freeBytes).toBe(0);
    await handle.write(filled(2, 700), 0);
    fileSystem.capacityBytes = 1000;
    await handle.write(filled(3, 300), 700);
    expect(await handle.size()).toBe(1000);
  });
});

import { expect, test, vi } from "vitest";
import { crash, createWorld, openWal } from "./support/wal-world.js";
import { entryRange } from "./support/workload.js";

/** A log on files that offer `writeDurably`. */
async function start() {
  const world = createWorld();
  const onDurable = vi.fn<() => void>();
  const open = world.fileSystem.open.bind(world.fileSystem);
  world.fileSystem.open = async (path, mode) => {
    const file = await open(path, mode);
    const writeDurably = async (chunk: Uint8Array, position: number) => {
      await file.write(chunk, position);
      onDurable();
      await file.sync();
    };
    return Object.assign(file, { writeDurably });
  };
  const wal = await openWal(world);
  onDurable.mockClear();
  const append = (index: number, sync = true) =>
    wal.append([{ group: 1, entries: entryRange(index, index, 1, 200) }], { sync });
  return { world, onDurable, append };
}

test("each synced append is one durable write, across segments, and survives a power cut", async () => {
  const { world, onDurable, append } = await start();
  for (let index = 1; index <= 40; index += 1) expect((await append(index)).isDurable).toBe(true);
  expect(onDurable).toHaveBeenCalledTimes(40);
  expect((await openWal(crash(world))).storage(1).lastIndex()).toBe(40);
});

test("after an append without a sync, the next one syncs the whole file", async () => {
  const { world, onDurable, append } = await start();
  await append(1, false);
  await append(2);
  expect(onDurable).not.toHaveBeenCalled();
  expect((await openWal(crash(world))).storage(1).lastIndex()).toBe(2);
});

test("a failed durable write poisons the log and is not retried", async () => {
  const { onDurable, append } = await start();
  onDurable.mockImplementationOnce(() => {
    throw Object.assign(new Error("I/O error"), { code: "EIO" });
  });
  await expect(append(1)).rejects.toMatchObject({
    code: "RAFT_WAL_SYNC_FAILED",
    outcome: "unknown",
  });
  await expect(append(1)).rejects.toMatchObject({ code: "RAFT_WAL_POISONED" });
  expect(onDurable).toHaveBeenCalledTimes(1);
});

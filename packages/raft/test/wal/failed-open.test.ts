import { expect, test } from "vitest";
import { toLogIndex, toNodeId, toTerm } from "../../src/core/ids.js";
import { crash, createWorld, DIRECTORY, openWal, type World } from "./support/wal-world.js";

async function withLog(): Promise<World> {
  const world = createWorld();
  await (await openWal(world)).close();
  return crash(world);
}

test.each([
  ["a new log", async () => createWorld()],
  ["an existing log", withLog],
])("opening %s leaves no file open, whichever call fails", async (_, prepare) => {
  const sound = await prepare();
  await openWal(sound);
  for (let number = 1; number <= sound.fileSystem.operationCount; number += 1) {
    const world = await prepare();
    world.fileSystem.faults.add({ number, fault: { type: "error", code: "EIO" } });
    const wal = await openWal(world).catch(() => undefined);
    await wal?.close();
    expect(world.fileSystem.openHandleCount, `operation ${number}`).toBe(0);
  }
});

test("a log survives a power cut even if an earlier process created its directory and then died", async () => {
  const world = createWorld();
  await world.fileSystem.makeDirectory(DIRECTORY);
  const hardState = { term: toTerm(3), vote: toNodeId(2), commit: toLogIndex(0) };
  await (await openWal(world)).append([{ group: 1, hardState }]);
  const reopened = await openWal(crash(world));
  expect(reopened.storage(1).initialState().hardState).toEqual(hardState);
});

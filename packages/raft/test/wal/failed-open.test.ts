import { expect, test } from "vitest";
import { crash, createWorld, openWal, type World } from "./support/wal-world.js";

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

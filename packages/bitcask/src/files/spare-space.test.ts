import { expect, test } from "vitest";
import { MemoryFileSystem } from "../testing/index.js";
import { SpareSpace } from "./spare-space.js";

const MIB = 1024 * 1024;

test("a store's reserve file takes half of a nearly full disk's free space, even after reopening", async () => {
  const fileSystem = new MemoryFileSystem();
  await fileSystem.makeDirectory("/store");
  fileSystem.capacityBytes = 20 * MIB;
  for (let opening = 0; opening < 3; opening++) {
    const bytes = {
      store: 8192 * MIB,
      file: 170 * MIB,
      free: await fileSystem.freeBytes("/store"),
    };
    await new SpareSpace(fileSystem, "/store").refill(bytes, 0);
    expect(await fileSystem.freeBytes("/store")).toBe(10 * MIB);
  }
});

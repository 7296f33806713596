import { expect, test } from "vitest";
import { BitcaskLevel } from "../../src/level/index.js";
import { FakeMachine, ManualClock, MemoryFileSystem } from "../../src/testing/index.js";

test("null stands for no snapshot, signal or limit, as in abstract-level", async () => {
  const clock = new ManualClock(0);
  const ports = {
    clock,
    fileSystem: new MemoryFileSystem({ clock }),
    processes: new FakeMachine().start(1),
  };
  const db = new BitcaskLevel("/data", { ports });
  const options: object = { snapshot: null, signal: null, limit: null };
  await db.put("a", "1");
  expect([await db.get("a", options), await db.has("a", options)]).toEqual(["1", true]);
  expect(await db.keys(options).all()).toEqual(["a"]);
  await db.clear(options);
  expect(await db.getMany(["a"], options)).toEqual([undefined]);
  await db.close();
});

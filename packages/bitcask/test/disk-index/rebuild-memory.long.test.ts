import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { yieldToEventLoop } from "@titan/platform";
import { expect, test, vi } from "vitest";
import { ExternalSort } from "../../src/index/disk/external-sort.js";
import { IndexMemory } from "../../src/index.js";
import { StoreFixture } from "../behaviour/store-fixture.js";
import { DISK, fill } from "./stores.js";

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;

test("a shared memory budget keeps no reference to the sorter of a finished index rebuild", async () => {
  const fixture = new StoreFixture();
  const first = await fixture.open({ sync: "never" });
  await fill(first, 100);
  await first.close();
  const indexMemory = new IndexMemory(64 * 1024 * 1024);
  const finish = vi.spyOn(ExternalSort.prototype, "finish");
  await (await fixture.open({ ...DISK, indexMemory })).close();
  const sort = new WeakRef(finish.mock.contexts[0] as object);
  finish.mockReset().mockRestore();
  await yieldToEventLoop();
  collect();
  expect([sort.deref(), indexMemory.maxBytes]).toEqual([undefined, 64 * 1024 * 1024]);
});

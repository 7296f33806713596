import { expect, onTestFinished, test, vi } from "vitest";
import { StoreFixture } from "./store-fixture.js";

test("the allocator is tuned only on request, and only once", async () => {
  const allocate = vi.spyOn(Buffer, "allocUnsafeSlow");
  onTestFinished(() => allocate.mockRestore());
  const counts = [];
  for (const keepFreedMemory of [undefined, true, true]) {
    await using db = await new StoreFixture().open({ keepFreedMemory });
    await db.put("key", new Uint8Array(16_000));
    for (let read = 0; read < 2_100; read++) db.getSync("key");
    counts.push(allocate.mock.calls.filter(([bytes]) => bytes === 31 * 2 ** 20).length);
  }
  expect(counts).toEqual([0, 1, 1]);
});

import { COUNT, type Counting } from "@titan/kv-common";
import { expect, onTestFinished, test, vi } from "vitest";
import { SnapshotHandle } from "../src/features/snapshot/snapshot-lease.js";
import { createTestServer } from "../src/testing/index.js";

test("a count that needs several requests reads from one snapshot", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const [reader, writer] = [server.client(), server.client()];
  await writer.putMany(Array.from({ length: 1500 }, (_, at) => [`k${1000 + at}`, "v"] as const));
  const read = Reflect.get(SnapshotHandle.prototype, "read");
  const spy = vi.spyOn(SnapshotHandle.prototype, "read");
  onTestFinished(() => spy.mockRestore());
  // A key that has been counted moves to the end, so every instant has the same number of keys.
  spy.mockImplementationOnce(async function (this: SnapshotHandle, ...args) {
    const answer = await read.apply(this, args);
    await writer.transaction((tx) => {
      tx.delete("k1000");
      tx.put("k9999", "v");
    });
    return answer;
  });
  const count = (limit?: number): Promise<number | undefined> =>
    reader.transaction((tx) => (tx as Counting)[COUNT]!({ prefix: "k", limit }), {
      readOnly: true,
    });
  expect(await count(), "a count shows one instant").toBe(1500);
  expect(spy).toHaveBeenCalledTimes(2);
  expect(await count(1200)).toBe(1200);
});

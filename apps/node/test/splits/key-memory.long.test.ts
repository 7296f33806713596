/** A split whose clone only just fits `--max-key-memory`. */

import { expect, onTestFinished, test, vi } from "vitest";
import { ReplicaSplit } from "../../src/shard/split/replica-split.js";
import { RoutingRig } from "./routing-rig.js";

const MIB = 1024 * 1024;
/** Each key takes about a hundredth of the limit. */
const PREFIX = "k".repeat(10_400);

test("a split's leftover keys do not reduce the key memory that is available for new keys", {
  timeout: 300_000,
}, async () => {
  const trims = vi.spyOn(ReplicaSplit.prototype, "trimDueMs", "get").mockReturnValue(Infinity);
  onTestFinished(() => trims.mockRestore());
  const rig = await RoutingRig.start({ maxKeyMemory: MIB });
  const { keyMemory } = rig.first;
  const add = (count: number) =>
    rig.write(
      Array.from({ length: count }, (_, at) => rig.keyIn(at % 8, PREFIX)),
      "v",
    );
  await add(48);
  await rig.split(0);
  await add(40);
  // The node reuses the result of a check for a second.
  const addedMs = performance.now();
  await rig.cluster.until("the next check", () => performance.now() > addedMs + 1_000);
  expect([keyMemory.isFull, keyMemory.usedBytes > 1.3 * MIB]).toEqual([false, true]);
  await add(1);
  // A write is checked once, as a whole, on each shard.
  await rig.write(
    Array.from({ length: 20 }, () => rig.keyIn(0, PREFIX)),
    "v",
  );
  await rig.cluster.until("the keys themselves fill it", () => keyMemory.isFull);
  await expect(add(1)).rejects.toMatchObject({ code: "INDEX_FULL" });
});

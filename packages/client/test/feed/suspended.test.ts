import { expect, test } from "vitest";
import { deltaName } from "../../../backup/src/format/feed-names.js";
import { Rig } from "./rig.js";

test("a backup follower that wakes from a long suspension does not recreate a pruned delta file", async () => {
  const rig = new Rig();
  let suspension: Promise<void> | undefined;
  let sequence = 0;
  const image = rig.follow({
    onProgress: (progress) => {
      ({ sequence } = progress);
      return suspension;
    },
  });
  await rig.busy(3);
  let resume = (): void => {};
  suspension = new Promise((resolve) => {
    resume = resolve;
  });
  await rig.busy(1);
  const original = rig.follow({ baseIntervalMs: 2_000, fullIntervalMs: 2_000 });
  await rig.busy(8);
  await original.stop();
  const pruned = deltaName(sequence + 1);
  expect(rig.objects.delete(pruned)).toBe(true);

  rig.clock.jumpWall(86_400_000);
  resume();
  await rig.busy(1);
  await image.stop();
  expect(rig.objects.has(pruned)).toBe(false);
  expect(await rig.restored("latest")).toEqual(rig.state());
});

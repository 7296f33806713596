import { expect, test } from "vitest";
import { sleep } from "../../src/model/waiting.js";
import { CutWorld } from "./cut-world.js";

test("on slow disks, the second attempt at a snapshot has a freeze that is long enough", async () => {
  const cluster = await CutWorld.start();
  const { clock } = cluster.world;
  cluster.intercept = async (step, send) => {
    if (step.startsWith("markShard")) await sleep(clock, 800);
    return send();
  };
  await cluster.take(1, { timeoutMs: 30_000 });
  expect(cluster.cuts().stats.outcomes).toMatchObject({ taken: 1, abandoned: 1 });
});

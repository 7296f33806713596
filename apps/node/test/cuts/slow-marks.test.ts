import { expect, test } from "vitest";
import { sleep } from "../../src/model/waiting.js";
import { put } from "../support/transaction-commands.js";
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

test.each([
  ["stays slow", true, 4_000, Infinity],
  ["has become quick", false, 0, 1_500],
])("the rest after a long freeze, if the link %s", async (_, staysSlow, leastMs, mostMs) => {
  const cluster = await CutWorld.start();
  const { clock } = cluster.world;
  let isSlow = true;
  cluster.intercept = async (step, send) => {
    if (isSlow && step === "probeShard 1") await sleep(clock, 500);
    if (isSlow && step === "markShard 1") await sleep(clock, 1_500);
    return send();
  };
  const scope = { timeoutMs: 30_000 };
  const first = cluster.cuts().take(scope, true);
  await cluster.world.until(() => cluster.steps.includes("markShard 1"));
  await cluster.world.settled(sleep(clock, 50));
  await cluster.world.settled(Promise.all([first, cluster.propose(0, put("a", "1"), scope)]));
  isSlow = staysSlow;
  const endedMs = clock.monotonicMs();
  await cluster.world.settled(cluster.cuts().take(scope, true));
  expect(clock.monotonicMs() - endedMs).toBeGreaterThan(leastMs);
  expect(clock.monotonicMs() - endedMs).toBeLessThan(mostMs);
});

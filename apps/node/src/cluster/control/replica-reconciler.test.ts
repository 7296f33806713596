import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { ReplicaReconciler } from "./replica-reconciler.js";

const settle = () => new Promise((resolve) => setImmediate(resolve));

test("a failing replica is reopened with a backoff of 5 to 40 seconds, which resets once it is stable", async () => {
  const clock = new ManualClock();
  const stopped = { group: { state: "failed" }, close: async () => {} };
  let openings = 0;
  const reconciler = new ReplicaReconciler({
    self: 1,
    map: {
      current: { shards: [{ shard: 0, replicas: [1], founders: [1] }] },
      onChange: () => () => {},
    },
    clock,
    storeFailure: { hasFailed: false },
    open: async () => stopped,
    onOpened: () => openings++,
  } as never);
  reconciler.start([]);
  await settle();
  const secondsToReopen = async (): Promise<number> => {
    const before = openings;
    reconciler.reopen(0);
    for (let seconds = 1; seconds <= 100; seconds++) {
      clock.advance(1_000);
      await settle();
      if (openings > before) return seconds;
    }
    return Infinity;
  };
  const pauses = [];
  for (let stop = 0; stop < 5; stop++) pauses.push(await secondsToReopen());
  clock.advance(60_000);
  pauses.push(await secondsToReopen());
  expect(pauses).toEqual([5, 10, 20, 40, 40, 5]);
  await reconciler.close();
});

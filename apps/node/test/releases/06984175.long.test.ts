/** Release 06984175 runs here itself, with the features that b4920257 did not have. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import * as queues from "@titan/collections/queue";
import { expect } from "vitest";
import { testWith } from "./release-test.js";
import { withUpgradedCluster } from "./upgraded-cluster.js";

const from = "06984175";

/** Runs one attempt of the next job, and returns what its handler received. */
async function attemptOnce(queue: queues.Queue<number>, outcome: "fails" | "succeeds") {
  const stop = new AbortController();
  const received: unknown[] = [];
  await queue.work(
    (job, { attempt }) => {
      received.push({ job, attempt });
      stop.abort();
      if (outcome === "fails") throw new Error("planned");
    },
    { signal: stop.signal, onError() {} },
  );
  return received;
}

testWith(from)(
  "both releases share a queue at every step of a rolling upgrade and a rollback",
  () =>
    withUpgradedCluster({ from, exactlyOnce: true }, async (cluster) => {
      const { directory, client, oldClient, level, upgrade } = cluster;
      await expect.poll(level).toBe(9);
      const entry = join(directory, "node_modules/@titan/collections/dist/queue/index.js");
      const released = (await import(pathToFileURL(entry).href)) as typeof queues;
      const old = await released.openQueue<number>(oldClient, "mails", { backoffMs: [1] });
      const today = await queues.openQueue<number>(client, "mails", { backoffMs: [1] });
      let job = 0;
      const use = async (): Promise<void> => {
        for (const [first, second] of [
          [old, today],
          [today, old],
        ] as const) {
          await second.add(++job);
          expect(await attemptOnce(first, "fails")).toEqual([{ job, attempt: 1 }]);
          expect(await attemptOnce(second, "succeeds")).toEqual([{ job, attempt: 2 }]);
        }
      };
      await use();
      await upgrade(use);
      expect(await today.stats()).toMatchObject({ due: 0, delayedOrRunning: 0, dead: 0 });
    }),
);

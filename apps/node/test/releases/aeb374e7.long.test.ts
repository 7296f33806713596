/** Release aeb374e7 runs here itself, with the features that 06984175 did not have. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import * as queues from "@titan/collections/queue";
import { expect } from "vitest";
import { testWith } from "./release-test.js";
import { withUpgradedCluster } from "./upgraded-cluster.js";

const from = "aeb374e7";

/** Fails one attempt of the next job, and returns its number. */
async function failOnce(queue: queues.Queue<number>): Promise<number[]> {
  const stop = new AbortController();
  const attempts: number[] = [];
  await queue.work(
    (_job, { attempt }) => {
      attempts.push(attempt);
      stop.abort();
      throw new Error("planned");
    },
    { signal: stop.signal, onError() {} },
  );
  return attempts;
}

testWith(from)(
  "both releases read each other's job keys at every step of a rolling upgrade and a rollback",
  () =>
    withUpgradedCluster({ from, exactlyOnce: true }, async (cluster) => {
      const { directory, client, oldClient, level, upgrade } = cluster;
      await expect.poll(level).toBe(10);
      const entry = join(directory, "node_modules/@titan/collections/dist/queue/index.js");
      const released = (await import(pathToFileURL(entry).href)) as typeof queues;
      const old = await released.openQueue<number>(oldClient, "mails", { backoffMs: [1] });
      const today = await queues.openQueue<number>(client, "mails", { backoffMs: [1] });
      const use = async (): Promise<void> => {
        for (const [first, second] of [
          [old, today],
          [today, old],
        ] as const) {
          await second.add(1);
          expect(await failOnce(first)).toEqual([1]);
          expect(await failOnce(second)).toEqual([2]);
          expect(await first.stats()).toMatchObject({ due: 0, delayedOrRunning: 0, dead: 1 });
          for await (const { id, attempts } of first.deadLetters()) {
            expect(attempts).toBe(2);
            await first.discard(id);
          }
        }
      };
      await use();
      await upgrade(use);
      expect(await today.stats()).toMatchObject({ due: 0, delayedOrRunning: 0, dead: 0 });
    }),
);

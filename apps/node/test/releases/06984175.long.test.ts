/** Release 06984175 runs here itself, with the features that b4920257 did not have. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { TitanClient } from "@titan/client";
import * as queues from "@titan/collections/queue";
import { expect } from "vitest";
import { importSdk } from "./install-release.mjs";
import { testWith } from "./release-test.js";
import { type UpgradedCluster, withUpgradedCluster } from "./upgraded-cluster.js";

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

/** Both SDKs call `putMany` and read it back during `steps`. Without sessions, new nodes serve runs. */
async function underPutMany({ nodes }: UpgradedCluster, steps: () => Promise<void>) {
  const options = { endpoints: nodes.map(({ address }) => address), timeoutMs: 120_000 };
  const ended = new AbortController();
  const loads = [TitanClient, (await importSdk(from)).TitanClient].map(async (Client, number) => {
    await using client = new Client(options);
    const keys = Array.from({ length: 50 }, (_, at) => `bulk/${number}/${at}`);
    for (let round = 0; !ended.signal.aborted; round += 1) {
      await client.putMany(keys.map((key) => ({ key, value: String(round) })));
      assert.deepEqual(await client.getMany(keys), Array(keys.length).fill(String(round)));
      await sleep(50);
    }
  });
  await Promise.all([...loads, steps().finally(() => ended.abort())]);
}

testWith(from)(
  "both releases share a queue and serve putMany at every step of a rolling upgrade and a rollback",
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
      await underPutMany(cluster, () => upgrade(use));
      expect(await today.stats()).toMatchObject({ due: 0, delayedOrRunning: 0, dead: 0 });
    }),
);

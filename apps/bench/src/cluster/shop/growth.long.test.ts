/**
 * A cluster with the default `--shards` grows by itself while the shop runs on it. To be quick, its
 * nodes have little key memory, and for busy machines a long election timeout. With `SHOP_FULL_SIZE=1`
 * they have their defaults, and split at a million keys for each shard.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { TitanClient } from "@titan/client";
import { ProcessCluster } from "@titan/testkit";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { ROOT } from "../../checkout.js";
import { Shop } from "./shop.js";
import { openTitanShop } from "./titan-shop.js";

const IS_FULL_SIZE = process.env["SHOP_FULL_SIZE"] === "1";
const CALLERS = IS_FULL_SIZE ? 16 : 8;
const MAX_LOADS = IS_FULL_SIZE ? 10_000 : 1_000;

test("a default cluster grows from one shard to four under the shop's load, and no call fails", async () => {
  const directory = await mkdtemp(join(tmpdir(), "titan-shop-"));
  const script = join(ROOT, "apps", "node", "bin", "titan-node.js");
  const args = IS_FULL_SIZE ? [] : ["--max-key-memory", "64MiB", "--election-timeout", "5s"];
  const cluster = await ProcessCluster.start({ script, directory, nodes: 3, args });
  onTestFinished(() => cluster.close().then(() => rm(directory, { recursive: true })));
  onTestFailed(() => {
    for (const { id, process } of cluster.nodes) console.log(`${id}:\n${process.output}`);
  });
  await cluster.listening();
  const endpoints = cluster.nodes.map(({ address }) => address);
  // The machine may be busy, so the test bounds no latency.
  await using db = new TitanClient({ endpoints, values: "bytes", timeoutMs: 120_000 });
  const shards = async () => (await db.status()).cluster?.shards ?? [];
  const shop = new Shop("Titan", await openTitanShop(ROOT, db, ""));
  await shop.fill();
  expect(await shards()).toHaveLength(1);

  const load = { isOver: false, calls: 0, longestMs: 0 };
  const shopping = async (): Promise<void> => {
    for (; !load.isOver; load.calls += 1) {
      const startedMs = performance.now();
      await shop.mixed();
      load.longestMs = Math.max(load.longestMs, performance.now() - startedMs);
    }
  };
  const growing = async (): Promise<void> => {
    for (let loads = 0; !load.isOver; loads += 10) {
      const now = await shards();
      if (now.length >= 4 && now.every(({ splitPhase }) => splitPhase === undefined)) return;
      // Orders are added only until the second doubling has begun.
      if (now.length > 2 || loads >= MAX_LOADS) await sleep(500);
      else for (let at = 0; at < 10; at += 1) await shop.load();
    }
  };
  const ending = (work: () => Promise<void>) => work().finally(() => (load.isOver = true));
  await Promise.all([growing, ...Array.from({ length: CALLERS }, () => shopping)].map(ending));

  await shop.checkTotals();
  const reasons = (await shards()).flatMap(({ origin }) => origin?.reason ?? []);
  expect(reasons.slice(0, 3)).toEqual(["keys", "keys", "keys"]);
  console.log(`${load.calls} calls, of which the longest took ${Math.round(load.longestMs)} ms`);
});

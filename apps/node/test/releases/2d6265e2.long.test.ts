/** Release 2d6265e2 runs here itself, with the features that 9c69d673 did not have. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import * as collections from "@titan/collections";
import { expect, test } from "vitest";
import { z } from "zod";
import { FEATURE_LEVEL } from "../../src/model/map/feature-level.js";
import { canInstallRelease } from "./install-release.mjs";
import { withUpgradedCluster } from "./upgraded-cluster.js";

const from = "2d6265e2";
const ORDERS = {
  schema: z.object({ id: z.number(), state: z.string() }),
  key: "id",
  indexes: { state: { fields: ["state"] } },
} as const;

test.runIf(canInstallRelease(from))(
  "both releases share a collection at every step of a rolling upgrade and a rollback",
  () =>
    withUpgradedCluster({ from, exactlyOnce: true }, async (cluster) => {
      const { directory, nodes, client, oldClient, start, replace } = cluster;
      const first = nodes[0]!;
      const map = join(directory, first.id, "cluster-map.json");
      const level = () => Number(/"featureLevel":(\d+)/.exec(readFileSync(map, "utf8"))?.[1]);
      await expect.poll(level).toBe(8);
      const entry = join(directory, "node_modules/@titan/collections/dist/index.js");
      const old = (await import(pathToFileURL(entry).href)) as typeof collections;
      await oldClient.admin.createKeyspace("q", { quorum: true });
      const users = [
        { sdk: oldClient, orders: await old.openCollection(oldClient, "orders", ORDERS) },
        { sdk: client, orders: await collections.openCollection(client, "orders", ORDERS) },
      ];
      let id = 0;
      // Each release changes what the other one wrote last.
      const use = async () => {
        for (const { sdk, orders } of users) {
          await orders.update(id, (order) => order && { ...order, state: "paid" });
          await orders.insert({ id: ++id, state: "open" });
          expect(await orders.by.state.count({ prefix: ["paid"] })).toBe(id - 1);
          await sdk.putMany(["a", "b", "c", "d"].map((key) => [key, String(id)] as const));
          expect(await sdk.getMany(["a", "d"])).toEqual([String(id), String(id)]);
          await sdk.keyspace("q").put(String(id), "stored");
          expect(await sdk.keyspace("q").get("1")).toBe("stored");
        }
      };
      await use();
      await client.admin.pauseBalancer();
      for (const node of nodes) {
        await replace(node, "today");
        await use();
      }
      await replace(first, from);
      await use();
      await replace(first, "today");
      await client.admin.resumeBalancer();
      await expect.poll(level).toBe(FEATURE_LEVEL);
      await use();
      await first.process.terminate();
      start(first, from);
      await expect(first.process.listening()).rejects.toThrow("nothing was changed");
      await replace(first, "today");
    }),
);

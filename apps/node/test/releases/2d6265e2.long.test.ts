/** Release 2d6265e2 runs here itself, with the features that 9c69d673 did not have. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import * as collections from "@titan/collections";
import { expect } from "vitest";
import { z } from "zod";
import { testWith } from "./release-test.js";
import { withUpgradedCluster } from "./upgraded-cluster.js";

const from = "2d6265e2";
const ORDERS = {
  schema: z.object({ id: z.number(), state: z.string() }),
  key: "id",
  indexes: { state: { fields: ["state"] } },
} as const;

const SEATS = {
  schema: z.object({ id: z.number(), holder: z.string(), sold: z.number() }),
  key: "id",
  indexes: { holder: { fields: ["holder"], unique: true } },
} as const;

type Seats = collections.Collection<
  z.infer<typeof SEATS.schema>,
  z.infer<typeof SEATS.schema>,
  "id",
  typeof SEATS.indexes
>;

/** Resells three seats until it is stopped. Another program does the same. @returns its sales */
async function resell(seats: Seats, name: string, stop: AbortSignal): Promise<number> {
  let rounds = 0;
  for (; !stop.aborted; rounds += 1) {
    const holder = `${name} ${rounds}`;
    const sell = (id: number) =>
      seats.update(id, (seat) => ({ id, holder: `${holder} ${id}`, sold: (seat?.sold ?? 0) + 1 }));
    await Promise.all([0, 1, 2].map(sell));
    const { items } = await seats.by.holder.list();
    expect(items.map(({ id }) => id).toSorted((a, b) => a - b)).toEqual([0, 1, 2]);
    expect([0, undefined]).toContain((await seats.by.holder.get(`${holder} 0`))?.id);
    await sleep(50);
  }
  return 3 * rounds;
}

testWith(from)(
  "both releases share a collection at every step of a rolling upgrade and a rollback",
  () =>
    withUpgradedCluster({ from, exactlyOnce: true }, async (cluster) => {
      const { directory, client, oldClient, level, upgrade, expectNoReturn } = cluster;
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
      const stop = new AbortController();
      const seats = await collections.openCollection(client, "seats", SEATS);
      const sales = Promise.all([
        resell(await old.openCollection(oldClient, "seats", SEATS), "old", stop.signal),
        resell(seats, "new", stop.signal),
      ]);
      // A failure is reported where the sales are awaited.
      sales.catch(() => undefined);
      await use();
      await upgrade(use);
      stop.abort();
      const [oldSales, newSales] = await sales;
      const { items } = await seats.list();
      expect(items.reduce((sum, { sold }) => sum + sold, 0)).toBe(oldSales + newSales);
      expect(await seats.verify()).toMatchObject({ problemCount: 0 });
      await expectNoReturn();
    }),
);

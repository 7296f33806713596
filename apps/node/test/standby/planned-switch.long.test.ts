import { promote } from "@titan/client/backup";
import { expect, test } from "vitest";
import { Sites } from "./sites.js";

test("a planned switchover includes the last writes despite a long backup interval, or is refused", async () => {
  await using sites = await Sites.start({ shards: 1 });
  const { from, to, objects, storage } = sites;
  await from.admin.createKeyspace("carts", { quorum: {} });
  const first = sites.follow();
  await sites.saved();
  const restorer = sites.restore();
  await sites.shipped();
  await Promise.all([first.stop(), restorer.stop()]);

  const cuts = () => [...objects].filter(([name]) => name.startsWith("deltas/"));
  const { length } = cuts();
  const second = sites.follow({ intervalMs: 3_600_000 });
  await sites.primary.until("a cut", () => cuts().length > length);
  await from.put("last", "1");
  await from.view({ keyspace: "carts" }).put("last", "2");
  expect(await second.stop()).toMatchObject({ isRestorable: true });
  await sites.primary.crash("n1");

  const [name, bytes] = cuts().at(-2)!;
  objects.delete(name);
  await expect(promote(to, storage)).rejects.toThrow("the backup leads only to");
  objects.set(name, bytes);
  await promote(to, storage);
  expect([await to.get("last"), await to.view({ keyspace: "carts" }).get("last")]).toEqual([
    "1",
    "2",
  ]);
}, 180_000);

test("a planned switchover is refused if a quorum keyspace still needs a full backup", async () => {
  await using sites = await Sites.start({ shards: 1 });
  const { from, to, objects, storage } = sites;
  const first = sites.follow();
  await sites.saved();
  await first.stop();
  const before = new Set(objects.keys());
  await from.admin.createKeyspace("carts", { quorum: {} });
  await from.view({ keyspace: "carts" }).put("k", "v");
  const second = sites.follow();
  await sites.saved();
  await second.stop();
  await sites.primary.crash("n1");

  const bases = [...objects].filter(([name]) => name.startsWith("index/") && !before.has(name));
  for (const [name] of bases) objects.delete(name);
  await expect(promote(to, storage)).rejects.toThrow("for quorum keyspaces");
  for (const [name, bytes] of bases) objects.set(name, bytes);
  await promote(to, storage);
  expect(await to.view({ keyspace: "carts" }).get("k")).toBe("v");
}, 180_000);

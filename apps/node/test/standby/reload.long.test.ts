/** A standby that has a good copy when its backup no longer leads on from it. */
import type { Interceptor } from "@titan/client";
import { BackupError, followRestore, memoryStorage, promote } from "@titan/client/backup";
import { expect, test } from "vitest";
import { contents, Sites } from "./sites.js";

test("a reload writes only the differences, and needs no backup after its first write", async () => {
  await using sites = await Sites.start({ shards: 1 });
  const { from, to, standby, objects } = sites;
  const createShop = async () => {
    await from.admin.createKeyspace("shop");
    await from.view({ keyspace: "shop" }).put("same", "1");
  };
  await createShop();
  await from.putMany(["same", "changed", "gone"].map((key) => ({ key, value: "1" })));
  const follower = sites.follow();
  await sites.saved();
  const restorer = sites.restore();
  await sites.shipped();
  await Promise.all([restorer.stop(), follower.stop()]);
  const before = await to.getEntry("same");

  objects.clear();
  await Promise.all([
    from.put("changed", "2"),
    from.delete("gone"),
    from.admin.dropKeyspace("shop"),
  ]);
  await createShop();
  await from.lock("lock", { ttlMs: 3_600_000 });
  const next = sites.follow();
  await sites.saved();
  await next.stop();

  let isLost = false;
  const denied = Object.assign(new BackupError("BACKUP_IO", "denied"), { isPermanent: true });
  const storage = memoryStorage({
    objects,
    intercept: async (_operation, _name, run) => (isLost ? Promise.reject(denied) : run()),
  });
  const losing: Interceptor = async ({ method }, call) => {
    isLost ||= method === "writeStep";
    await call();
  };
  const client = sites.connect(standby, { interceptors: [losing] });
  await expect(followRestore(client, storage)).rejects.toThrow("denied");
  expect(await promote(to, undefined, { force: true })).toMatchObject({ isPartial: false });
  expect(await contents(to)).toEqual(await contents(from));
  expect(await contents(to.view({ keyspace: "shop" }))).toEqual({ same: "1" });
  expect((await to.getEntry("same"))?.revision).toBe(before?.revision);
});

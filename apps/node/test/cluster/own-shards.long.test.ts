/** With most nodes down, the calls that need only the remaining shards continue. */
import { TitanClient } from "@titan/client";
import { expect, test } from "vitest";
import { TestCluster } from "../../src/testing/index.js";

test("a new client can use a shard while the other shards and the meta group are unavailable", async () => {
  await using cluster = await TestCluster.start({ shards: 6, replicationFactor: 1 });
  const tags = Array.from({ length: 40 }, (_, at) => `{${at}}`);
  const leaders = await Promise.all(tags.map((tag) => cluster.leaderOf(tag)));
  const [own = "", other = ""] = ["n1", "n2"].map((id) => tags[leaders.indexOf(id)]);
  const before = cluster.client("n1");
  await before.admin.createKeyspace("named");
  await before.view({ keyspace: "named" }).put(own, "start");
  await cluster.crash("n2");
  await cluster.crash("n3");

  const endpoints = [cluster.endpoint("n1")];
  await using client = new TitanClient({ endpoints, exactlyOnce: true, timeoutMs: 60_000 });
  const blocked = client.increment(other);
  blocked.catch(() => {});
  const view = client.view({ keyspace: "named" });
  await view.transaction(async (tx) => tx.put(`${own}a`, `${await tx.get(own)}!`));
  await view.increment(`${own}b`);
  const keys = [`${own}a`, `${own}b`];
  expect(await view.getMany(keys, { consistent: true })).toEqual(["start!", "1"]);
  expect(await view.getMany(keys)).toEqual(["start!", "1"]);
  const scanned: string[] = [];
  for await (const key of view.keys({ prefix: own })) scanned.push(key);
  expect(scanned).toEqual([own, ...keys]);
  expect(await view.take({ prefix: `${own}a` })).toMatchObject([{ value: "start!" }]);
  await view.deleteRange({ prefix: own });
  const lock = await view.lock(`${own}lock`);
  const next = view.lock(`${own}lock`);
  const watch = view.watch({ prefix: own });
  await watch.next();
  const mirror = await view.mirror({ prefix: `${own}seen` });
  await view.put(`${own}seen`, "v");
  await mirror.sync();
  expect(mirror.get(`${own}seen`)).toBe("v");
  for await (const event of watch) if (event.type === "put" && event.key === `${own}seen`) break;
  await lock.release();
  await (await next).release();
  const lease = view.lease({ ttlMs: 60_000 });
  await lease.put(`${own}leased`, "v");
  await lease.revoke();
  expect(await view.getMany([own, `${own}leased`])).toEqual([undefined, undefined]);

  await cluster.start("n2");
  expect(await blocked).toMatchObject({ value: 1 });
});

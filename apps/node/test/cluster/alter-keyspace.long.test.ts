import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { backup, restore } from "@titan/client/backup";
import { withTemporaryDirectory } from "@titan/testkit";
import { expect, test, vi } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";

vi.setConfig({ testTimeout: 600_000 });

const HOUR_MS = 3_600_000;
const LONG_TIMEOUT = { timeout: 120_000, interval: 100 };

function connect(cluster: TestCluster, id = "n1"): TitanClient {
  return new TitanClient({
    endpoints: [cluster.endpoint(id)],
    discovery: false,
    timeoutMs: 60_000,
  });
}

test("a client that has used a keyspace gets its new TTL and W", async () => {
  await using cluster = await TestCluster.start({ shards: 1 });
  await using admin = connect(cluster);
  await using user = connect(cluster, "n2");
  await admin.admin.createKeyspace("carts", { quorum: true });
  for (const name of ["default", "carts"]) {
    const view = user.keyspace(name);
    // The new keyspace may not have reached this node yet.
    await expect.poll(() => view.put("old", "v"), LONG_TIMEOUT).toBeDefined();
    await admin.alter.keyspace(name, { defaultTtlMs: HOUR_MS });
    // A node that is too slow to confirm the change learns of it a little later.
    const ttlOfNew = () => view.put("new", "v").then(() => view.getEntry("new"));
    await expect
      .poll(async () => (await ttlOfNew())?.ttlMs, LONG_TIMEOUT)
      .toBeGreaterThan(HOUR_MS / 2);
    expect((await view.getEntry("old"))?.ttlMs).toBeUndefined();
    await admin.alter.keyspace(name, { defaultTtlMs: null });
    await expect.poll(async () => (await ttlOfNew())?.ttlMs, LONG_TIMEOUT).toBeUndefined();
  }

  const invalid = { code: "CLIENT_INVALID_ARGUMENT", outcome: "not-applied" };
  await expect(admin.alter.keyspace("carts", { w: 4 })).rejects.toMatchObject(invalid);
  await admin.alter.keyspace("carts", { w: 3 });
  await cluster.stop("n3");
  const put = () =>
    user
      .keyspace("carts")
      .put("k", "v", { timeoutMs: 2_000 })
      .then(
        () => "ok",
        (error: { reason?: string }) => error.reason,
      );
  await expect.poll(put, LONG_TIMEOUT).toBe("QUORUM_UNAVAILABLE");
  await admin.alter.keyspace("carts", { w: "majority" });
  await expect.poll(put, LONG_TIMEOUT).toBe("ok");
});

test("a restore brings back the default TTL of the keyspace default", () =>
  withTemporaryDirectory("titan-alter", async (directory) => {
    await using source = await TestCluster.start({ nodes: 1, shards: 1 });
    await using target = await TestCluster.start({ nodes: 1, shards: 1 });
    await using from = connect(source);
    await using to = connect(target);
    await from.put("lasting", "v");
    await from.alter.keyspace("default", { defaultTtlMs: HOUR_MS });
    await backup(from, join(directory, "backup"));
    // A TTL that someone has chosen is not replaced silently.
    await to.alter.keyspace("default", { defaultTtlMs: 2 * HOUR_MS });
    await expect(restore(to, join(directory, "backup"))).rejects.toThrow("--default-ttl none");
    await to.alter.keyspace("default", { defaultTtlMs: null });
    await restore(to, join(directory, "backup"));
    expect(await to.admin.listKeyspaces()).toEqual([{ name: "default", defaultTtlMs: HOUR_MS }]);
    expect(await to.getEntry("lasting")).toEqual({
      key: "lasting",
      value: "v",
      revision: expect.any(Number),
    });
  }));

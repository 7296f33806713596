/** Through unstorage itself. It is also tested against real nodes (apps/node). */
import { createStorage } from "unstorage";
import { expect, onTestFinished, test, vi } from "vitest";
import { createTestServer } from "../../src/testing/index.js";
import defaultDriver, { titanDriver } from "../../src/unstorage/index.js";
import { clientOf, failureOf, startNode } from "../fakes/harness.js";

function testClient() {
  const server = createTestServer({ clock: "stopped" });
  onTestFinished(() => server.close());
  return server.client();
}

test("the unstorage driver stores values of all kinds, with or without a base prefix", async () => {
  const client = testClient();
  const storage = createStorage({ driver: titanDriver({ client, base: "app" }) });
  await storage.setItem("user:ada", { born: 1815 });
  await storage.setItem("user:text", "hello");
  await storage.setItemRaw("blob", Buffer.of(0, 255));
  expect(await storage.getItem("user:ada")).toEqual({ born: 1815 });
  expect(await storage.getItem("missing")).toBeNull();
  expect(Buffer.from((await storage.getItemRaw<Uint8Array>("blob")) ?? [])).toEqual(
    Buffer.of(0, 255),
  );
  expect(await client.get("app:user:text")).toBe("hello");
  expect(await storage.hasItem("user:ada")).toBe(true);
  await storage.setItems([
    { key: "a", value: "1" },
    { key: "b", value: "2", options: { ttl: 60 } },
  ]);
  expect(await storage.getItems(["a", "b", "c"])).toEqual([
    { key: "a", value: 1 },
    { key: "b", value: 2 },
    { key: "c", value: null },
  ]);
  expect((await storage.getKeys()).toSorted()).toEqual(["a", "b", "blob", "user:ada", "user:text"]);
  expect((await storage.getKeys("user")).toSorted()).toEqual(["user:ada", "user:text"]);
  await client.put("elsewhere", "stays");
  await storage.removeItem("a");
  expect(await storage.hasItem("a")).toBe(false);
  await storage.clear();
  expect(await storage.getKeys()).toEqual([]);
  expect(await client.get("elsewhere")).toBe("stays");
});

test("a TTL is given in seconds, per call or as the driver's default", async () => {
  const client = testClient();
  const storage = createStorage({ driver: titanDriver({ client, ttl: 100 }) });
  await storage.setItem("usual", "1");
  await storage.setItem("short", "1", { ttl: 1.5 });
  expect((await client.getEntry("usual"))?.ttlMs).toBe(100_000);
  expect((await client.getEntry("short"))?.ttlMs).toBe(1_500);
  expect(await storage.getMeta("short", { nativeOnly: true })).toMatchObject({ ttl: 2 });
});

test("two storages with different bases are isolated", async () => {
  const client = testClient();
  const [a, ab] = ["a", "ab"].map((base) =>
    createStorage({ driver: titanDriver({ client, base }) }),
  );
  await a?.setItem("k", "1");
  await ab?.setItem("k", "2");
  await a?.clear();
  expect(await ab?.getKeys()).toEqual(["k"]);
});

test("dispose closes a client that the driver created, but not one that was passed in", async () => {
  const node = await startNode();
  const own = titanDriver({ client: { endpoints: [node.endpoint] } });
  await own.setItem("k", "v");
  await own.dispose();
  expect(await failureOf(own.getItem("k"))).toMatchObject({ code: "CLIENT_CLOSED" });
  const client = clientOf([node.endpoint]);
  const other = titanDriver({ client });
  expect((await other.getInstance().increment("n")).value).toBe(1);
  await other.dispose();
  expect(await client.get("k")).toBe("v");
});

function inMemory(options: object = {}) {
  const server = createTestServer();
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => server.close().finally(() => warn.mockRestore()));
  const client = server.client({ keys: "bytes", maxConcurrentWatches: 1 });
  const driver = defaultDriver({ client: client as never, ownsAllKeys: true, ...options });
  return { client, warn, storage: createStorage({ driver }) };
}

test.each([0, Infinity])(
  "a ttl of %d stores a key without expiry, despite the driver's default TTL",
  async (ttl) => {
    const { client, storage } = inMemory({ ttl: 100 });
    await storage.setItem("a", 1, { ttl });
    await storage.setItemRaw("b", "1", { ttl });
    await storage.setItems([
      { key: "c", value: 0 },
      { key: "c", value: 1, options: { ttl } },
    ]);
    expect(await storage.getKeys()).toEqual(["a", "b", "c"]);
    for (const key of ["a", "b", "c"]) {
      const entry = await client.getEntry(key);
      expect([entry?.value, entry?.ttlMs]).toEqual(["1", undefined]);
    }
  },
);

test("raw values are stored exactly or refused", async () => {
  const { storage } = inMemory();
  for (const value of [
    Uint8Array.of(1, 2).buffer,
    new DataView(Uint8Array.of(0, 1, 2).buffer, 1),
  ]) {
    await storage.setItemRaw("raw", value);
    expect([...(await storage.getItemRaw("raw"))]).toEqual([1, 2]);
  }
  await expect(storage.setItemRaw("raw", {})).rejects.toThrow(TypeError);
  await expect(storage.setItemRaw("raw", "\ud800")).rejects.toThrow("lone surrogate");
});

test("a watch survives a throwing callback and a binary key, and ends on dispose", async () => {
  const { client, storage, warn } = inMemory();
  const seen: string[] = [];
  await storage.watch((_, key) => {
    if (seen.push(key) === 1) throw new Error("mistake");
  });
  for (const key of ["{x}a", Buffer.from("{x}\xff", "latin1"), "{x}b"]) await client.put(key, "1");
  await expect.poll(() => seen).toEqual(["{x}a", "{x}b"]);
  expect(warn).toHaveBeenCalledOnce();
  await storage.dispose();
  await expect.poll(async () => (await client.watch().next()).value?.type).toBe("progress");
});

test("an unknown option is refused, except for Nitro's driver", () => {
  expect(() => inMemory({ driver: "titan" })).not.toThrow();
  expect(() => titanDriver({ endpoints: [] } as object)).toThrow(TypeError);
});

test("the driver supports everything except watches on a quorum keyspace", async () => {
  await using server = createTestServer();
  await server.client().admin.createKeyspace("cache", { quorum: true });
  const driver = titanDriver({ client: server.client().keyspace("cache"), base: "app" });
  const storage = createStorage({ driver });
  await storage.setItems(["a", "b"].map((key) => ({ key, value: key })));
  await storage.setItem("a", "again", { ttl: 600 });
  await storage.removeItem("b");
  expect([await storage.getKeys(), await storage.getItem("a")]).toEqual([["a"], "again"]);
  expect((await driver.getMeta("a"))?.ttl).toBeGreaterThan(0);
  await expect(driver.watch(() => {})).rejects.toMatchObject({ reason: "NEEDS_CONSENSUS" });
  await storage.clear();
  expect(await storage.hasItem("a")).toBe(false);
});

test("clear uses a range deletion, and reports its failure", async () => {
  await using server = createTestServer();
  const driver = titanDriver({ client: server.client(), base: "app" });
  await driver.setItem("a", "1");
  server.failNext({ method: "deleteRange", reason: "CLUSTER_STATE" });
  await expect(driver.clear()).rejects.toMatchObject({ outcome: "not-applied" });
  await driver.clear();
  expect(await driver.getKeys()).toEqual([]);
});

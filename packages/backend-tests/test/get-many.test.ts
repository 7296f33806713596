/** A cluster's `getMany` shows one instant without any option, at any size. */
import { TitanClient } from "@titan/client";
import { TestCluster } from "@titan/node/testing";
import { beforeAll, expect, test } from "vitest";

const timeoutMs = 120_000;
let db: TitanClient;
const methods = new Set<string>();

beforeAll(async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 4, waitTimeoutMs: timeoutMs });
  db = new TitanClient({
    endpoints: [cluster.endpoint("n1")],
    timeoutMs,
    interceptors: [
      ({ method }, next) => {
        methods.add(method);
        return next();
      },
    ],
  });
  return () => db.close().then(() => cluster.shutdown());
}, timeoutMs);

const named = (name: string, length: number) => Array.from({ length }, (_, at) => `${name}/${at}`);
const LARGE = named("large", 5);

test.each([
  ["a few keys", [], 40],
  ["more keys than a batch", named("missing", 10_001), 3],
  ["more bytes than a response", LARGE, 3],
])("%s never show half a batch", { timeout: timeoutMs }, async (_name, others, reads) => {
  const keys = named("account", 8);
  const write = (value: string) => db.batch(keys.map((key) => ({ type: "put", key, value })));
  if (others === LARGE) await db.putMany(LARGE.map((key) => [key, "x".repeat(1_000_000)]));
  await write("first");
  methods.clear();
  const reading = new AbortController();
  const writer = (async () => {
    for (let round = 0; !reading.signal.aborted && round < 100_000; round++)
      await write(String(round));
  })();
  try {
    for (let read = 0; read < reads; read++) {
      const values = await db.getMany([...keys.slice(0, 4), ...others, ...keys.slice(4)]);
      expect(values).toHaveLength(keys.length + others.length);
      expect(new Set([...values.slice(0, 4), ...values.slice(-4)]).size).toBe(1);
    }
  } finally {
    reading.abort();
    await writer;
  }
  // Separate gets only sometimes fall on both sides of a batch.
  expect(methods).not.toContain("get");
  expect(methods.has("readSnapshot")).toBe(others.length > 0);
});

test("a stale read and a quorum keyspace read each key separately", async () => {
  await db.putMany([
    ["a", "1"],
    ["b", "2"],
  ]);
  expect(await db.getMany(["a", "b"], { consistency: "stale" })).toEqual(["1", "2"]);
  await db.admin.createKeyspace("carts", { quorum: true });
  const carts = db.keyspace("carts");
  await carts.put("a", "3");
  expect(await carts.getMany(["a", "b"])).toEqual(["3", undefined]);
  expect((await carts.getMany(["a", ...named("missing", 10_001)]))[0]).toBe("3");
  await expect(carts.getMany(["a", "b"], { consistent: true })).rejects.toMatchObject({
    reason: "NEEDS_CONSENSUS",
  });
});

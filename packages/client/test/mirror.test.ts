import { expect, onTestFinished, test, vi } from "vitest";
import { TitanClient } from "../src/index.js";
import type { Clock } from "../src/model/ports.js";
import { createTestServer, type TestServerOptions } from "../src/testing/index.js";

function start(options: TestServerOptions = {}) {
  const timers = new Set<object>();
  // It stands still, and shows which timers are pending.
  const clock: Clock = {
    monotonicMs: () => 0,
    schedule() {
      const timer = {};
      timers.add(timer);
      return () => void timers.delete(timer);
    },
  };
  const server = createTestServer({ clock, ...options });
  onTestFinished(() => server.close());
  const errors: unknown[] = [];
  const onError = (error: unknown): void => void errors.push(error);
  return { server, client: server.client({ maxConcurrentWatches: 1 }), timers, errors, onError };
}

const failureOf = (call: Promise<unknown>) => call.catch((error: unknown) => error);

test("a mirror follows puts, deletes and expiry, and tells its listeners", async () => {
  const { server, client } = start({ shards: 1 });
  await client.put("f/a", "1", { ttlMs: 50 });
  const mirror = await client.mirror({ prefix: "f/" });
  const seen: string[] = [];
  const stop = mirror.onChange(({ type, key }) => seen.push(`${type} ${key}`));
  await client.put("f/b", "2");
  await client.put("other", "2");
  await server.advance(50);
  expect([...mirror]).toEqual([["f/b", "2"]]);
  stop();
  await client.delete("f/b");
  await client.delete("other");
  await mirror.sync();
  expect([mirror.size, mirror.isCurrent, seen]).toEqual([0, true, ["put f/b", "delete f/a"]]);
});

test("a mirror's sync() does not wait for a timer, however often it is called", async () => {
  const mirror = await start({ shards: 1 }).client.mirror({});
  for (let count = 0; count < 700; count += 1) await mirror.sync();
  expect(mirror.isCurrent).toBe(true);
});

test("a mirror of a hash tag does not wait for other shards to catch up", async () => {
  const { server, client } = start({ shards: 4 });
  const { transport } = server.ports;
  const { shard: own } = await client.locate("{a}");
  let others = 0;
  // Other shards answer each question for their revision, and fail before a stream can follow them.
  const connect: typeof transport.connect = async (...args) => {
    const connection = await transport.connect(...args);
    const watch = connection.watch.bind(connection);
    connection.watch = async function* (request, signal) {
      const from = request.from.filter(({ shard }) => shard === own);
      const revision = from.length === 0 ? (others += 1) : 0;
      for await (const frame of watch({ ...request, from }, signal)) {
        const progress = frame.progress.map((at) => (at.shard === own ? at : { ...at, revision }));
        yield { ...frame, progress };
      }
    };
    return connection;
  };
  const ports = { ...server.ports, transport: { connect } };
  await using reader = new TitanClient({ endpoints: ["127.0.0.1:1"], discovery: false }, ports);
  const synced = (async () => {
    const mirror = await reader.mirror({ prefix: "{a}" });
    await client.put("{a}1", "1");
    await mirror.sync();
    return [...mirror];
  })().catch((error: unknown) => error);
  await server.advance(1_000);
  expect(await Promise.race([synced, Promise.resolve("stalled")])).toEqual([["{a}1", "1"]]);
});

test("neither a mirror nor its values can be modified", async () => {
  const { client } = start();
  await client.put("a", '{"list":[1]}');
  const mirror = await client.withValues("json").mirror({});
  expect(["set", "delete", "clear"].filter((name) => name in mirror)).toEqual([]);
  expect(() => Map.prototype.clear.call(mirror)).toThrow(TypeError);
  expect(() => (mirror.get("a") as { list: number[] }).list.push(2)).toThrow(TypeError);
  mirror.forEach((_value, _key, map) => {
    expect(map).toBe(mirror);
  });
});

test.each([
  ["catches up", 100],
  ["reloads when the history is gone", 1],
])(
  "after a long outage a mirror %s, and notifies listeners only of differences",
  async (_, historyChanges) => {
    const { server, client } = start({ shards: 1, historyChanges });
    for (const key of "abc") await client.put(key, "old");
    const mirror = await client.mirror({});
    const seen: string[] = [];
    mirror.onChange(({ type, key }) => seen.push(`${type} ${key}`));
    server.stop();
    await server.advance(0);
    expect([mirror.isCurrent, mirror.size]).toEqual([false, 3]);
    const sync = failureOf(mirror.sync());
    await server.advance(300_000);
    expect(await sync).toMatchObject({ code: "CLIENT_TIMEOUT" });
    server.start();
    const writer = server.client();
    await writer.delete("a");
    await writer.put("b", "new");
    await server.advance(30_000);
    expect(Object.fromEntries(mirror)).toEqual({ b: "new", c: "old" });
    expect([mirror.isCurrent, seen]).toEqual([true, ["delete a", "put b"]]);
  },
);

test("a mirror whose stream is open is not current while the shards cannot confirm it", async () => {
  const { server, client } = start();
  const mirror = await client.mirror({});
  await server.advance(0);
  server.failNext({ method: "watch", reason: "OVERLOADED", times: Number.POSITIVE_INFINITY });
  await server.advance(20_000);
  expect(mirror.isCurrent).toBe(false);
  server.clear();
  await server.advance(20_000);
  expect(mirror.isCurrent).toBe(true);
});

test("a mirror fails if it exceeds maxBytes, whether on opening or by growing later", async () => {
  const { client, errors, onError } = start();
  const mirror = await client.mirror({ maxBytes: 1_000, onError });
  for (const letter of "xyz") await client.put("a", letter.repeat(500));
  await mirror.sync();
  await client.put("b", "x".repeat(500));
  const tooLarge = { code: "CLIENT_RESOURCE_EXHAUSTED", metadata: { limit: "1000" } };
  await expect(mirror.sync()).rejects.toMatchObject(tooLarge);
  expect(() => mirror.get("a")).toThrow("maxBytes");
  await expect(client.mirror({ maxBytes: 1_000, onError })).rejects.toMatchObject(tooLarge);
  expect([mirror.isCurrent, errors]).toMatchObject([false, [tooLarge]]);
});

test("a mirror omits and reports undecodable entries until they are repaired", async () => {
  const { client, errors, onError } = start();
  await client.put("a", "{");
  await client.put("b", "1");
  await client.put(Uint8Array.of(0xff), "1");
  const mirror = await client.withValues("json").mirror({ onError });
  expect([[...mirror], mirror.invalid.size]).toEqual([[["b", 1]], 2]);
  await client.put("a", "2");
  await client.put("b", "{");
  await client.delete(Uint8Array.of(0xff));
  await mirror.sync();
  expect([[...mirror], [...mirror.invalid.keys()]]).toEqual([[["a", 2]], ["b"]]);
  expect(errors).toMatchObject(Array(3).fill({ code: "CLIENT_DECODE_FAILED" }));
});

test("without onError, a read of a mirror that covers an undecodable entry throws", async () => {
  using _ = vi.spyOn(process, "emitWarning").mockReturnValue();
  const { client } = start();
  await client.putMany(Object.entries({ a: "{", b: "1" }));
  const mirror = await client.withValues("json").mirror();
  const reads = [
    () => mirror.get("a"),
    () => mirror.has("a"),
    () => mirror.size,
    () => [...mirror],
  ];
  for (const read of reads)
    expect(read).toThrow(expect.objectContaining({ code: "CLIENT_DECODE_FAILED" }));
  expect([mirror.get("b"), mirror.has("c"), mirror.invalid.size]).toEqual([1, false, 1]);
  await client.put("a", "2");
  await mirror.sync();
  expect([mirror.get("a"), mirror.size]).toEqual([2, 2]);
});

test("mirror listeners that throw or reject are reported, and do not stop the mirror", async () => {
  const { client, errors, onError } = start();
  const mirror = await client.mirror({ onError });
  mirror.onChange(() => JSON.parse("{"));
  mirror.onChange(() => Promise.reject(new Error("late")));
  await client.put("a", "1");
  await mirror.sync();
  expect([errors.length, mirror.get("a"), mirror.isCurrent]).toEqual([2, "1", true]);
});

test("a mirror fails when its keyspace is dropped", async () => {
  const { client, onError } = start();
  await client.admin.createKeyspace("flags");
  const mirror = await client.keyspace("flags").mirror({ onError });
  await client.admin.dropKeyspace("flags");
  await expect(mirror.sync()).rejects.toMatchObject({ code: "CLIENT_NOT_FOUND" });
});

test.each(["mirror", "client"] as const)("closing the %s leaves no timer", async (which) => {
  const { server, client, timers, errors, onError } = start();
  await client.put("a", "1");
  const mirror = await client.mirror({ onError });
  await server.advance(0);
  const sync = failureOf(mirror.sync());
  await { mirror, client }[which].close();
  await server.advance(0);
  expect(await sync).toMatchObject({ code: "CLIENT_CLOSED" });
  expect([timers.size, mirror.isCurrent, mirror.get("a"), errors]).toEqual([0, false, "1", []]);
});

test("opening a mirror fails on a timeout or an abort, and releases its watch", async () => {
  const { server, client } = start();
  const signal = AbortSignal.abort();
  await expect(client.mirror({ signal })).rejects.toMatchObject({ code: "CLIENT_ABORTED" });
  server.delay(1_000);
  const late = failureOf(client.mirror({ timeoutMs: 100 }));
  await server.advance(1_000);
  expect(await late).toMatchObject({ code: "CLIENT_TIMEOUT" });
  server.delay(0);
  await client.mirror({});
  await expect(client.mirror({})).rejects.toMatchObject({ code: "CLIENT_OVERLOADED" });
});

test("a mirror refuses invalid options", async () => {
  const { server } = start();
  await using client = new TitanClient({ endpoints: [server.endpoint] }, server.ports);
  await expect(client.mirror({ prefx: "a" } as object)).rejects.toThrow(TypeError);
  await expect(client.mirror({ onError: 1 } as object)).rejects.toThrow(TypeError);
  await expect(client.mirror({ maxBytes: 0 })).rejects.toThrow(RangeError);
});

/** What the server for tests does beyond a node: time, faults, and standing in for one in somebody's program. */
import { createStorage } from "unstorage";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { type ClientOptions, TitanClient } from "../../src/index.js";
import { createTestServer, type TestServer } from "../../src/testing/index.js";
import { titanDriver } from "../../src/unstorage/index.js";
import { failureOf } from "../fakes/harness.js";

let server: TestServer;
let client: TitanClient;
const ONCE: ClientOptions = { retry: { maxAttempts: 1 } };

beforeEach(() => {
  server = createTestServer();
  client = server.client();
});
afterEach(() => server.close());

async function keysOf(of: TitanClient = client): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of of.scan({ keysOnly: true })) keys.push(key);
  return keys;
}

describe("the test server", () => {
  test("shows the same data to all clients, each in its own encoding", async () => {
    const json = server.client({ values: "json" });
    const bytes = server.client({ values: "bytes", keys: "bytes" });
    await json.put("k", { a: [1] });
    expect(await client.get("k")).toBe('{"a":[1]}');
    const found: unknown[] = [];
    for await (const { key, value } of bytes.scan()) found.push([key.length, value.length]);
    expect(found).toEqual([[1, 9]]);
  });

  test("shares no state with another test server", async () => {
    await using other = createTestServer();
    await client.put("k", "here");
    expect(await other.client().get("k")).toBeUndefined();
  });

  test("copies the bytes that it receives and returns", async () => {
    const bytes = client.withValues("bytes");
    const given = Uint8Array.of(1);
    await bytes.put("k", given);
    given[0] = 9;
    const got = await bytes.get("k");
    got?.fill(9);
    expect([...((await bytes.get("k")) ?? [])]).toEqual([1]);
  });

  test("is reachable through its `ports` by clients that a program creates itself", async () => {
    const own = new TitanClient({ endpoints: [server.endpoint] }, server.ports);
    await own.put("k", "1");
    expect(await client.get("k")).toBe("1");
    await own.close();
  });

  test("works with the adapters", async () => {
    const storage = createStorage({ driver: titanDriver({ client, base: "app" }) });
    await storage.setItem("theme", { dark: true });
    expect(await storage.getItem("theme")).toEqual({ dark: true });
    expect(await keysOf()).toHaveLength(1);
  });

  test("closes its clients when it is closed, and disposed of", async () => {
    await server.close();
    await server.close();
    expect(await failureOf(client.get("k"))).toMatchObject({ code: "CLIENT_CLOSED" });
  });

  test("enforces the configured limits", async () => {
    await using small = createTestServer({ maxValueBytes: 3, shards: 1, maxBatchOperations: 1 });
    const of = small.client();
    expect(await failureOf(of.put("k", "1234"))).toMatchObject({
      reason: "VALUE_TOO_LARGE",
      metadata: { limit: "3", actual: "4" },
    });
    const puts = ["a", "b"].map((key) => ({ type: "put", key, value: "" }) as const);
    expect(await failureOf(of.batch(puts))).toMatchObject({ reason: "BATCH_TOO_LARGE" });
  });

  test("refuses unknown options", () => {
    expect(() => createTestServer({ shards: 0 })).toThrow(RangeError);
    expect(() => createTestServer({ nodes: 3 } as object)).toThrow('no option "nodes"');
  });

  test("is empty after clear(), notifies watches, and keeps increasing its revisions", async () => {
    const { revision } = await client.put("k", "1");
    await client.admin.createKeyspace("other");
    await using watch = client.watch();
    await watch.next();
    server.failNext({ times: 100 });
    server.clear();
    expect(await keysOf()).toEqual([]);
    expect((await watch.next()).value).toMatchObject({ type: "delete", key: "k" });
    expect(await client.admin.listKeyspaces()).toHaveLength(1);
    expect((await client.put("k", "1")).revision).toBeGreaterThan(revision);
  });
});

describe("the test server's clock", () => {
  test("can be advanced, which expires keys", async () => {
    await client.put("k", "1", { ttlMs: 60_000 });
    await server.advance(30_000);
    expect(await client.getEntry("k")).toMatchObject({ value: "1" });
    await server.advance(30_000);
    expect(await client.get("k")).toBeUndefined();
    expect(await keysOf()).toEqual([]);
  });

  test("can be frozen, which makes TTLs exact", async () => {
    await using still = createTestServer({ clock: "stopped" });
    const of = still.client();
    await of.put("k", "1", { ttlMs: 1_000 });
    await still.advance(1);
    expect(await of.getEntry("k")).toMatchObject({ ttlMs: 999 });
    await still.advance(998);
    expect(await of.get("k")).toBe("1");
    await still.advance(1);
    expect(await of.get("k")).toBeUndefined();
  });

  test("advances step by step, so that keys expire and are reported in order", async () => {
    await client.put("{x}late", "1", { ttlMs: 2_000_000 });
    await client.put("{x}early", "1", { ttlMs: 1_000_000 });
    await using watch = client.watch();
    await watch.next();
    await server.advance(3_600_000);
    const reported: unknown[] = [];
    while (reported.length < 2) {
      const { value: event } = await watch.next();
      if (event?.type !== "progress") reported.push(event);
    }
    expect(reported).toMatchObject([
      { type: "expire", key: "{x}early" },
      { type: "expire", key: "{x}late" },
    ]);
  });

  test("lets a live holder renew its lock, and frees the lock of a dead holder", async () => {
    const lock = await client.lock("l", { ttlMs: 10_000 });
    await server.advance(3_600_000);
    expect(lock.signal.aborted).toBe(false);
    const other = server.client();
    expect(await other.tryLock("l")).toBeUndefined();
    await client.close();
    const waiting = other.lock("l", { timeoutMs: 60_000 });
    await server.advance(15_000);
    expect((await waiting).token).toBeGreaterThan(lock.token);
  });

  test("follows the fake timers of a test runner", async () => {
    vi.useFakeTimers();
    try {
      await client.put("k", "1", { ttlMs: 60_000 });
      vi.advanceTimersByTime(59_999);
      expect(await client.get("k")).toBe("1");
      vi.advanceTimersByTime(1);
      expect(await client.get("k")).toBeUndefined();
      await client.put("k", "2", { ttlMs: 60_000 });
      await server.advance(60_000);
      expect(await client.get("k")).toBeUndefined();
    } finally {
      vi.useRealTimers();
    }
  });

  test("can be replaced by a custom clock", async () => {
    const time = { nowMs: 5 };
    const clock = { monotonicMs: () => time.nowMs, schedule: () => () => undefined };
    await using own = createTestServer({ clock });
    const of = own.client();
    await of.put("k", "1", { ttlMs: 10 });
    time.nowMs = 15;
    expect(await of.get("k")).toBeUndefined();
  });
});

describe("an injected failure", () => {
  test.each([
    ["applied", "unknown", "1"],
    ["unknown", "unknown", undefined],
    ["not-applied", "not-applied", undefined],
  ] as const)(
    "with the outcome %s is reported as %s, and leaves the value %s",
    async (outcome, reported, left) => {
      server.failNext({ method: "put", outcome });
      const failure = await failureOf(server.client(ONCE).put("k", "1"));
      expect(failure).toMatchObject({ code: "CLIENT_UNAVAILABLE", outcome: reported });
      expect(await client.get("k")).toBe(left);
    },
  );

  test("is retried by the client whenever a real one would be", async () => {
    server.failNext({ method: "get", times: 2 });
    expect(await client.get("k")).toBeUndefined();
    server.failNext({ method: "put", reason: "NOT_LEADER" });
    await client.put("k", "1");
    server.failNext({ method: "scan" });
    expect(await keysOf()).toEqual(["k"]);
  });

  test("has the error code and outcome that correspond to its reason", async () => {
    server.failNext({ reason: "DISK_FULL", method: "increment" });
    expect(await failureOf(server.client(ONCE).increment("k"))).toMatchObject({
      code: "CLIENT_RESOURCE_EXHAUSTED",
      reason: "DISK_FULL",
      outcome: "not-applied",
      retryAfterMs: 5_000,
    });
    server.failNext({ reason: "TIMED_OUT", outcome: "applied" });
    const late = await failureOf(server.client({ exactlyOnce: false }).put("k", "1"));
    expect(late).toMatchObject({ code: "CLIENT_TIMEOUT", outcome: "unknown" });
    expect(await client.get("k")).toBe("1");
  });

  test("is injected the requested number of times into the matching calls, in order", async () => {
    server.failNext({ method: "delete", reason: "NOT_A_COUNTER", times: 2 });
    server.failNext({ method: "delete", reason: "TOO_STALE" });
    await client.put("k", "1");
    const reasons: unknown[] = [];
    for (let call = 0; call < 3; call += 1) {
      reasons.push((await failureOf(client.delete("k"))).reason);
    }
    expect(reasons).toEqual(["NOT_A_COUNTER", "NOT_A_COUNTER", "TOO_STALE"]);
    expect(await client.delete("k")).toBe(true);
  });

  test("can be injected indefinitely, until clear()", async () => {
    server.failNext({ reason: "NOT_A_COUNTER", times: Number.POSITIVE_INFINITY });
    for (let call = 0; call < 20; call += 1) await failureOf(client.increment("n"));
    server.clear();
    expect(await client.increment("n")).toMatchObject({ value: 1 });
    expect(() => server.failNext({ times: 0 })).toThrow(RangeError);
    expect(() => server.delay(-1)).toThrow(RangeError);
    await expect(async () => server.advance(0.5)).rejects.toThrow(RangeError);
  });

  test.each([
    [{ method: "set" }, 'has no method "set"'],
    [{ method: "pipeline" }, 'has no method "pipeline"'],
    [{ methd: "put" }, 'has no option "methd"'],
    [{ outcome: "aplied" }, 'has no outcome "aplied"'],
  ])("is refused as %j, and fails no call", async (failure, message) => {
    expect(() => server.failNext(failure as never)).toThrow(message);
    await server.client(ONCE).put("k", "1");
  });

  test("affects an exactly-once write once, and the write is applied once", async () => {
    const once = server.client({ exactlyOnce: true });
    server.failNext({ method: "increment", outcome: "applied" });
    server.failNext({ method: "increment", outcome: "unknown" });
    expect(await once.increment("n")).toMatchObject({ value: 1 });
    expect(await client.get("n")).toBe("1");
    // The session is forgotten; the client opens another.
    server.clear();
    expect(await once.increment("n")).toMatchObject({ value: 1 });
  });

  test("of a refused exactly-once write is repeated on a retry", async () => {
    await client.put("n", "text");
    const once = server.client({ exactlyOnce: true });
    server.failNext({ method: "increment", outcome: "applied" });
    expect(await failureOf(once.increment("n"))).toMatchObject({ reason: "NOT_A_COUNTER" });
  });
});

describe("a test server that is slow or stopped", () => {
  test("responds late, and applies a write that timed out", async () => {
    server.delay(10_000);
    const ended = failureOf(client.put("k", "1", { timeoutMs: 1_000 }));
    await server.advance(1_000);
    expect(await ended).toMatchObject({ code: "CLIENT_TIMEOUT", outcome: "unknown" });
    server.delay(0);
    expect(await client.get("k")).toBe("1");
  });

  test("is unreachable while it is stopped, and has all its data after a restart", async () => {
    await client.put("k", "1");
    server.stop();
    server.stop();
    expect(await failureOf(server.client(ONCE).put("k", "2"))).toMatchObject({
      code: "CLIENT_UNAVAILABLE",
      outcome: "not-applied",
    });
    const patient = client.get("k");
    server.start();
    server.start();
    expect(await patient).toBe("1");
  });

  test("aborts calls in progress when it stops", async () => {
    server.delay(10_000);
    const ended = failureOf(client.put("k", "1"));
    await server.advance(0);
    server.stop();
    expect(await ended).toMatchObject({ code: "CLIENT_UNAVAILABLE", outcome: "unknown" });
  });

  test("does not interrupt a watch: it resumes where it was", async () => {
    await using watch = client.watch({ prefix: "{k}" });
    await watch.next();
    const reported: string[] = [];
    const reading = (async () => {
      for await (const event of watch) {
        if (event.type === "put" && reported.push(event.value) === 3) return;
      }
    })();
    for (const value of ["1", "2", "3"]) {
      await client.put(`{k}${value}`, value);
      server.stop();
      server.start();
    }
    await reading;
    expect(reported).toEqual(["1", "2", "3"]);
  });

  test("keeps a bounded history, beyond which a watch must start over", async () => {
    await using small = createTestServer({ historyChanges: 3 });
    const of = small.client();
    for (let n = 0; n < 4; n += 1) await of.put("k", String(n));
    const positions = Array.from({ length: 16 }, (_, shard) => ({ shard, revision: 0 }));
    const failure = await failureOf(of.watch({ from: positions }).next());
    expect(failure).toMatchObject({ code: "CLIENT_COMPACTED" });
    const oldest = JSON.parse(failure.metadata["oldest"] ?? "") as typeof positions;
    expect(oldest).toMatchObject([{ revision: 1 }]);
    await using again = of.watch({ from: oldest });
    const reported: unknown[] = [];
    while (reported.length < 3) {
      const { value: event } = await again.next();
      if (event?.type === "put") reported.push(event.value);
    }
    expect(reported).toEqual(["1", "2", "3"]);
  });
});

/** Calls give up at every step, over a network that delivers even the requests that were cancelled. */
import { onAbort, unlessAborted, waitFor } from "@titan/platform";
import { describe, expect, test } from "vitest";
import { type CallOptions, type ClientOptions, TitanClient } from "../src/index.js";
import type { Connection } from "../src/model/ports.js";
import { createTestServer } from "../src/testing/index.js";

/** Each connection, request and answer takes this long, so giving up at each millisecond meets all. */
const STEP_MS = 2;
const KEY = "key";
const ttlMs = 120_000;
const NEVER = new AbortController().signal;
const NOTHING = { value: undefined, snapshots: 0, watches: 0 };

function setUp(options: ClientOptions<"string", "string"> = {}) {
  const server = createTestServer({ clock: "stopped", shards: 1 });
  const { clock, transport } = server.ports;
  const travel = (ms = STEP_MS) => waitFor(clock, ms, undefined);
  const snapshots = new Set<string>();
  const watches = new Set<object>();
  /** The delays of the next requests, other than probes. */
  const delays: number[] = [];
  const idOf = (message: object) => Buffer.from(Reflect.get(message, "snapshotId")).toString("hex");
  const connect: typeof transport.connect = async (...args) => {
    await travel();
    const real = await transport.connect(...args);
    const deliver: Connection["call"] = async (method, request, _signal, leftMs) => {
      await travel(method === "getClusterMap" ? STEP_MS : delays.shift());
      const answer = await real.call(method, request, NEVER, leftMs);
      if (method === "openSnapshot") snapshots.add(idOf(answer));
      if (method === "releaseSnapshot") snapshots.delete(idOf(request));
      await travel();
      return answer;
    };
    return {
      isUp: () => real.isUp(),
      close() {},
      call: (method, request, signal, leftMs) =>
        unlessAborted(deliver(method, request, signal, leftMs), signal),
      scan: (request, signal) => real.scan(request, signal),
      async *watch(request, signal) {
        watches.add(request);
        onAbort(signal, () => watches.delete(request));
        await travel();
        yield* real.watch(request, signal);
      },
    };
  };
  const client = new TitanClient(
    { endpoints: [server.endpoint], maxConcurrentWatches: 1, ...options },
    { ...server.ports, transport: { connect } },
  );
  const other = server.client();
  return {
    server,
    client,
    other,
    delays,
    finish: async <T>(call: Promise<T>) => {
      return (await Promise.all([call, server.advance(200)]))[0];
    },
    taken: async () => {
      return { value: await other.get(KEY), snapshots: snapshots.size, watches: watches.size };
    },
  };
}

type Call = (client: TitanClient, limit: CallOptions, other: TitanClient) => Promise<unknown>;

const CALLS: Record<string, Call> = {
  lock: (client, limit) => client.lock(KEY, { ttlMs, ...limit }),
  async "a lock that has to wait"(client, limit, other) {
    await other.put(KEY, "another holder", { ttlMs: 7 * STEP_MS });
    return client.lock(KEY, { ttlMs, ...limit });
  },
  tryLock: (client, limit) => client.tryLock(KEY, { ttlMs, ...limit }),
  campaign: (client, limit) => client.election(KEY).campaign("me", { ttlMs, ...limit }),
  observe: (client, limit) => client.election(KEY).observe(limit)[Symbol.asyncIterator]().next(),
  "lease.put": (client, limit) => client.lease({ ttlMs }).put(KEY, "value", limit),
  snapshot: (client, limit) => client.snapshot(limit),
  "a burst of snapshots": (client, limit) =>
    Promise.all(
      Array.from({ length: 6 }, async () => void (await client.snapshot(limit)).release()),
    ),
  "a read-only transaction": (client, limit) =>
    client.transaction((tx) => tx.get(KEY), { readOnly: true, ...limit }),
  watch: (client, limit) => client.watch({ initial: true, ...limit }).next(),
  mirror: (client, limit) => client.mirror(limit),
};

describe.each(Object.entries(CALLS))(
  "an abandoned %s releases everything that it acquired",
  (_name, call) => {
    test.each([
      { by: "timeout", closes: false, exactlyOnce: false },
      { by: "timeout", closes: true, exactlyOnce: true },
      { by: "abort", closes: false, exactlyOnce: true },
      { by: "abort", closes: true, exactlyOnce: false },
      { by: "close", closes: true, exactlyOnce: false },
    ])(
      "at whatever point the caller aborts or times out: %o",
      async ({ by, closes, exactlyOnce }) => {
        for (let ms = 1; ms < 150; ms += 1) {
          const { server, client, other, finish, taken } = setUp({ exactlyOnce });
          const { clock } = server.ports;
          const stop = new AbortController();
          clock.schedule(ms, () => (by === "close" ? void client.close() : stop.abort()));
          const limit = by === "timeout" ? { timeoutMs: ms } : { signal: stop.signal };
          const failedAtMs = await finish(
            call(client, limit, other).then(
              () => undefined,
              () => {
                if (closes) void client.close();
                return clock.monotonicMs();
              },
            ),
          );
          if (failedAtMs === undefined) return expect(ms).toBeGreaterThan(2 * STEP_MS);
          expect(failedAtMs).toBeLessThanOrEqual(ms);
          expect(await taken(), `after giving up at ${ms} ms`).toEqual(NOTHING);
        }
        expect.unreachable("the call never succeeded");
      },
    );
  },
);

test.each(["lock", "lease.put", "snapshot"])(
  "a timed-out %s is undone if it reaches the server seconds later",
  async (name) => {
    const { server, client, other, delays, finish, taken } = setUp();
    await finish(client.get(KEY));
    delays.push(3_500);
    await finish(expect(CALLS[name]?.(client, { timeoutMs: 10 }, other)).rejects.toThrow());
    await server.advance(4_000);
    expect(await taken()).toEqual(NOTHING);
  },
);

test("a lock whose acquire response was lost is released after an outage", async () => {
  const { server, client, finish, taken } = setUp();
  await finish(client.get(KEY));
  server.failNext({ method: "compareAndSet", outcome: "applied" });
  server.ports.clock.schedule(5, () => server.stop());
  await finish(expect(client.lock(KEY, { ttlMs, timeoutMs: 10 })).rejects.toThrow());
  await server.advance(8_000);
  server.start();
  await server.advance(8_000);
  expect(await taken()).toEqual(NOTHING);
});

test("an abandoned lock request does not release the next holder's lock", async () => {
  const { server, client, other, delays, finish } = setUp();
  await finish(client.get(KEY));
  delays.push(3_500);
  await finish(expect(client.lock(KEY, { timeoutMs: 10 })).rejects.toThrow());
  await other.lock(KEY, { ttlMs });
  await server.advance(6_000);
  expect(await other.tryLock(KEY)).toBeUndefined();
});

test.each(["the same", "another"])(
  "the cleanup of a timed-out put keeps the key if %s lease puts it again",
  async (which) => {
    for (const losesAnswer of [false, true]) {
      const { server, client, other, finish } = setUp();
      await finish(client.get(KEY));
      const lease = client.lease();
      const next = which === "another" ? client.lease() : lease;
      if (losesAnswer) server.failNext({ method: "put", outcome: "applied" });
      await finish(lease.put(KEY, "value", { timeoutMs: 1 }).catch(() => next.put(KEY, "value")));
      await server.advance(30_000);
      expect([next.keys, await other.get(KEY)]).toEqual([[KEY], "value"]);
    }
  },
);

test.each(["timeout", "abort"])(
  "with undoAbandonedPuts: false, a lease keeps a new key whose put ended by a %s",
  async (by) => {
    const { server, client, other, finish } = setUp();
    await finish(client.get(KEY));
    const lease = client.lease({ ttlMs: 3_000, undoAbandonedPuts: false });
    const stop = new AbortController();
    server.ports.clock.schedule(1, () => stop.abort());
    const limit = by === "timeout" ? { timeoutMs: 1 } : { signal: stop.signal };
    await finish(expect(lease.put(KEY, "up", limit)).rejects.toMatchObject({ outcome: "unknown" }));
    await server.advance(10_000);
    expect([lease.keys, await other.get(KEY)]).toEqual([[KEY], "up"]);
    await finish(lease.revoke());
    expect(await other.get(KEY)).toBeUndefined();
  },
);

test("a put that arrives after its lease was revoked is always undone", async () => {
  const { server, client, delays, finish, taken } = setUp();
  await finish(client.get(KEY));
  const lease = client.lease({ ttlMs, undoAbandonedPuts: false });
  delays.push(3_500);
  await finish(expect(lease.put(KEY, "up", { timeoutMs: 10 })).rejects.toThrow());
  await finish(lease.revoke());
  await server.advance(4_000);
  expect(await taken()).toEqual(NOTHING);
});

test("undoAbandonedPuts must be a boolean", () => {
  const { client } = setUp();
  expect(() => client.lease({ undoAbandonedPuts: "no" as never })).toThrow(TypeError);
});

test("a put that never arrives does not remove another writer's equal value", async () => {
  const { server, client, other, delays, finish } = setUp();
  await finish(client.get(KEY));
  delays.push(1e9);
  await finish(expect(client.lease().put(KEY, "up", { timeoutMs: 10 })).rejects.toThrow());
  await other.put(KEY, "up");
  await server.advance(15_000);
  expect(await other.get(KEY)).toBe("up");
});

test("a repeated lease.put does not wait for the cleanup of the timed-out one", async () => {
  const { server, client, other, delays, finish } = setUp();
  const { clock } = server.ports;
  await finish(client.get(KEY));
  const lease = client.lease();
  delays.push(20, 150);
  const tookMs = lease.put(KEY, "up", { timeoutMs: 10 }).catch(async () => {
    await waitFor(clock, 30, undefined);
    const startMs = clock.monotonicMs();
    await lease.put(KEY, "up", { timeoutMs: 100 });
    return clock.monotonicMs() - startMs;
  });
  expect(await finish(tookMs)).toBeLessThan(100);
  await server.advance(30_000);
  expect([lease.keys, await other.get(KEY)]).toEqual([[KEY], "up"]);
});

test("a leased key survives a timed-out put, but is removed by an aborted delete", async () => {
  const { client, other, finish } = setUp();
  const lease = client.lease();
  await finish(lease.put(KEY, "old"));
  await finish(expect(lease.put(KEY, "new", { timeoutMs: 1 })).rejects.toThrow());
  expect(await other.get(KEY)).toBe("new");
  await finish(expect(lease.delete(KEY, { signal: AbortSignal.abort() })).rejects.toThrow());
  expect(await other.get(KEY)).toBeUndefined();
});

test("an aborted watch stops counting toward the watch limit even if it is not read again", async () => {
  const { client, finish } = setUp();
  const stop = new AbortController();
  const watch = client.watch({ signal: stop.signal });
  await finish(watch.next());
  stop.abort();
  await finish(client.watch().next());
  await expect(watch.next()).rejects.toMatchObject({ code: "CLIENT_ABORTED" });
  await expect(client.watch().next()).rejects.toMatchObject({ code: "CLIENT_OVERLOADED" });
});

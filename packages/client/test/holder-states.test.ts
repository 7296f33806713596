/** Every kind of holder, on a slow network, beside a busy program, and among many waiters. */
import { unlessAborted, waitFor } from "@titan/platform";
import { describe, expect, test } from "vitest";
import { type CallOptions, type ClientOptions, type Key, TitanClient } from "../src/index.js";
import type { Connection } from "../src/model/ports.js";
import { createTestServer } from "../src/testing/index.js";

const KEY = "key";
const ttlMs = 3_000;
const PATIENT = { timeoutMs: 600_000 };
/** For the tests that count or time requests, since a slow write with an ID gets a copy. */
const NO_COPIES = { exactlyOnce: false };
const NEVER = new AbortController().signal;

function setUp(options: ClientOptions<"string", "string"> = {}, shards = 1) {
  const server = createTestServer({ clock: "stopped", shards });
  const { clock, transport } = server.ports;
  /** How long the next requests and answers take, other than those of probes. */
  const network = { requestsMs: [] as number[], answersMs: [] as number[], defaultMs: 2 };
  const load = { running: 0, peak: 0, methods: [] as string[] };
  const travel = (delays: number[]) =>
    waitFor(clock, delays.shift() ?? network.defaultMs, undefined);
  const connect: typeof transport.connect = async (...args) => {
    const real = await transport.connect(...args);
    const deliver: Connection["call"] = async (method, request, signal, leftMs) => {
      if (method === "getClusterMap") return real.call(method, request, signal, leftMs);
      load.methods.push(method);
      load.running += 1;
      load.peak = Math.max(load.peak, load.running);
      try {
        await travel(network.requestsMs);
        const answer = await real.call(method, request, NEVER, leftMs);
        await travel(network.answersMs);
        return answer;
      } finally {
        load.running -= 1;
      }
    };
    return {
      isUp: () => real.isUp(),
      close() {},
      call: (method, request, signal, leftMs) =>
        unlessAborted(deliver(method, request, signal, leftMs), signal),
      scan: (request, signal) => real.scan(request, signal),
      watch: (request, signal) => real.watch(request, signal),
    };
  };
  const client = new TitanClient(
    { endpoints: [server.endpoint], ...PATIENT, ...options },
    { ...server.ports, transport: { connect } },
  );
  const finish = async <T>(call: Promise<T>, forMs = 200) =>
    (await Promise.all([call, server.advance(forMs)]))[0];
  return { server, clock, client, other: server.client(), network, load, finish };
}

type Holder = { readonly signal: AbortSignal } | undefined;
type Take = (client: TitanClient, key: Key, limit?: CallOptions) => Promise<Holder>;

const LOCKS: Record<string, Take> = {
  lock: (client, key, limit) => client.lock(key, { ttlMs, ...limit }),
  tryLock: (client, key, limit) => client.tryLock(key, { ttlMs, ...limit }),
  campaign: (client, key, limit) => client.election(key).campaign("me", { ttlMs, ...limit }),
};
const HOLDERS: Record<string, Take> = {
  ...LOCKS,
  async lease(client, key, limit) {
    const lease = client.lease({ ttlMs });
    await lease.put(key, "up", limit);
    return lease;
  },
};

describe.each(Object.entries(HOLDERS))("%s", (_name, take) => {
  test.each([0.3, 0.5, 0.65, 0.8, 0.96, 1.5, 4])(
    "keeps its key if the first request took %d times the TTL to arrive",
    async (share) => {
      const { client, other, network, finish } = setUp();
      network.requestsMs.push(share * ttlMs);
      const holder = await finish(take(client, KEY), 8 * ttlMs);
      expect([holder?.signal.aborted, await other.has(KEY)]).toEqual([false, true]);
    },
  );

  test("does not resolve as the holder of a key that has expired and been taken", async () => {
    const { server, client, other, network, finish } = setUp(NO_COPIES);
    network.answersMs.push(2 * ttlMs);
    const holds = take(client, KEY, { timeoutMs: 4 * ttlMs }).then(
      (holder) => holder?.signal.aborted === false,
      () => false,
    );
    await server.advance(1.5 * ttlMs);
    expect(await other.tryLock(KEY)).toBeDefined();
    expect(await finish(holds, 4 * ttlMs)).toBe(false);
  });

  test("settles by its deadline while it confirms a late answer", async () => {
    const { clock, client, network, finish } = setUp();
    network.requestsMs.push(ttlMs, 10 * ttlMs);
    const endMs = () => clock.monotonicMs();
    const timeoutMs = ttlMs + 100;
    const startMs = clock.monotonicMs();
    const settledMs = await finish(take(client, KEY, { timeoutMs }).then(endMs, endMs), 2 * ttlMs);
    expect(settledMs - startMs).toBeLessThanOrEqual(timeoutMs);
  });

  test.each([
    { shards: 1, options: {} },
    { shards: 2, options: { exactlyOnce: true } },
    { shards: 1, options: { maxQueuedCalls: 100 } },
    { shards: 1, options: { maxWaitMs: 50 } },
  ])("is renewed while the program keeps its client's queue full: %o", async (given) => {
    const limits = { maxConcurrentCalls: 12, ...NO_COPIES, ...given.options };
    const { server, clock, client, other, network, load, finish } = setUp(limits, given.shards);
    const holder = await finish(take(client, KEY));
    network.defaultMs = 150;
    const untilMs = clock.monotonicMs() + 2 * ttlMs;
    for (let lane = 0; lane < 150; lane += 1) {
      void (async () => {
        while (clock.monotonicMs() < untilMs)
          await client.put(`bulk ${lane}`, "v").catch(() => waitFor(clock, 50, undefined));
      })();
    }
    await server.advance(2 * ttlMs);
    expect([holder?.signal.aborted, await other.has(KEY)]).toEqual([false, true]);
    expect(load.peak).toBeLessThanOrEqual(limits.maxConcurrentCalls);
  });

  test("keeps its key when the program reuses the key's buffer", async () => {
    const { server, client, other, finish } = setUp();
    const key = Buffer.from(KEY);
    const taking = take(client, key);
    key.fill("x");
    const holder = await finish(taking);
    await server.advance(3 * ttlMs);
    expect([holder?.signal.aborted, await other.has(KEY)]).toEqual([false, true]);
    await finish(client.close());
    expect(await other.count()).toBe(0);
  });
});

test.each(Object.entries(LOCKS))(
  "%s takes its key again if it expired before the answer arrived",
  async (_name, take) => {
    const { client, other, network, finish } = setUp();
    network.answersMs.push(2 * ttlMs);
    const holder = await finish(take(client, KEY), 5 * ttlMs);
    expect([holder?.signal.aborted, await other.has(KEY)]).toEqual([false, true]);
  },
);

test.each(Object.entries(LOCKS))(
  "%s leaves nothing behind if it gives up while it confirms a late answer",
  async (_name, take) => {
    const { client, other, network, finish } = setUp(NO_COPIES);
    network.requestsMs.push(ttlMs, 100);
    const taking = take(client, KEY, { timeoutMs: ttlMs + 50 });
    await finish(expect(taking).rejects.toMatchObject({ code: "CLIENT_TIMEOUT" }), ttlMs + 200);
    expect(await other.has(KEY)).toBe(false);
  },
);

describe.each(Object.entries(LOCKS))("%s on a link that stays slow", (_name, take) => {
  test.each([0.65, 0.7, 0.94, 0.96, 0.99, 1.01, 1.5])(
    "leaves the lock to others if a round trip takes %d times the TTL",
    async (share) => {
      const { server, client, other, network, finish } = setUp();
      network.defaultMs = (share * ttlMs) / 2;
      take(client, KEY).catch(() => undefined);
      await server.advance(ttlMs);
      expect(await other.has(KEY)).toBe(true);
      const lock = await finish(other.lock(KEY, { timeoutMs: 4 * ttlMs }), 4 * ttlMs);
      expect(lock.signal.aborted).toBe(false);
    },
  );

  test("resolves after one renewal, with a lock that has not expired", async () => {
    const { client, network, load, finish } = setUp(NO_COPIES);
    network.defaultMs = 0.35 * ttlMs;
    const taking = take(client, KEY).then((held) => [held?.signal.aborted, load.methods.length]);
    expect(await finish(taking, 2 * ttlMs)).toEqual([false, 2]);
  });

  test("gets the lock once the link has recovered", async () => {
    const { client, other, network, finish } = setUp();
    network.requestsMs.push(...Array<number>(4).fill(0.97 * ttlMs));
    const holder = await finish(take(client, KEY), 8 * ttlMs);
    expect([holder?.signal.aborted, await other.has(KEY)]).toEqual([false, true]);
  });
});

describe("behind a long queue of calls", () => {
  async function setUpBusy<T>(open: (client: TitanClient) => Promise<T>) {
    const rig = setUp({ maxConcurrentCalls: 1 });
    const held = await rig.finish(open(rig.client));
    rig.network.defaultMs = 200;
    for (let call = 0; call < 300; call += 1) rig.client.get("other").catch(() => undefined);
    return { ...rig, held };
  }

  test("a put of a leased key does not hold up its renewals", async () => {
    const { held, other, finish } = await setUpBusy(async (client) => {
      const lease = client.lease({ ttlMs });
      await lease.put(KEY, "old");
      return lease;
    });
    held.put(KEY, "new").catch(() => undefined);
    await finish(Promise.resolve(), 3 * ttlMs);
    expect([held.signal.aborted, await other.get(KEY)]).toEqual([false, "new"]);
  });

  test("a snapshot stays open", async () => {
    const { held, finish } = await setUpBusy((client) => client.snapshot());
    await expect(finish(held.get(KEY), 150_000)).resolves.toBeUndefined();
  });

  test("a lock is granted although each try waits for longer than its TTL", async () => {
    const { server, client, other } = await setUpBusy(async () => undefined);
    const taking = client.lock(KEY, { ttlMs });
    for (let call = 0; call < 300; call += 1) client.get("other").catch(() => undefined);
    await server.advance(130_000);
    expect([(await taking).signal.aborted, await other.has(KEY)]).toEqual([false, true]);
  });
});

test("an abort ends a lease's put or delete that waits for an earlier write of its key", async () => {
  const { server, client, other, network, finish } = setUp();
  const lease = client.lease({ ttlMs: 60_000 });
  await finish(Promise.all([lease.put("a", "1"), lease.put("b", "1")]));
  network.requestsMs.push(5_000, 5_000);
  const slow = Promise.all([lease.put("a", "2"), lease.put("b", "2")]);
  const stop = new AbortController();
  const { signal } = stop;
  const errors: unknown[] = [];
  for (const call of [lease.put("a", "3", { signal }), lease.delete("b", { signal })])
    call.catch((error: unknown) => errors.push(error));
  await server.advance(100);
  stop.abort();
  await server.advance(1);
  expect(errors).toMatchObject([
    { code: "CLIENT_ABORTED", outcome: "not-applied" },
    { code: "CLIENT_ABORTED", outcome: "unknown" },
  ]);
  await finish(slow, 6_000);
  expect([lease.keys, await other.getMany(["a", "b"])]).toEqual([["a"], ["2", undefined]]);
});

describe("the callers that wait for one lock", () => {
  const WAITERS = 100;

  test("use one watch, and few calls for each holder", async () => {
    const { server, client, other, load, finish } = setUp({ maxConcurrentWatches: 2 });
    const first = await other.lock(KEY);
    const tokens: number[] = [];
    const work = async () => {
      await using lock = await client.lock(KEY);
      tokens.push(lock.token);
    };
    const all = Promise.all(Array.from({ length: WAITERS }, work));
    await server.advance(1_000);
    expect((await finish(client.watch().next())).value).toMatchObject({ type: "progress" });
    await first.release();
    await finish(all, 3_000);
    expect(tokens).toEqual([...new Set(tokens)].toSorted((a, b) => a - b));
    expect(load.methods.length).toBeLessThan(6 * WAITERS);
  });

  test("poll one at a time if no watch is available", async () => {
    const { server, client, other, load, finish } = setUp({ maxConcurrentWatches: 1 });
    await finish(client.watch().next());
    const first = await other.lock(KEY);
    const work = async () => (await client.lock(KEY)).release();
    const all = Promise.all(Array.from({ length: WAITERS }, work));
    await server.advance(2_000);
    expect(load.methods.length).toBeLessThan(2 * WAITERS);
    await first.release();
    await finish(all, WAITERS * 150);
  });

  test("stop polling once a watch is available and another caller arrives", async () => {
    const { server, client, other, load, finish } = setUp({ maxConcurrentWatches: 1 });
    const watch = client.watch();
    await finish(watch.next());
    await other.lock(KEY);
    client.lock(KEY).catch(() => undefined);
    await server.advance(500);
    await watch.return?.();
    client.lock(KEY).catch(() => undefined);
    await server.advance(500);
    const calls = load.methods.length;
    await server.advance(2_000);
    expect(load.methods.length).toBe(calls);
  });

  test("are not held up by one that gives up, at whatever moment", async () => {
    for (let abortMs = 0; abortMs < 8; abortMs += 1) {
      const { server, clock, client, other, finish } = setUp();
      const first = await other.lock(KEY, { ttlMs: 600_000 });
      const stop = new AbortController();
      const impatient = client.lock(KEY, { signal: stop.signal }).then((lock) => lock.release());
      impatient.catch(() => undefined);
      const patient = client.lock(KEY, { timeoutMs: 3_000 });
      await server.advance(100);
      clock.schedule(abortMs, () => stop.abort());
      await first.release();
      await finish(patient, 3_000);
    }
  });

  test("do not include those of the same key in another keyspace", async () => {
    const { server, client, other, finish } = setUp();
    await other.admin.createKeyspace("second");
    await other.lock(KEY, { ttlMs: 600_000 });
    const held = await other.keyspace("second").lock(KEY, { ttlMs: 600_000 });
    client.lock(KEY).catch(() => undefined);
    const waiting = client.keyspace("second").lock(KEY, { timeoutMs: 1_000 });
    await server.advance(100);
    await held.release();
    await finish(waiting, 1_000);
  });
});

/** The fetch client with its defaults, on a pool whose connections have died while idle. */
import { beforeEach, describe, expect, test, vi } from "vitest";
import { toFrame } from "../../src/fetch/frames.js";
import { TitanClient } from "../../src/fetch/index.js";
import { Liveness } from "../../src/fetch/liveness.js";

const OK = toFrame(Buffer.from("grpc-status:0\r\n")).fill(0x80, 0, 1);

beforeEach(() => {
  vi.useFakeTimers();
  return () => void vi.useRealTimers();
});

/** Each request takes a dead connection for as long as there are any. */
async function afterIdling(dead: number, death: string) {
  const pool = { dead: 0, requests: 0 };
  const fetch = async (to: string): Promise<Response> => {
    pool.requests += 1;
    // A frozen node behind a balancer leaves others to answer the probes.
    const isSpared = death === "frozen" && to.endsWith("/GetClusterMap");
    if (!isSpared && pool.dead-- > 0) {
      if (death === "reset") throw new TypeError("fetch failed");
      await new Promise(() => {});
    }
    const body = Buffer.concat([toFrame(Buffer.of()), OK]);
    return new Response(body, {
      headers: { "content-type": "application/grpc-web+proto", "titan-cluster-id": "c0" },
    });
  };
  const schedule = (delayMs: number, callback: () => void) => {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  };
  const client = new TitanClient(
    { url: "https://kv.example.com", fetch },
    {
      clock: { monotonicMs: () => Date.now(), schedule },
      random: { nextInt: (bound) => bound - 1 },
    },
  );
  await client.put("k", "v");
  await vi.advanceTimersByTimeAsync(60_000);
  return { client, pool: Object.assign(pool, { dead, requests: 0 }) };
}

async function settle(calls: Promise<unknown>[]): Promise<string[]> {
  const all = Promise.allSettled(calls);
  await vi.advanceTimersByTimeAsync(5_000);
  return (await all).map((one) => (one.status === "fulfilled" ? "ok" : String(one.reason)));
}

describe.each<[string, (client: TitanClient) => Promise<unknown>]>([
  ["a read", (client) => client.get("k")],
  ["a write", (client) => client.put("k", "v")],
  ["a write without an id", (client) => client.admin.createKeyspace("a")],
  ["a scan", (client) => client.scan()[Symbol.asyncIterator]().next()],
])("%s", (_what, call) => {
  test.each([
    [1, "silent", 1],
    [64, "silent", 1],
    [64, "silent", 4],
    [1, "reset", 1],
    [64, "reset", 1],
    [64, "reset", 4],
  ])(
    "succeeds despite %i %s pooled connections, with %i calls at a time",
    async (dead, death, length) => {
      const { client } = await afterIdling(dead, death);
      const calls = Array.from({ length }, () => call(client));
      expect(await settle(calls)).toEqual(calls.map(() => "ok"));
    },
  );
});

test("a write succeeds although a load balancer picks a frozen node four times", async () => {
  const { client } = await afterIdling(4, "frozen");
  expect(await settle([client.put("k", "v")])).toEqual(["ok"]);
});

test("a healthy connection pool is probed only before the first write without a write ID", async () => {
  const { client, pool } = await afterIdling(0, "silent");
  await client.admin.createKeyspace("a");
  await client.admin.createKeyspace("b");
  await vi.advanceTimersByTimeAsync(60_000);
  await client.put("k", "v");
  expect(pool.requests).toBe(4);
});

test("only one of many concurrent calls probes the connections to an unresponsive server", async () => {
  const { client, pool } = await afterIdling(Infinity, "silent");
  await settle(Array.from({ length: 10 }, () => client.get("k")));
  expect(pool.requests).toBeLessThan(2 * 121);
});

test("a browser's slow call is interrupted for probes only once", async () => {
  const options = { isBrowser: true, retry: { maxAttempts: Infinity } };
  const schedule = (delayMs: number, callback: () => void) => {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  };
  const liveness = new Liveness(options as never, { monotonicMs: () => Date.now(), schedule });
  const { signal } = new AbortController();
  const never = new Promise<never>(() => {});
  const tries: AbortSignal[] = [];
  while (tries.length < 2) {
    void liveness.interruptibly(signal, (end) => (tries.push(end), never));
    await settle([
      liveness.check(
        () => never,
        signal,
        () => false,
      ),
    ]);
    liveness.heard();
  }
  expect(tries.map(({ aborted }) => aborted)).toEqual([true, false]);
});

test("a scan does not spend half of its time on a dead connection", async () => {
  const { client } = await afterIdling(64, "silent");
  const scan = client.scan()[Symbol.asyncIterator]().next();
  const late = vi.advanceTimersByTimeAsync(2_000).then(() => "late");
  expect(await Promise.race([scan, late])).toMatchObject({ done: true });
  await late;
});

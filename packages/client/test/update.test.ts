import { AsyncLocalStorage } from "node:async_hooks";
import { expect, onTestFinished, test, vi } from "vitest";
import { REMOVE, TitanClient } from "../src/index.js";
import { createTestServer } from "../src/testing/index.js";

function start() {
  const server = createTestServer({ clock: "stopped", maxValueBytes: 1_024 });
  onTestFinished(() => server.close());
  const methods: string[] = [];
  const client = server.client({
    interceptors: [
      ({ method }, next) => {
        methods.push(method);
        return next();
      },
    ],
  });
  return { server, client, methods };
}

const addOne = (old = "0") => String(Number(old) + 1);
const never = () => new Promise<string>(() => {});

test("1,000 concurrent updates take four reads and one write each, and each sees the previous one's result", async () => {
  const { client, methods } = start();
  const values = await Promise.all(Array.from({ length: 1_000 }, () => client.update("n", addOne)));
  expect(values).toEqual(values.map((_, at) => String(at + 1)));
  const count = (name: string) => methods.filter((method) => method === name).length;
  expect([count("get"), count("compareAndSet")]).toEqual([4, 1_000]);
});

test("no update is lost when several clients update the same key", async () => {
  const { server, client } = start();
  await Promise.all(Array.from({ length: 20 }, () => server.client().update("n", addOne)));
  expect(await client.get("n")).toBe("20");
});

test("no update is lost or applied twice when several clients send chains", async () => {
  const { server, client } = start();
  const clients = Array.from({ length: 5 }, () => server.client());
  const values = await Promise.all(
    clients.flatMap((one) => Array.from({ length: 50 }, () => one.update("n", addOne))),
  );
  expect([new Set(values).size, await client.get("n")]).toEqual([250, "250"]);
});

test("an update that writes nothing is not answered with a value that was never stored", async () => {
  const { server, client } = start();
  let hasInterfered = false;
  const interfere = async (old?: string) => {
    if (!hasInterfered) await server.client().put("n", "100");
    hasInterfered = true;
    return addOne(old);
  };
  const changes = [interfere, () => undefined, addOne];
  const values = await Promise.all(changes.map((change) => client.update("n", change)));
  expect(values).toEqual(["101", "101", "102"]);
});

test("a slow update does not block others, and reruns only if they changed the value", async () => {
  const { server, client } = start();
  const slow = vi.fn(async (old?: string) => {
    await new Promise<void>((resolve) => server.ports.clock.schedule(1_000, resolve));
    return addOne(old);
  });
  const updates = Promise.all([client.update("n", slow), client.update("n", addOne)]);
  await server.advance(3_000);
  expect(await updates).toEqual(["2", "1"]);
  expect(slow.mock.calls).toEqual([[undefined], ["1"]]);
});

test("100 hung update functions do not use up the timeout of the update queued behind them", async () => {
  const { server, client } = start();
  const changes = [...Array.from({ length: 100 }, () => never), addOne];
  const results = Promise.allSettled(changes.map((change) => client.update("n", change)));
  await server.advance(5_000);
  expect((await results).at(-1)).toMatchObject({ value: "1" });
});

test("each update function runs in its own caller's async context", async () => {
  const { client } = start();
  const user = new AsyncLocalStorage<string>();
  onTestFinished(() => user.disable());
  const sign = () => client.update("k", (old = "") => `${old}${user.getStore()};`);
  await Promise.all([user.run("ada", sign), user.run("grace", sign)]);
  expect(await client.get("k")).toBe("ada;grace;");
});

test("nothing is written for an update function that blocks beyond its deadline", async () => {
  const { server } = start();
  let blockedMs = 0;
  const clock: typeof server.ports.clock = {
    monotonicMs: () => server.ports.clock.monotonicMs() + blockedMs,
    schedule: (delayMs, run) => server.ports.clock.schedule(delayMs, run),
  };
  await using client = new TitanClient(
    { endpoints: [server.endpoint] },
    { ...server.ports, clock },
  );
  const block = () => {
    blockedMs = 6_000;
    return "late";
  };
  const result = client.update("k", block).catch((error: unknown) => error);
  await server.advance(5_000);
  expect(await result).toMatchObject({ code: "CLIENT_TIMEOUT", outcome: "not-applied" });
  expect(await client.has("k")).toBe(false);
});

test("an update that was reported as not applied is left out of the batched write", async () => {
  const { client } = start();
  const stop = new AbortController();
  const aborted = client.update("k", () => "a", { signal: stop.signal });
  const other = client.update("k", (old = "") => {
    stop.abort();
    return `${old}b`;
  });
  await expect(aborted).rejects.toMatchObject({ code: "CLIENT_ABORTED", outcome: "not-applied" });
  expect([await other, await client.get("k")]).toEqual(["b", "b"]);
});

test("a value that is too large fails its own update only", async () => {
  const { client } = start();
  const results = await Promise.allSettled([
    client.update("k", addOne),
    client.update("k", () => "x".repeat(2_000)),
  ]);
  expect(results).toMatchObject([{ value: "1" }, { reason: { code: "CLIENT_INVALID_ARGUMENT" } }]);
});

test("an update whose response is lost is applied only once, with or without a write ID", async () => {
  const { server, client } = start();
  server.failNext({ method: "compareAndSet", outcome: "applied" });
  const plain = server.client({ exactlyOnce: false });
  await expect(plain.update("n", addOne)).rejects.toMatchObject({ outcome: "unknown" });
  expect(await client.get("n")).toBe("1");
  server.failNext({ method: "compareAndSet", outcome: "applied" });
  await Promise.all([client.update("n", addOne), server.advance(1_000)]);
  expect(await client.get("n")).toBe("2");
});

test("update keeps a key's expiry, unless it sets a TTL or the key was removed in between", async () => {
  const { server, client } = start();
  await client.update("n", addOne, { ttlMs: 1_000 });
  await server.advance(400);
  await client.update("n", addOne);
  expect(await client.getEntry("n")).toMatchObject({ value: "2", ttlMs: 600 });
  await Promise.all([client.update("n", () => REMOVE), client.update("n", addOne)]);
  await server.advance(1_000);
  expect(await client.get("n")).toBe("1");
});

test("the number of pending updates is bounded, and closing the client ends them", async () => {
  const client = start().server.client({ maxConcurrentCalls: 1, maxQueuedCalls: 1 });
  const results = Promise.allSettled([1, 2, 3].map(() => client.update("k", never)));
  await client.close();
  const codes = ["CLIENT_CLOSED", "CLIENT_CLOSED", "CLIENT_OVERLOADED"];
  expect(await results).toMatchObject(codes.map((code) => ({ reason: { code } })));
});

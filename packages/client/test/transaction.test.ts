/** What the SDK adds to the shared transaction loop. See also packages/backend-tests/test/transactions.long.test.ts. */
import * as fc from "fast-check";
import { beforeEach, expect, test, vi } from "vitest";
import type { Interceptor, Transaction } from "../src/index.js";
import { createTestServer, type TestServer } from "../src/testing/index.js";

let server: TestServer;
beforeEach(() => {
  server = createTestServer({ clock: "stopped" });
  return () => server.close();
});

async function append(tx: Transaction): Promise<number> {
  for (const key of ["a", "b"]) tx.put(key, `${(await tx.get(key)) ?? ""}x`);
  return tx.attempt;
}

/** The result or error of a call, after its deadline has passed. */
async function ended(call: Promise<unknown>): Promise<unknown> {
  const end = call.catch((error: unknown) => error);
  await server.advance(6_000);
  return end;
}

const stored = () => server.client().getMany(["a", "b"], { consistent: true });

test.each(["applied", "unknown", "not-applied"] as const)(
  "a commit that fails as %s is sent again and applied once, without exactlyOnce",
  async (outcome) => {
    server.failNext({ method: "commit", outcome, times: 2 });
    expect(await ended(server.client().transaction(append))).toBe(1);
    expect(await stored()).toEqual(["x", "x"]);
  },
);

test("a transaction's callback is not rerun after a commit with an unknown outcome", async () => {
  const callback = vi.fn(append);
  server.failNext({ method: "commit", outcome: "applied", times: Infinity });
  expect(await ended(server.client().transaction(callback))).toMatchObject({ outcome: "unknown" });
  expect([callback.mock.calls.length, await stored()]).toEqual([1, ["x", "x"]]);
});

test("an expired session is replaced, unless the commit may have been applied in it", async () => {
  const client = server.client();
  await client.transaction(append);
  await server.advance(3_600_000);
  expect(await client.transaction(append)).toBe(1);
  server.failNext({ method: "commit", outcome: "applied" });
  server.failNext({ method: "commit", reason: "SESSION_EXPIRED" });
  expect(await ended(client.transaction(append))).toMatchObject({ outcome: "unknown" });
  expect(await stored()).toEqual(["xxx", "xxx"]);
});

test("a cross-shard txn that is retried after a lost response returns its original result", async () => {
  server.failNext({ method: "txn", outcome: "applied" });
  const then = ["a", "b"].map((key) => ({ type: "put", key, value: "x" }) as const);
  const call = server
    .client({ exactlyOnce: true })
    .txn({ if: [{ key: "a", exists: false }], then });
  expect(await ended(call)).toMatchObject({ succeeded: true });
});

test("interceptors see each request, and no call opens a session", async () => {
  const methods: string[] = [];
  const record: Interceptor = ({ method }, next) => next().finally(() => methods.push(method));
  const client = server.client({ interceptors: [record] });
  server.failNext({ method: "openSession", reason: "INTERNAL" });
  await client.transaction((tx) => tx.getMany(["a", "b"]));
  expect(methods).toEqual(["get", "get", "commit"]);
  expect(await client.transaction(append)).toBe(1);
});

test("a transaction's error names an unreachable cluster as the cause", async () => {
  server.stop();
  const error = await ended(server.client().transaction(append));
  expect(error).toMatchObject({ code: "CLIENT_UNAVAILABLE", outcome: "not-applied" });
});

test("callers that queue for a key until their deadline all learn their outcome", async () => {
  const client = server.client({ timeoutMs: 1_000 });
  server.delay(23);
  const calls = Array.from({ length: 30 }, () =>
    client.transaction(append).then(
      () => "applied",
      ({ code, outcome }) => `${code} ${outcome}`,
    ),
  );
  const ends = (await ended(Promise.all(calls))) as string[];
  server.delay(0);
  expect(new Set(ends)).toEqual(new Set(["applied", "CLIENT_TIMEOUT not-applied"]));
  expect((await stored())[0]).toHaveLength(ends.filter((end) => end === "applied").length);
});

test("a read-only transaction finishes although its keys change during every run", async () => {
  const client = server.client();
  await client.transaction(append);
  const seen = await client.transaction(
    async (tx) => {
      const values = await tx.getMany(["a", "absent"]);
      await server.client().transaction(append);
      for await (const { value } of tx.entries()) values.push(value);
      return values;
    },
    { maxAttempts: 2 },
  );
  expect(seen).toEqual(["xx", undefined, "xx", "xx"]);
});

test("a read-only transaction's result reflects one consistent state of the keys", async () => {
  const key = fc.constantFrom("a", "b", "c", "d");
  const range = fc.record(
    { gte: key, lt: key, reverse: fc.boolean(), limit: fc.nat(3) },
    { requiredKeys: [] },
  );
  const reads = fc.array(fc.oneof(key, range), { minLength: 1, maxLength: 4 });
  const writes = fc.array(fc.record({ type: fc.constantFrom("put", "put", "delete"), key }), {
    maxLength: 9,
    size: "max",
  });
  const client = server.client();
  let version = 0;
  const property = fc.property(reads, writes, async (steps, changes) => {
    const run = async (from: Pick<Transaction, "get" | "entries">, after?: () => Promise<void>) => {
      const seen: unknown[] = [];
      for (const step of steps) {
        if (typeof step === "string") seen.push(await from.get(step));
        else for await (const { value } of from.entries(step)) seen.push(value);
        seen.push("|");
        await after?.();
      }
      return seen.join();
    };
    const states = [await run(client)];
    const change = async (): Promise<void> => {
      const next = changes[states.length - 1];
      if (next === undefined) return;
      await client.batch([{ ...next, value: `${next.key}${++version}` }]);
      states.push(await run(client));
    };
    const result = await client.transaction((tx) => run(tx, tx.attempt < 4 ? change : undefined));
    expect(states).toContain(result);
  });
  const { TITAN_RUNS = 40 } = process.env;
  await fc.assert(property, { numRuns: Number(TITAN_RUNS) });
});

test("a transaction over the server's size limit fails with TRANSACTION_TOO_LARGE", async () => {
  await using small = createTestServer({ maxBatchOperations: 3 });
  const refusal = {
    code: "CLIENT_INVALID_ARGUMENT",
    reason: "TRANSACTION_TOO_LARGE",
    outcome: "not-applied",
  };
  await expect(small.client().transaction(append)).rejects.toMatchObject(refusal);
});

test("a timeout after conflicts names the key", async () => {
  const client = server.client({ timeoutMs: 200 });
  server.delay(7);
  const call = client.transaction((tx) => append(tx).then(() => client.put("b", "")));
  const message = expect.stringContaining('conflicts on "b"');
  expect(await ended(call)).toMatchObject({
    code: "CLIENT_TIMEOUT",
    outcome: "not-applied",
    message,
  });
});

test("closing the client ends running and later transactions", async () => {
  const client = server.client();
  const running = client.transaction(() => new Promise(() => {})).catch((error) => error);
  await client.close();
  const closed = { code: "CLIENT_CLOSED", outcome: "not-applied" };
  expect([await running, await ended(client.transaction(() => 1))]).toMatchObject([closed, closed]);
});

test("range reads queue instead of exceeding maxConcurrentScans", async () => {
  const client = server.client({ maxConcurrentScans: 2 });
  const calls = Array.from({ length: 20 }, () => client.transaction((tx) => tx.entries().next()));
  expect(await Promise.all(calls)).toHaveLength(20);
});

test.each([{ consistency: "stale" }, { r: 1 }, { consistent: "yes" }])(
  "a consistent read refuses the options %o",
  async (options) => {
    const call = server.client().getMany(["a"], { consistent: true, ...(options as object) });
    await expect(call).rejects.toThrow(TypeError);
  },
);

test("a put can keep a key's expiry, and the transaction reruns if the key expires meanwhile", async () => {
  const client = server.client();
  await client.put("n", "", { ttlMs: 100 });
  const extend = async (tx: Transaction): Promise<number> => {
    const entry = await tx.getEntry("n");
    await server.advance(40);
    tx.put("n", `${entry?.value ?? ""}x`, { initialTtlMs: 500 });
    return tx.attempt;
  };
  expect([await client.transaction(extend), await client.transaction(extend)]).toEqual([1, 1]);
  expect(await client.getEntry("n")).toMatchObject({ value: "xx", ttlMs: 20 });
  expect(await client.transaction(extend)).toBe(2);
  expect(await client.getEntry("n")).toMatchObject({ value: "x", ttlMs: 500 });
});

test("a read-only transaction finishes although each attempt reads a different key", async () => {
  const client = server.client();
  const slots = ["blue", "green", "red"];
  let switches = 0;
  const switchSlot = async (): Promise<void> => {
    const slot = slots[++switches % slots.length] as string;
    await server.client().transaction((tx) => [tx.put("live", slot), tx.put(slot, `${switches}`)]);
  };
  await switchSlot();
  const follow = async (tx: Transaction): Promise<string | undefined> => {
    const value = await tx.get((await tx.get("live")) as string);
    await switchSlot();
    return value;
  };
  expect(await client.transaction(follow, { maxAttempts: 4 })).toBe("4");
});

test("a mock of transaction() may pass a Transaction object", async () => {
  const client = server.client();
  const tx = { attempt: 7 } as Transaction;
  const fakes: Pick<typeof client, "transaction">[] = [
    { transaction: async (callback) => callback(tx) },
    {
      transaction: async <T>(callback: (given: Transaction) => T | PromiseLike<T>) => callback(tx),
    },
    { transaction: (callback, options) => client.transaction(callback, options) },
  ];
  const attempts = fakes.map((fake) => fake.transaction((given) => given.attempt));
  expect(await Promise.all(attempts)).toEqual([7, 7, 1]);
  expect(await client.transaction((given) => given.getEntry("none"))).toBeUndefined();
  expect(await client.transaction<unknown>((given) => given.getEntry("none"))).toBeUndefined();
});

test("without a pipeline, many keys are read in one request, unless it is too large", async () => {
  const methods: string[] = [];
  const record: Interceptor = (call, next) => {
    methods.push(call.method);
    return next();
  };
  const client = server.client({ pipelining: false, interceptors: [record] });
  const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
  await server.client().put("k1", "one");
  const read = () => client.transaction((tx) => tx.getMany(keys));
  const expected = keys.map((key) => (key === "k1" ? "one" : undefined));
  expect([await read(), methods]).toEqual([expected, ["getMany", "commit"]]);
  server.failNext({ method: "getMany", reason: "RESPONSE_TOO_LARGE" });
  expect(await read()).toEqual(expected);
  expect(methods.filter((method) => method === "get")).toHaveLength(20);
});

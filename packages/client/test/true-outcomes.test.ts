/** What a call reports when a callback, or one of its steps, fails. */
import { expect, test, vi } from "vitest";
import { deleteEach } from "../src/call/many.js";
import { ClientError, type Interceptor } from "../src/index.js";
import { openTelemetry } from "../src/opentelemetry/index.js";
import { createTestServer } from "../src/testing/index.js";

const refusal = new ClientError({ code: "CLIENT_TIMEOUT", outcome: "not-applied", message: "no" });
const REFUSED = { reason: "KEYSPACE_UNKNOWN" } as const;
const UNKNOWN = { outcome: "unknown" };
const newServer = () => createTestServer({ clock: "stopped" });
const spyOnWarnings = () => vi.spyOn(process, "emitWarning").mockReturnValue();

test.each([new Error("bug"), refusal, Object.create(null) as Error])(
  "an interceptor that throws after a write changes no result (%#)",
  async (thrown) => {
    await using server = newServer();
    using warnings = spyOnWarnings();
    const attempts: number[] = [];
    const count: Interceptor = async (_call, next) => void attempts.push((await next()).attempts);
    const broken: Interceptor = (_call, next) => next().then(() => Promise.reject(thrown));
    const client = server.client({ interceptors: [openTelemetry(), count, count, broken] });
    expect(await client.increment("n")).toMatchObject({ value: 1 });
    expect(await client.take({ prefix: "n" })).toMatchObject([{ key: "n" }]);
    // Two interceptors each see the increment, and the two requests of the take.
    expect(attempts).toEqual([1, 1, 1, 1, 1, 1]);
    await expect(client.get("n")).rejects.toBe(thrown);
    expect(warnings).toHaveBeenCalledOnce();
  },
);

test("an interceptor can translate an error, but not hide an unknown outcome", async () => {
  await using server = newServer();
  using warnings = spyOnWarnings();
  const put = (outcome: "applied" | "not-applied", translate: (cause: unknown) => Error) => {
    server.failNext({ method: "put", reason: "INTERNAL", outcome });
    const interceptor: Interceptor = (_call, next) =>
      next().catch((error: unknown) => Promise.reject(translate(error)));
    return server.client({ interceptors: [interceptor] }).put("k", "v");
  };
  await expect(put("not-applied", () => new Error("mine"))).rejects.toThrow("mine");
  await expect(put("applied", (cause) => new Error("mine", { cause }))).rejects.toThrow("mine");
  await expect(put("applied", () => new Error("mine"))).rejects.toMatchObject(UNKNOWN);
  await expect(put("applied", () => refusal)).rejects.toMatchObject(UNKNOWN);
  expect(warnings).toHaveBeenCalledTimes(2);
});

test("a write that an interceptor abandons either has an unknown outcome or is never sent", async () => {
  await using server = newServer();
  const impatient: Interceptor = (_call, next) => Promise.race([next(), Promise.reject(refusal)]);
  const slow: Interceptor = async (_call, next) => {
    await server.advance(0);
    return next();
  };
  const sent = server.client({ interceptors: [impatient] }).put("sent", "v");
  await expect(sent).rejects.toMatchObject({ ...UNKNOWN, cause: refusal });
  const held = server.client({ interceptors: [impatient, slow] }).put("held", "v");
  await expect(held).rejects.toBe(refusal);
  await server.advance(0);
  await server.advance(0);
  expect(await server.client().getMany(["sent", "held"])).toEqual(["v", undefined]);
});

test("a logger that rejects, or a next() without await, leaves no unhandled rejection", async () => {
  await using server = newServer();
  using warnings = spyOnWarnings();
  const logger = (): unknown => Promise.reject(new Error("log"));
  const client = server.client({ logger, interceptors: [async (_call, next) => void next()] });
  server.failNext({ method: "put", ...REFUSED });
  await expect(client.put("k", "v")).rejects.toMatchObject(REFUSED);
  expect(warnings).toHaveBeenCalledOnce();
});

test("a lock call whose earlier attempt acquired the lock is not reported as not applied", async () => {
  await using server = newServer();
  const client = server.client();
  server.failNext({ method: "compareAndSet", reason: "INTERNAL", outcome: "applied" });
  server.failNext({ method: "compareAndSet", ...REFUSED });
  const failure = client.lock("k").catch((error: unknown) => error);
  await server.advance(1_000);
  expect(await failure).toMatchObject({ ...REFUSED, ...UNKNOWN });
  expect(await client.has("k")).toBe(true);
});

test("a lease's failed delete or revoke has an unknown outcome, because its keys still expire", async () => {
  await using server = newServer();
  const client = server.client();
  const lease = client.lease();
  for (const key of "abc") await lease.put(key, "v");
  server.failNext({ method: "compareAndSet", times: 2, ...REFUSED });
  await expect(lease.delete("a")).rejects.toMatchObject(UNKNOWN);
  await expect(lease.revoke()).rejects.toMatchObject(UNKNOWN);
  await server.advance(lease.ttlMs);
  expect(await client.getMany(["a", "b", "c"])).toEqual([undefined, undefined, undefined]);
});

test("a failed putMany reports not-applied only if none of its puts was applied", async () => {
  await using server = newServer();
  const client = server.client();
  const entries = ["a", "b"].map((key) => ({ key, value: "v" }));
  await expect(client.putMany([...entries, { key: "c", value: 1 as never }])).rejects.toThrow(
    TypeError,
  );
  server.failNext({ method: "put", times: 3, ...REFUSED });
  await expect(client.putMany(entries)).rejects.toMatchObject({ outcome: "not-applied" });
  expect(await client.getMany(["a", "b"])).toEqual([undefined, undefined]);
  await expect(client.putMany(entries)).rejects.toMatchObject(UNKNOWN);
});

test("a failed bulk delete reports not-applied only if none of its deletes was applied", async () => {
  const remove = vi.fn(async (key: string) => key === "good" || Promise.reject(refusal));
  await expect(deleteEach(["good", "\ud800"], remove)).rejects.toThrow(RangeError);
  expect(remove).not.toHaveBeenCalled();
  await expect(deleteEach(["bad"], remove)).rejects.toBe(refusal);
  await expect(deleteEach(["bad", "good"], remove)).rejects.toMatchObject(UNKNOWN);
});

test("an error says that its write was applied if only the result cannot be decoded", async () => {
  await using server = newServer();
  await server.client().put("old", "not JSON");
  const client = server.client({ values: "json" });
  const get = { type: "get", key: "old" } as const;
  const put = { type: "put", key: "new", value: 1 } as const;
  const failureOf = (call: Promise<unknown>) => call.catch((error: unknown) => error);
  const txn = (...then: (typeof get | typeof put)[]) => failureOf(client.txn({ then }));
  expect(await txn(put, get)).toMatchObject({ ...UNKNOWN, applied: true });
  expect(await txn(get)).not.toHaveProperty("applied");
  expect(await failureOf(client.take({ prefix: "old" }))).not.toHaveProperty("applied");
  server.failNext({ method: "put", reason: "INTERNAL", outcome: "applied" });
  expect(await failureOf(client.put("k", 1))).not.toHaveProperty("applied");
});

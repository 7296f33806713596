/** Options that do not exist would be without effect, and nobody would know. */
import { expect, test } from "vitest";
import { TitanClient } from "../src/index.js";
import { createTestServer } from "../src/testing/index.js";

const other = (options: object) => options as never;

test("option names from other stores are refused, with the correct name", async () => {
  const server = createTestServer();
  const titan = server.client();
  await expect(titan.put("k", "v", other({ ttl: 5 }))).rejects.toThrow(/"ttl": use ttlMs/);
  await expect(titan.put("k", "v", other({ EX: 5 }))).rejects.toThrow(/use ttlMs/);
  const put = { type: "put", key: "k", value: "v" };
  await expect(titan.batch([other({ ...put, ttl: 5 })])).rejects.toThrow(/use ttlMs/);
  await expect(titan.putMany([other({ key: "k", value: "v", ttl: 5 })])).rejects.toThrow(/ttlMs/);
  const cas = { expected: "absent", value: "v", ttl: 5 };
  await expect(titan.cas("k", other(cas))).rejects.toThrow(/use ttlMs/);
  await expect(titan.txn(other({ then: [{ ...put, expires: 5 }] }))).rejects.toThrow(/use ttlMs/);
  await expect(titan.txn(other({ else: [] }))).rejects.toThrow(
    /valid options are if, then, otherwise/,
  );
  await expect(titan.get("k", other({ timeout: 5 }))).rejects.toThrow(/use timeoutMs/);
  await expect(titan.lock("k", other({ ttl: 5 }))).rejects.toThrow(/use ttlMs/);
  expect(() => titan.scan("sess:" as never)).toThrow(/such as { prefix }/);
  expect(() => titan.scan(other({ min: "a" }))).toThrow(/"min": use gte/);
  expect(() => titan.watch(other({ match: "a*" }))).toThrow(/"match": use prefix/);
  expect(() => new TitanClient(other({ hosts: [] }))).toThrow(/"hosts": use endpoints/);
  expect(await titan.get("k")).toBeUndefined();
  await titan.close();
  await server.close();
});

test("scanned entries and watch events can be passed unchanged to write methods", async () => {
  const [from, to] = [createTestServer(), createTestServer()];
  const [titan, mirror] = [from.client(), to.client()];
  const watch = titan.watch({ prefix: "" });
  await watch.next();
  await titan.put("k", "v", { ttlMs: 60_000 });
  for await (const entry of titan.scan()) await mirror.putMany([entry]);
  expect(await mirror.get("k")).toBe("v");
  await titan.put("k", "w");
  await titan.delete("k");
  for (const value of ["v", "w", undefined]) {
    const { value: event } = await watch.next();
    await mirror.batch([event as never]);
    expect(await mirror.get("k")).toBe(value);
  }
  await Promise.all([titan.close(), mirror.close()]);
  await Promise.all([from.close(), to.close()]);
});

test("an AbortSignal from a test environment's own class cancels calls and watches", async () => {
  class OtherSignal extends EventTarget {
    aborted = false;
    reason: unknown;
  }
  const server = createTestServer();
  const titan = server.client();
  const signal = new OtherSignal();
  const watch = titan.watch({ signal: signal as never });
  expect((await watch.next()).value).toMatchObject({ type: "progress" });
  const next = watch.next();
  signal.aborted = true;
  signal.dispatchEvent(new Event("abort"));
  await expect(next).rejects.toMatchObject({ code: "CLIENT_ABORTED" });
  const late = titan.get("k", { signal: signal as never });
  await expect(late).rejects.toMatchObject({ code: "CLIENT_ABORTED" });
  await titan.close();
  await server.close();
});

test("a flag that is not a boolean is refused, and so is a wrong timeout of observe()", async () => {
  await using server = createTestServer();
  const titan = server.client();
  const first = async (open: () => AsyncIterable<unknown>) => open()[Symbol.asyncIterator]().next();
  for (const open of [
    () => titan.entries(other({ reverse: "false" })),
    () => titan.scan(other({ keysOnly: 1 })),
    () => titan.watch(other({ keysOnly: "false" })),
  ]) {
    const refusal = {
      name: "TypeError",
      message: expect.stringContaining("must be true or false"),
    };
    await expect(first(open)).rejects.toMatchObject(refusal);
  }
  const observe = (timeoutMs: unknown) => () => titan.election("e").observe(other({ timeoutMs }));
  await expect(first(observe("5"))).rejects.toThrow(TypeError);
  await expect(first(observe(0))).rejects.toThrow(RangeError);
});

test("a mirror refuses a prefix that is undefined", async () => {
  await using server = createTestServer();
  await expect(server.client().mirror({ prefix: undefined })).rejects.toThrow(
    "prefix is undefined",
  );
});

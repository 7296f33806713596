import { expect, onTestFinished, test } from "vitest";
import { createTestServer } from "../../src/testing/index.js";

function newClient() {
  const client = createTestServer().client();
  onTestFinished(() => client.close());
  return client;
}

test.each([60_000, 60_000.5, Infinity])(
  "a take that waits %d ms ignores later changes to its options object",
  async (waitMs) => {
    const client = newClient();
    const options = { prefix: "b", waitMs };
    const taken = client.take(options);
    options.prefix = "a";
    await client.put("a", "1");
    await client.put("b", "2");
    expect(await taken).toMatchObject([{ key: "b" }]);
  },
);

test("getMany takes any iterable but a string, as the stores do", async () => {
  const client = newClient();
  await client.put("a", "1");
  for (const reader of [client, await client.snapshot()]) {
    expect(await reader.getMany(new Set(["a"]) as never)).toEqual(["1"]);
    await expect(reader.getMany("a" as never)).rejects.toThrow(TypeError);
  }
});

test("a scan accepts consistent: false, as the stores do, and refuses consistent: true", async () => {
  const client = newClient();
  await client.put("a", "1");
  for (const consistent of [false, null as never] as const)
    expect((await client.keys({ consistent }).next()).value).toBe("a");
  await expect(client.keys({ consistent: true as never }).next()).rejects.toThrow(/snapshot/);
});

test("the keys that a batch or transaction gives the same TTL expire together", async () => {
  let nowMs = 0;
  let stepMs = 1;
  const clock = { monotonicMs: () => (nowMs += stepMs), schedule: () => () => undefined };
  await using server = createTestServer({ clock });
  const client = server.client();
  const puts = (prefix: string) =>
    ["1", "2", "3"].map((at) => ({
      type: "put" as const,
      key: prefix + at,
      value: "",
      ttlMs: 1e6,
    }));
  await client.batch(puts("{a}"));
  await client.batch(puts("b"));
  await client.txn({ then: puts("{c}") });
  stepMs = 0;
  for (const prefix of ["{a}", "b", "{c}"]) {
    const entries = await Promise.all(puts(prefix).map(({ key }) => client.getEntry(key)));
    const ttls = entries.map((entry) => entry?.ttlMs);
    expect(ttls, prefix).toEqual(Array(3).fill(ttls[0]));
  }
});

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

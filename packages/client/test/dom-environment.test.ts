/** Test environments with a DOM lack some of Node's globals. */
import { afterEach, expect, test, vi } from "vitest";

afterEach(() => {
  vi.unstubAllGlobals();
  vi.restoreAllMocks();
});

test("a client can be made where there are no text codecs and no setImmediate", async () => {
  for (const name of ["TextDecoder", "TextEncoder", "setImmediate"]) vi.stubGlobal(name, undefined);
  const { TitanClient } = await import("../src/index.js");
  const client = new TitanClient();
  expect(globalThis.setImmediate).toBeTypeOf("function");
  await client.close();
});

test("calls and watches work with the AbortSignal of Jest 29's jsdom", async () => {
  const missing = (): never => {
    throw new TypeError("not a function");
  };
  vi.spyOn(AbortSignal.prototype, "throwIfAborted").mockImplementation(missing);
  vi.spyOn(AbortSignal, "any").mockImplementation(missing);
  const { createTestServer } = await import("../src/testing/index.js");
  await using server = createTestServer();
  // With two endpoints the client also compares their clusters.
  const client = server.client({ endpoints: ["a", "b"], retry: { maxAttempts: 1 } });
  await using watch = client.watch({ giveUpAfterMs: 1 });
  expect((await watch.next()).value).toMatchObject({ type: "progress" });
  await client.put("key", "value");
  expect((await watch.next()).value).toMatchObject({ type: "put", value: "value" });
});

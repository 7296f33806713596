/** Some programs replace the global `Promise`, as with Bluebird. Async functions do not use it. */
import { expect, onTestFinished, test, vi } from "vitest";
import { createTestServer } from "../src/testing/index.js";

test("calls and scans work when the global Promise is replaced", async () => {
  const server = createTestServer();
  onTestFinished(() => server.close());
  onTestFinished(() => void vi.unstubAllGlobals());
  vi.stubGlobal("Promise", class<T> extends Promise<T> {});
  const client = server.client();
  await client.put("a", "1");
  await client.put("b", "2");
  const keys = client.keys();
  const rows = await Promise.all([keys.next(), keys.next(), keys.next()]);
  expect(rows.map(({ value }) => value)).toEqual(["a", "b", undefined]);
});

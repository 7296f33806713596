import { expect, onTestFinished, test } from "vitest";
import { createTestServer } from "../../src/testing/index.js";

test.each(["client", "snapshot"])("an abort ends a %s's scan within a page", async (source) => {
  const client = createTestServer().client();
  onTestFinished(() => client.close());
  await client.putMany(Object.entries({ a: "1", b: "2", c: "3" }));
  const reader = source === "client" ? client : await client.snapshot();
  const stop = new AbortController();
  // `onError` must not swallow the abort.
  const values = reader.values({ signal: stop.signal, onError: () => undefined });
  expect(await values.next()).toEqual({ done: false, value: "1" });
  stop.abort();
  await expect(values.next()).rejects.toMatchObject({
    code: "CLIENT_ABORTED",
    outcome: "not-applied",
  });
});

import { expect, test } from "vitest";
import { createTestServer } from "../src/testing/index.js";

test("a client works behind a Proxy, as tracing libraries wrap it", async () => {
  const server = createTestServer();
  await using client = server.client();
  const wrapped = new Proxy(client, {});
  await wrapped.put("key", "value");
  expect(await wrapped.get("key")).toBe("value");
});

import { expect, test } from "vitest";
import type { KeyValueStore } from "../../src/index.js";
import { createTestServer } from "../../src/testing/index.js";

test.each([false, true])("keysOnly may be a boolean variable (%s)", async (keysOnly: boolean) => {
  await using server = createTestServer();
  const client = server.client();
  const store: KeyValueStore<string> = client;
  await client.put("k", "v");
  const options = { keysOnly, initial: true };
  for (const rows of [client.watch(options), store.watch(options), client.scan({ keysOnly })]) {
    for await (const row of rows) {
      if (!("key" in row)) continue;
      expect("value" in row).toBe(!keysOnly);
      break;
    }
  }
});

/** Concurrent commits of one client are independent of each other. */
import { AsyncLocalStorage } from "node:async_hooks";
import { RECORD_WRITE } from "@titan/kv-common";
import { beforeEach, expect, test } from "vitest";
import { createTestServer, type TestServer } from "../src/testing/index.js";

let server: TestServer;
beforeEach(() => {
  server = createTestServer({ clock: "stopped" });
  return () => server.close();
});

const KEYS = Array.from({ length: 40 }, (_, at) => `{rows}${at}`);

/** The options with which a collection writes the record at `key`. */
const asRecord = (key: string): object => ({
  [RECORD_WRITE]: { group: "rows", keys: [key], bytes: 0, isOneStep: true },
});

test("concurrent writes of a collection have a revision each", async () => {
  const client = server.client();
  await Promise.all(KEYS.map((key) => client.transaction((tx) => tx.put(key, "v"), asRecord(key))));
  const entries = await Promise.all(KEYS.map((key) => client.getEntry(key)));
  expect(new Set(entries.map((entry) => entry?.revision)).size).toBe(KEYS.length);
});

test("the interceptors of a commit run in the async context of its caller", async () => {
  const storage = new AsyncLocalStorage<string>();
  const contexts = new Map<string, string | undefined>();
  const client = server.client({
    interceptors: [
      ({ method, key }, next) => {
        if (method === "commit") contexts.set(new TextDecoder().decode(key), storage.getStore());
        return next();
      },
    ],
  });
  const write = (key: string) => client.transaction((tx) => tx.put(key, "v"), asRecord(key));
  await Promise.all(KEYS.map((key) => storage.run(key, write, key)));
  expect(contexts).toEqual(new Map(KEYS.map((key) => [key, key])));
});

/** Concurrent commits of one client are independent of each other. */
import { AsyncLocalStorage } from "node:async_hooks";
import { RECORD_WRITE } from "@titan/kv-common";
import { waitFor } from "@titan/platform";
import { beforeEach, expect, onTestFinished, test } from "vitest";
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

test("concurrent writes to a collection each get their own revision", async () => {
  const client = server.client();
  await Promise.all(KEYS.map((key) => client.transaction((tx) => tx.put(key, "v"), asRecord(key))));
  const entries = await Promise.all(KEYS.map((key) => client.getEntry(key)));
  expect(new Set(entries.map((entry) => entry?.revision)).size).toBe(KEYS.length);
});

test("the interceptors of a commit run in the async context of its caller", async () => {
  const storage = new AsyncLocalStorage<string>();
  onTestFinished(() => storage.disable());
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

test("one slow commit does not stop the client from sending another close to its deadline", async () => {
  const { clock } = server.ports;
  const client = server.client({
    timeoutMs: 10_000,
    interceptors: [
      async ({ key }, next) => {
        if (new TextDecoder().decode(key) === "stuck") await waitFor(clock, 8_000);
        return next();
      },
    ],
  });
  const putAfter = (delayMs: number, key: string) =>
    client.transaction((tx) => waitFor(clock, delayMs).then(() => tx.put(key, "v")));
  const calls = [putAfter(1, "stuck"), putAfter(7_000, "healthy"), putAfter(9_000, "late")];
  await Promise.all([...calls, server.advance(11_000)]);
  expect(await client.get("late")).toBe("v");
});

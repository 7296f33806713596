import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { createTestServer } from "../src/testing/index.js";

const DOCUMENT = "d".repeat(10_000);
const entries = Array.from({ length: 300 }, (_, at) => [`doc/${at}`, DOCUMENT] as const);

/** A client whose puts wait until `release` is called, and then fail if `fails` says so. */
function held(server: ReturnType<typeof createTestServer>, fails = (_count: number) => false) {
  const puts = { begun: 0, release: () => {} };
  const released = new Promise<void>((resolve) => (puts.release = resolve));
  const client = server.client({
    interceptors: [
      async ({ method }, next) => {
        if (method !== "put") return next();
        const count = ++puts.begun;
        await released;
        if (fails(count)) throw new Error("refused");
        return next();
      },
    ],
  });
  return { client, puts };
}

test("putMany begins with a small window, and stores all entries", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const { client, puts } = held(server);
  const load = client.putMany(entries);
  await setImmediate();
  expect(puts.begun).toBe(14);
  puts.release();
  await load;
  expect(await client.count({ prefix: "doc/" })).toBe(entries.length);
});

test("a failure also ends the puts that wait for the window", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const { client, puts } = held(server, (count) => count === 1);
  const load = client.putMany(entries);
  puts.release();
  await expect(load).rejects.toThrow("refused");
  expect(puts.begun).toBe(14);
});

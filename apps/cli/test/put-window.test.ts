import type { Interceptor } from "@titan/client";
import { createTestServer } from "@titan/client/testing";
import { ManualClock } from "@titan/platform/testing";
import { expect, test } from "vitest";
import { PutWindow } from "../src/commands/put-window.js";

test.each([
  { delayMs: 100, meanwhile: "nothing", ttlMs: 60_000, late: 0 },
  { delayMs: 300, meanwhile: "nothing", ttlMs: 59_400, late: 0 },
  { delayMs: 4_000, meanwhile: "nothing", ttlMs: 55_000, late: 0 },
  { delayMs: 4_000, meanwhile: "another write", ttlMs: 5, late: 0 },
  { delayMs: 4_000, meanwhile: "a failure", ttlMs: 60_000, late: 1 },
])(
  "an imported key has the expected TTL after a put that took $delayMs ms, followed by $meanwhile",
  async (row) => {
    await using server = createTestServer({ clock: "stopped" });
    let nowMs = 0;
    const clock = Object.assign(new ManualClock(), {
      wallMs: () => nowMs,
      monotonicMs: () => nowMs,
    });
    const other = server.client();
    const client = server.client({
      keys: "bytes",
      values: "bytes",
      interceptors: [
        async ({ method }, next) => {
          if (method === "compareAndSet" && row.meanwhile === "a failure")
            throw new Error("unavailable");
          nowMs = row.delayMs;
          await next();
          if (method === "put" && row.meanwhile === "another write") await other.expire("k", 5);
        },
      ],
    });
    const call = { signal: new AbortController().signal, timeoutMs: 5_000 };
    const window = new PutWindow(client, call, clock);
    await window.add({
      line: 1,
      key: Buffer.from("k"),
      value: Buffer.from("1"),
      expiresAtMs: 60_000,
    });
    await window.settled();
    expect(window).toMatchObject({ applied: 1, late: row.late, failures: [] });
    expect(await client.getEntry("k")).toMatchObject({ ttlMs: row.ttlMs });
  },
);

test("when every put takes 300 ms, expiry times are preserved and only the first key is written twice", async () => {
  await using server = createTestServer({ clock: "stopped" });
  let nowMs = 0;
  const clock = Object.assign(new ManualClock(), { wallMs: () => nowMs, monotonicMs: () => nowMs });
  const methods: string[] = [];
  const delay: Interceptor = async ({ method }, next) => {
    methods.push(method);
    nowMs += 300;
    await server.advance(300);
    await next();
  };
  const client = server.client({ keys: "bytes", values: "bytes", interceptors: [delay] });
  const call = { signal: new AbortController().signal, timeoutMs: 5_000 };
  const window = new PutWindow(client, call, clock);
  for (const key of ["a", "b", "c"]) {
    await window.add({ line: 1, key: Buffer.from(key), value: Buffer.of(), expiresAtMs: 60_000 });
    await window.settled();
    expect(await server.client().getEntry(key)).toMatchObject({ ttlMs: 60_000 - nowMs });
  }
  expect(methods).toEqual(["put", "compareAndSet", "put", "put"]);
});

test("an expiry time shifted by a slow put is also corrected in a quorum keyspace", async () => {
  await using server = createTestServer({ clock: "stopped" });
  await server.client().admin.createKeyspace("carts", { quorum: {} });
  let nowMs = 0;
  const clock = Object.assign(new ManualClock(), { wallMs: () => nowMs, monotonicMs: () => nowMs });
  const delay: Interceptor = async (_call, next) => {
    nowMs = 300;
    await next();
  };
  const client = server
    .client({
      keys: "bytes",
      values: "bytes",
      interceptors: [delay],
    })
    .keyspace("carts");
  const window = new PutWindow(
    client,
    { signal: new AbortController().signal, timeoutMs: 5_000 },
    clock,
  );
  await window.add({ line: 1, key: Buffer.from("k"), value: Buffer.of(), expiresAtMs: 60_000 });
  await window.settled();
  expect(window).toMatchObject({ applied: 1, late: 0, failures: [] });
  expect(await client.getEntry("k")).toMatchObject({ ttlMs: 59_400 });
});

import { createTestServer } from "@titan/client/testing";
import { ManualClock } from "@titan/platform/testing";
import { expect, test } from "vitest";
import { PutWindow } from "../src/commands/put-window.js";

test.each([
  { delayMs: 1_000, meanwhile: "nothing", ttlMs: 60_000, late: 0 },
  { delayMs: 4_000, meanwhile: "nothing", ttlMs: 56_000, late: 0 },
  { delayMs: 4_000, meanwhile: "another write", ttlMs: 5, late: 0 },
  { delayMs: 4_000, meanwhile: "a failure", ttlMs: 60_000, late: 1 },
])("the deadline of a put that took $delayMs ms, followed by $meanwhile", async (row) => {
  await using server = createTestServer({ clock: "stopped" });
  let nowMs = 0;
  const clock = Object.assign(new ManualClock(), { wallMs: () => nowMs, monotonicMs: () => nowMs });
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
});

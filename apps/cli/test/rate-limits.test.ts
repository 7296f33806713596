import { ClientError } from "@titan/client";
import { ManualClock } from "@titan/platform/testing";
import { expect, test, vi } from "vitest";
import { PutWindow } from "../src/commands/put-window.js";
import type { ByteClient } from "../src/ports.js";
import { titan } from "./rig.js";

test.each([
  ...["import", "export", "batch", "scan", "del --prefix a", "queue dead mails"].map((line) => [
    line,
    "rate-limit",
  ]),
  ...["backup to", "restore from", "mget a b --non-atomic", "--json"].map((line) => [
    line,
    "rate-limit",
  ]),
  ...["get import", "put a 1", "delete a", "queue retry mails 1", "status"].map((line) => [line]),
])("'%s' opens a client that waits for %s", async (line, waitsFor) => {
  const openClient = vi.fn().mockRejectedValue(new Error("no client"));
  await titan(line.split(" "), { ports: { openClient } });
  expect(openClient).toHaveBeenCalledExactlyOnceWith(expect.anything(), waitsFor);
});

test.each([
  { successes: 4, applied: 4, failures: 0 },
  { successes: 2, applied: 2, failures: 2 },
])("an import waits for a rate limit while its puts succeed: %j", async (row) => {
  const clock = new ManualClock();
  const waiting: { resolve: (result: object) => void; reject: (error: Error) => void }[] = [];
  const put = () => new Promise((resolve, reject) => waiting.push({ resolve, reject }));
  const call = { signal: new AbortController().signal, timeoutMs: 5_000 };
  const window = new PutWindow({ put } as unknown as ByteClient, call, clock);
  for (const key of "abcd")
    await window.add({ line: 1, key: Buffer.from(key), value: Buffer.of() });
  const init = { code: "CLIENT_OVERLOADED", outcome: "not-applied", message: "" } as const;
  // In each round at most one put succeeds, and the others reach their timeout.
  for (let round = 0; waiting.length > 0; round += 1) {
    clock.advance(call.timeoutMs);
    const puts = waiting.splice(0);
    if (round < row.successes) puts.shift()?.resolve({ revision: 1 });
    await new Promise(setImmediate);
    for (const { reject } of puts) reject(new ClientError({ ...init, reason: "RATE_LIMITED" }));
    await new Promise(setImmediate);
  }
  await window.settled();
  expect([window.applied, window.failures.length]).toEqual([row.applied, row.failures]);
});

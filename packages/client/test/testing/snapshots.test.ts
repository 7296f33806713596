/** What the test server's snapshots do over time. See also behaviours/snapshots.ts. */
import { expect, test } from "vitest";
import { createTestServer } from "../../src/testing/index.js";

const LOST = { metadata: { snapshot: "lost" } };

test("a snapshot renews itself for an hour", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const snapshot = await server.client().snapshot();
  await server.advance(3_590_000);
  expect(await snapshot.get("k")).toBeUndefined();
  await server.advance(10_000);
  await expect(snapshot.get("k")).rejects.toMatchObject(LOST);
});

test("the test server's clear() invalidates open snapshots", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const snapshot = await server.client().snapshot();
  server.clear();
  await expect(snapshot.get("k")).rejects.toMatchObject(LOST);
});

test("a new snapshot is refused once unreleased snapshots reach the node's limit", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const client = server.client({ retry: { maxAttempts: 1 } });
  const next = () => client.increment("n").then(() => client.snapshot());
  const open = [];
  while (open.length < 64) open.push(await next());
  await (await client.snapshot()).release();
  await expect(next()).rejects.toMatchObject({
    code: "CLIENT_RESOURCE_EXHAUSTED",
    metadata: { snapshot: "limit", limit: "64" },
  });
  await open[0]?.release();
  expect(await (await next()).get("n")).toBe("66");
  expect(await open[1]?.get("n")).toBe("2");
});

test("the server closes although its clock is stopped and a client holds a lock", async () => {
  const server = createTestServer({ clock: "stopped" });
  const lock = await server.client().lock("k");
  await server.close();
  expect(lock.signal.aborted).toBe(true);
});

test("scan() refuses an invalid snapshot, and a snapshot combined with consistency", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const client = server.client();
  const snapshot = await client.snapshot();
  expect(() => client.scan({ snapshot: { takenAt: new Date() } })).toThrow("client.snapshot()");
  expect(() => client.scan({ snapshot, consistency: "stale" })).toThrow("consistency");
});

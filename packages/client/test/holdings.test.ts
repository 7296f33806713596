/** A client that closes lets go of what it holds. */
import { expect, test } from "vitest";
import { createTestServer } from "../src/testing/index.js";

test("close aborts the signals of locks, leaderships and leases, and releases them", async () => {
  await using server = createTestServer();
  const client = server.client();
  const lock = await client.lock("lock");
  const leadership = await client.election("election").campaign("me");
  const lease = client.lease();
  await Promise.all(["a", "b", "c"].map((key) => lease.put(key, "1")));
  const closing = client.close();
  for (const { signal } of [lock, leadership, lease]) {
    expect(String(signal.reason)).toContain("the client is closed");
  }
  await closing;
  await Promise.all([lock.release(), leadership.resign(), lease.revoke()]);
  const other = server.client();
  expect(await other.getMany(["lock", "election", "a", "b", "c"])).toEqual(
    Array(5).fill(undefined),
  );
});

test("close does not wait for an unreachable server, and a release reports its failure", async () => {
  await using server = createTestServer();
  const client = server.client();
  const lock = await client.lock("lock");
  server.stop();
  await client.close();
  expect(lock.signal.aborted).toBe(true);
  await expect(lock.release()).rejects.toMatchObject({ name: "ClientError" });
});

test("close does not release a lock, leadership or lease twice", async () => {
  await using server = createTestServer();
  const client = server.client();
  await (await client.lock("lock")).release();
  const other = server.client();
  const lock = await other.lock("lock");
  await client.close();
  expect(await other.get("lock")).toBeDefined();
  expect(lock.signal.aborted).toBe(false);
});

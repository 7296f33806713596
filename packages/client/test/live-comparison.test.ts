import { OWNER_MARK } from "@titan/kv-common";
import type { KeyValue } from "@titan/proto";
import { expect, test } from "vitest";
import { ClusterCalls } from "../../backup/src/model/cluster-calls.js";
import { type Comparison, differences } from "../../backup/src/restore/live-comparison.js";
import { connectionOf } from "../src/backup/connection.js";
import type { TitanClient } from "../src/features/client/api.js";
import { createTestServer } from "../src/testing/index.js";

const HOUR_MS = 3_600_000;
const TOKEN = "0123456789abcdef".repeat(2);

const entry = (key: string, value: string, ttlMs?: number): KeyValue => ({
  key: Buffer.from(key),
  value: Buffer.from(value),
  revision: 1,
  ttlMs,
});

/** @returns what a replace would do to each key, sorted, and how often it read the backup */
async function compare(client: TitanClient, entries: KeyValue[], more: Partial<Comparison> = {}) {
  const calls = new ClusterCalls(connectionOf(client), {});
  let passes = 0;
  async function* pages() {
    passes += 1;
    yield { keyspaceId: 1, asOfMs: calls.wallMs(), entries };
  }
  const actions: string[] = [];
  for await (const { keys } of differences({
    calls,
    source: { pages },
    targets: [
      { saved: { id: 1, name: "default", defaultTtlMs: 0 }, name: "default", exists: true },
    ],
    prefix: Buffer.alloc(0),
    replaces: true,
    ttl: "deadline",
    ...more,
  })) {
    actions.push(
      ...keys.map(({ action, wanted }) => `${Buffer.from(wanted.key).toString()} ${action}`),
    );
  }
  return { actions: actions.sort(), passes };
}

test("comparing a backup with live data visits each key once, even over several passes", async () => {
  await using server = createTestServer();
  const client = server.client();
  const actions = ["created", "overwritten", "unchanged", "deleted"];
  const keys = Array.from({ length: 120 }, (_, at) => ({ key: `k${at}`, action: actions[at % 4] }));
  const live = keys.filter(({ action }) => action !== "created");
  await client.putMany(live.map(({ key, action }) => ({ key, value: `${action}` })));
  const saved = keys.filter(({ action }) => action !== "deleted");
  const found = await compare(
    client,
    saved.map(({ key }) => entry(key, "unchanged")),
    { maxTableBytes: 3_000 },
  );
  expect(found.passes).toBeGreaterThan(4);
  expect(found.actions).toEqual(keys.map(({ key, action }) => `${key} ${action}`).sort());
});

test("a restore preserves held locks, but not ordinary values that resemble lock tokens", async () => {
  await using server = createTestServer();
  const client = server.client();
  for (const key of ["lock/new", "lock/saved"]) await client.lock(key, { ttlMs: HOUR_MS });
  for (const key of ["token/new", "token/saved"]) await client.put(key, TOKEN, { ttlMs: HOUR_MS });
  await client.put("token/shortened", TOKEN, { ttlMs: 59_000 });
  const saved = ["lock/saved", "token/saved", "token/shortened"];
  const { actions } = await compare(
    client,
    saved.map((key) => entry(key, "old", HOUR_MS)),
  );
  expect(actions).toEqual([
    "lock/new locks",
    "lock/saved locks",
    "token/new deleted",
    "token/saved overwritten",
    "token/shortened overwritten",
  ]);
});

test.each([true, false])(
  "a lock in the backup is not restored (replaces: %s)",
  async (replaces) => {
    await using server = createTestServer();
    const saved = [entry("lock", TOKEN.slice(OWNER_MARK.length) + OWNER_MARK, HOUR_MS)];
    expect((await compare(server.client(), saved, { replaces })).actions).toEqual(["lock locks"]);
  },
);

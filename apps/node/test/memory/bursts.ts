/** Bursts of each kind of call with large values. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import type { TitanClient, WatchPosition } from "@titan/client";
import { backup } from "@titan/client/backup";
import { withTemporaryDirectory } from "@titan/testkit";

export const VALUE = randomBytes(250_000).toString("hex");
export const KEYS = 48;
/** Values of this size are still answered in a pipeline. */
export const MEDIUM_VALUE = VALUE.slice(0, 100_000);
const SIBLINGS = 6;
const SIBLING_KEYS = 8;

export interface Target {
  /** The position before all the keys were written. */
  readonly start: WatchPosition;
  readonly consoleUrl: string;
}

interface Burst {
  /** The number of calls with `--scale 1`. */
  readonly calls: number;
  call(client: TitanClient, n: number, target: Target): Promise<unknown>;
  /** Causes the events that the calls are waiting for. */
  cause?(client: TitanClient): Promise<unknown>;
}

export const keyOf = (n: number): string => `k/${n % KEYS}`;
const keysOf = (n: number): string[] => Array.from({ length: 8 }, (_, at) => keyOf(n + at));
const getsOf = (keys: string[]) => keys.map((key) => ({ type: "get" as const, key }));
const tagged = Array.from({ length: 8 }, (_, at) => `{tag}${at}`);

export async function fill(client: TitanClient): Promise<WatchPosition> {
  await client.put("k/", "");
  await using watch = client.watch({ prefix: "k/", initial: true });
  const events = watch[Symbol.asyncIterator]();
  // The position is complete after the first change that follows the initial keys.
  await events.next();
  await client.delete("k/");
  while ((await events.next()).value?.type !== "delete");
  const { position } = watch;
  for (let n = 0; n < KEYS; n += 1) await client.put(keyOf(n), VALUE);
  for (const key of tagged) await client.put(key, VALUE);
  await client.put("medium", MEDIUM_VALUE);
  for (let n = 0; n < SIBLINGS * SIBLING_KEYS; n += 1) {
    await client.quorum("q").put(`s/${n % SIBLING_KEYS}`, VALUE, { context: "" });
  }
  return position;
}

async function count(items: AsyncIterable<unknown>, most: number): Promise<void> {
  let found = 0;
  for await (const item of items) if (item !== undefined && (found += 1) === most) return;
  assert.fail(`${found} of ${most} items`);
}

function allValues(values: readonly unknown[]): void {
  assert.ok(values.length > 0 && values.every((value) => value === VALUE), "wrong values");
}

export const BURSTS: Readonly<Record<string, Burst>> = {
  "watch with history": {
    calls: 40,
    call: (client, _n, { start }) => count(client.watch({ prefix: "k/", from: start }), KEYS),
  },
  get: { calls: 1000, call: async (client, n) => allValues([await client.get(keyOf(n))]) },
  "stale get": {
    calls: 1000,
    call: async (client, n) => allValues([await client.get(keyOf(n), { consistency: "stale" })]),
  },
  "pipelined get": {
    calls: 3000,
    call: async (client) => assert.ok((await client.get("medium")) === MEDIUM_VALUE),
  },
  getMany: { calls: 150, call: async (client, n) => allValues(await client.getMany(keysOf(n))) },
  "consistent getMany": {
    calls: 150,
    call: async (client, n) => allValues(await client.getMany(keysOf(n), { consistent: true })),
  },
  scan: { calls: 40, call: (client) => count(client.values({ prefix: "k/" }), KEYS) },
  // oxlint-disable-next-line unicorn/no-thenable
  txn: { calls: 150, call: (client) => client.txn({ then: getsOf(tagged) }) },
  "cross-shard txn": {
    calls: 100,
    call: (client, n) =>
      // oxlint-disable-next-line unicorn/no-thenable
      client.txn({ then: [...getsOf(keysOf(n)), { type: "put", key: `t/${n}`, value: "" }] }),
  },
  transaction: {
    calls: 100,
    call: (client, n) =>
      client.transaction(async (tx) => {
        allValues(await Promise.all(keysOf(n).map((key) => tx.get(key))));
        tx.put(`t/${n}`, "");
      }),
  },
  cas: {
    calls: 1000,
    call: async (client, n) => {
      const result = await client.cas(keyOf(n), { expected: "absent", value: "" });
      allValues([result.applied || result.current?.value]);
    },
  },
  take: { calls: 100, call: (client) => client.take({ prefix: "k/", limit: 2, holdMs: 1 }) },
  "quorum get": {
    calls: 200,
    call: async (client, n) =>
      allValues((await client.quorum("q").get(`s/${n % SIBLING_KEYS}`)).values),
  },
  "quorum scan": {
    calls: 40,
    call: (client) => count(client.quorum("q").entries({ prefix: "s/" }), SIBLING_KEYS),
  },
  backup: {
    calls: 4,
    call: (client) =>
      withTemporaryDirectory("titan-backup", (path) => backup(client, join(path, "b"))),
  },
  console: {
    calls: 400,
    async call(_client, n, { consoleUrl }) {
      const body = JSON.stringify({ keyspace: "", key: btoa(keyOf(n)) });
      const headers = { "content-type": "application/json" };
      const response = await fetch(`${consoleUrl}/api/get`, { method: "POST", headers, body });
      assert.ok((await response.arrayBuffer()).byteLength > VALUE.length, response.statusText);
    },
  },
  "watch without history": {
    calls: 200,
    call: (client) => count(client.watch({ prefix: "w/" }), 8),
    async cause(client) {
      await Promise.all(Array.from({ length: 8 }, (_, n) => client.put(`w/${n}`, VALUE)));
    },
  },
  put: { calls: 400, call: (client, n) => client.put(keyOf(n), VALUE) },
  batch: {
    calls: 100,
    call: (client, n) =>
      client.batch([0, 1, 2].map((at) => ({ type: "put", key: `b/${n}/${at}`, value: VALUE }))),
  },
  "quorum put": { calls: 400, call: (client, n) => client.quorum("q").put(`p/${n % KEYS}`, VALUE) },
  "quorum put of siblings": {
    calls: 200,
    call: (client, n) => client.quorum("q").put(`s/${n % SIBLING_KEYS}`, "v", { context: "" }),
  },
};

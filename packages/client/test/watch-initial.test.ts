import { ChangeKind } from "@titan/proto";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { InitialPart } from "../src/features/watch/initial-changes.js";
import type { TitanClient, Watch, WatchEvent } from "../src/index.js";
import { createTestServer } from "../src/testing/index.js";

type KeyEvent<V> = Exclude<WatchEvent<V>, { type: "progress" }>;

/** Five of them fill a part. */
const LARGE = new Uint8Array(1_000_000);

async function untilProgress<V>(watch: Watch<WatchEvent<V>>): Promise<KeyEvent<V>[]> {
  const events: KeyEvent<V>[] = [];
  for (;;) {
    const next = await watch.next();
    if (next.done === true || next.value.type === "progress") return events;
    events.push(next.value);
  }
}

async function revisionsOf<V>(client: TitanClient<V>): Promise<Map<string, number>> {
  const revisions = new Map<string, number>();
  for await (const { key, revision } of client.scan({ keysOnly: true }))
    revisions.set(key, revision);
  return revisions;
}

test("writes, deletes and expiry during a watch's initial scan are merged into its initial entries", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const client = server.client();
  for (const key of ["changed", "deleted"]) await client.put(key, "old");
  await client.put("expired", "old", { ttlMs: 180 });
  const { revisions } = await client.batch([{ type: "put", key: "same", value: "old" }]);
  // The cluster map arrives after 100 ms. The page is read then, and arrives after 200 ms.
  server.delay(100);
  await using watch = client.watch({ initial: true });
  const entries = untilProgress(watch);
  await server.advance(150);
  server.delay(0);
  await client.put("changed", "new");
  await client.put("added", "new");
  await client.delete("deleted");
  await server.advance(50);
  expect(await entries).toMatchObject([
    { type: "put", key: "added", value: "new" },
    { type: "put", key: "changed", value: "new" },
    { type: "put", key: "same", value: "old", ...revisions[0] },
  ]);
  await client.put("later", "1");
  expect((await watch.next()).value).toMatchObject({ key: "later" });
});

test("a watch that loads its initial entries in chunks repeats and misses no change", async () => {
  const keys = "abcdefghijkl".split("");
  const write = fc.record({ key: fc.constantFrom(...keys), isDelete: fc.boolean() });
  const writes = fc.array(write, { minLength: 12, maxLength: 20 });
  const property = fc.property(writes, async (planned) => {
    await using server = createTestServer({ clock: "stopped", shards: 3 });
    const client = server.client({ values: "bytes" });
    for (const key of keys) await client.put(key, LARGE);
    const copy = new Map<string, number>();
    const owed = new Set<string>();
    const apply = ({ type, key, revision }: KeyEvent<Uint8Array>): void => {
      expect(revision).toBeGreaterThan(copy.get(key) ?? 0);
      expect(type === "put" || copy.delete(key)).toBe(true);
      if (type === "put") copy.set(key, revision);
      owed.delete(`${key}@${revision}`);
    };
    const watch = client.watch({ initial: true });
    const left = [...planned];
    for await (const event of watch) {
      if (event.type === "progress") break;
      apply(event);
      const { key = "a", isDelete = true } = left.pop() ?? {};
      if (isDelete) await client.delete(key);
      else {
        const { revision } = await client.put(key, Uint8Array.of(1));
        if (copy.has(key)) owed.add(`${key}@${revision}`);
      }
    }
    await using resumed = client.watch({ initial: true, from: watch.position });
    expect(await untilProgress(resumed)).toEqual([]);
    await server.advance(5_000);
    for (const event of await untilProgress(resumed)) apply(event);
    expect([copy, owed]).toEqual([await revisionsOf(client), new Set()]);
  });
  await fc.assert(property, { numRuns: Number(process.env["TITAN_RUNS"] ?? 3) });
});

test("a watch that stopped during its initial entries resumes with the remaining ones", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const client = server.client({ maxConcurrentWatches: 1 });
  for (const key of "abc") await client.put(key, "1");
  const first = client.watch({ initial: true });
  for await (const event of first) if (event.type === "put" && event.key === "b") break;
  await using second = client.watch({ initial: true, from: first.position });
  expect(await untilProgress(second)).toMatchObject([{ key: "c" }]);
});

test("a watch's failing initial scan is retried until giveUpAfterMs", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const client = server.client({ retry: { maxAttempts: 1 } });
  await client.put("a", "1");
  server.failNext({ method: "scan", times: 3 });
  await using watch = client.watch({ key: "a", initial: true });
  const entries = untilProgress(watch);
  await server.advance(30_000);
  expect(await entries).toHaveLength(1);
  server.failNext({ method: "scan", times: Number.POSITIVE_INFINITY });
  const hopeless = client.watch({ initial: true, giveUpAfterMs: 1_000 });
  const end = hopeless.next().catch((error: unknown) => error);
  await server.advance(30_000);
  expect(await end).toMatchObject({ code: "CLIENT_UNAVAILABLE" });
});

test("a chunk of initial entries that grows too large leaves its last keys to the next chunk", () => {
  const part = new InitialPart(Uint8Array.of(0));
  for (let key = 9; key > 0; key -= 1) {
    const entry = { key: Uint8Array.of(key), value: LARGE, revision: 1 };
    part.merge([{ kind: ChangeKind.PUT, entry, shard: 0 }]);
  }
  expect(part.sorted().map(({ key }) => key[0])).toEqual([1, 2, 3, 4, 5]);
  expect(part.end).toEqual(Uint8Array.of(6));
});

test.each([{ key: "a", gt: "a" }, { initial: "yes" }])(
  "a watch refuses the options %j",
  async (options) => {
    await using server = createTestServer({ clock: "stopped" });
    await expect(
      server
        .client()
        .watch(options as object)
        .next(),
    ).rejects.toThrow(TypeError);
  },
);

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import type { TitanClient, Watch, WatchEvent, WatchPosition } from "../src/index.js";
import { createTestServer, type TestServer } from "../src/testing/index.js";

type Events<V> = Watch<WatchEvent<V>>;
type KeyEvent<V> = Exclude<WatchEvent<V>, { type: "progress" }>;

const saved = <V>(watch: Events<V>) => JSON.parse(JSON.stringify(watch.position)) as WatchPosition;

/** Advances the clock until the next event arrives. */
async function nextEvent<V>(server: TestServer, watch: Events<V>): Promise<WatchEvent<V>> {
  const next = watch.next();
  const settled = next.then(Boolean, Boolean);
  while (!(await Promise.race([settled, server.advance(0)]))) await server.advance(100);
  return (await next).value as WatchEvent<V>;
}

async function nextKey<V>(watch: Events<V>): Promise<string> {
  const event = (await watch.next()).value as WatchEvent<V>;
  return event.type === "progress" ? nextKey(watch) : event.key;
}

/** The history of each key, and how far the reader has come in it. */
class Model {
  readonly #history = new Map<string, string[]>();
  readonly #read = new Map<string, number>();
  #count = 0;

  async write(client: TitanClient, tag: string, steps: [string, boolean][], bytes = 0) {
    const operations = steps.map(([name, isDelete]) => {
      const key = `{${tag}}${name}`;
      const history = this.#history.get(key) ?? ["absent"];
      this.#history.set(key, history);
      const value = isDelete ? "absent" : String(this.#count++).padEnd(6);
      if (history.at(-1) !== value) history.push(value);
      if (isDelete) return { type: "delete", key } as const;
      return { type: "put", key, value: value.padEnd(bytes) } as const;
    });
    await client.batch(operations);
  }

  /** Only an initial entry may begin in the middle of its key's history. */
  read(event: KeyEvent<string>, initial: boolean): void {
    const history = this.#history.get(event.key) ?? [];
    const value = event.type === "put" ? event.value.slice(0, 6) : "absent";
    const at = (this.#read.get(event.key) ?? (initial ? history.indexOf(value) - 1 : 0)) + 1;
    assert.ok(at > 0, `${event.key} is deleted before it is delivered`);
    assert.equal(value, history[at], event.key);
    this.#read.set(event.key, at);
  }

  unread(initial: boolean): string[] {
    return [...this.#history].flatMap(([key, history]) => {
      if (initial && !this.#read.has(key) && history.at(-1) === "absent") return [];
      return (this.#read.get(key) ?? 0) === history.length - 1 ? [] : [key];
    });
  }
}

const TAGS = ["p", "q", "r", "s"];
const turn = fc.record({
  tag: fc.constantFrom(...TAGS),
  steps: fc.array(fc.tuple(fc.constantFrom("a", "b", "c"), fc.boolean()), { maxLength: 4 }),
  resumes: fc.boolean(),
  reconnects: fc.constantFrom(false, false, false, true),
});

test.each([
  { initial: false, bytes: 0, runs: 15 },
  { initial: true, bytes: 0, runs: 25 },
  { initial: true, bytes: 1_000_000, runs: 2 },
])(
  "a watch resumed at any event neither repeats nor skips events: %j",
  async ({ initial, bytes, runs }) => {
    const turns = fc.array(turn, { minLength: 4, maxLength: 14 });
    const property = fc.property(turns, fc.boolean(), async (plan, alwaysResumes) => {
      await using server = createTestServer({ clock: "stopped", shards: 3 });
      const reader = server.client({ maxConcurrentWatches: 1 });
      const model = new Model();
      let writer = server.client();
      const open = (from: WatchPosition) =>
        reader.watch({ initial, from, progressIntervalMs: 100 });
      let watch = open([]);
      if (!initial) await watch.next();
      for (const tag of TAGS) {
        for (const name of "ac") await model.write(writer, tag, [[name, false]], bytes);
      }
      for (let at = 0, idle = 0; at < plan.length || idle < 4; at += 1) {
        const event = await nextEvent(server, watch);
        idle = event.type === "progress" && at >= plan.length ? idle + 1 : 0;
        if (event.type !== "progress") model.read(event, initial);
        const { tag = "", steps = [], resumes = false, reconnects = false } = plan[at] ?? {};
        await model.write(writer, tag, steps);
        if (reconnects) {
          server.stop();
          server.start();
          writer = server.client();
        }
        if (resumes || (alwaysResumes && event.type !== "progress")) {
          const position = saved(watch);
          await watch.return?.();
          assert.deepEqual(watch.position, position);
          watch = open(position);
        }
      }
      assert.deepEqual(model.unread(initial), []);
    });
    await fc.assert(property, { numRuns: Number(process.env["TITAN_RUNS"] ?? runs) });
  },
  120_000,
);

/** Writes a, b and c in one revision, after `from`. The value of b is not JSON. */
async function threeKeys(server: TestServer) {
  const client = server.client();
  await using watch = client.watch();
  await watch.next();
  const entries = Object.entries({ a: "1", b: "{", c: "3" });
  await client.batch(entries.map(([key, value]) => ({ type: "put", key, value })));
  return { client, json: client.view({ values: "json" }), from: saved(watch) };
}

test.each([false, true])(
  "an undecodable value does not block a watch's later events (initial: %s)",
  async (initial) => {
    await using server = createTestServer({ clock: "stopped", shards: 1 });
    const { json, from } = await threeKeys(server);
    const start = initial ? { initial } : { from };
    const strict = json.watch(start);
    expect(await nextKey(strict)).toBe("a");
    await expect(strict.next()).rejects.toMatchObject({ code: "CLIENT_DECODE_FAILED" });
    expect(await nextKey(json.watch({ from: saved(strict) }))).toBe("c");

    using warnings = vi.spyOn(process, "emitWarning").mockReturnValue();
    const invalid: string[] = [];
    const tolerant = json.watch({
      ...start,
      onError: async ({ code }, { key, value }) => {
        invalid.push(code, Buffer.concat([key, value]).toString());
        throw new Error("broken handler");
      },
    });
    expect([await nextKey(tolerant), await nextKey(tolerant)]).toEqual(["a", "c"]);
    expect(invalid).toEqual(["CLIENT_DECODE_FAILED", "b{"]);
    expect(warnings).toHaveBeenCalledOnce();
  },
);

test("a watch aborted during next() does not skip a buffered change when it resumes", async () => {
  await using server = createTestServer({ clock: "stopped", shards: 1 });
  const { client, from } = await threeKeys(server);
  const stop = new AbortController();
  const watch = client.watch({ from, signal: stop.signal });
  await nextKey(watch);
  const pending = watch.next();
  stop.abort();
  await expect(pending).rejects.toMatchObject({ code: "CLIENT_ABORTED" });
  expect(await nextKey(client.keyspace("default").watch({ from: saved(watch) }))).toBe("b");
});

test("a watch position that release 2b353c36 saved in the middle of a batch still resumes correctly", async () => {
  await using server = createTestServer({ clock: "stopped", shards: 1 });
  const { client } = await threeKeys(server);
  const cluster = (await client.status()).cluster?.clusterId;
  const from = [{ shard: 0, revision: 0, changes: 1, keys: "3irtwthj7m35f", cluster }];
  expect(await nextKey(client.watch({ from }))).toBe("b");
});

test("a test server refuses the watch position of another", async () => {
  await using first = createTestServer();
  await using second = createTestServer();
  await using watch = first.client().watch();
  await watch.next();
  const resumed = second.client().watch({ from: watch.position });
  await expect(resumed.next()).rejects.toMatchObject({ code: "CLIENT_COMPACTED" });
});

test("a position within the initial entries is refused for another range, or without nextKey", async () => {
  await using server = createTestServer({ clock: "stopped", shards: 1 });
  const { client } = await threeKeys(server);
  const watch = client.watch({ initial: true });
  await watch.next();
  const from = saved(watch);
  await expect(client.watch({ from, prefix: "c" }).next()).rejects.toThrow("another range");
  const stripped = from.map(({ shard, revision }) => ({ shard, revision }));
  await expect(client.watch({ from: stripped }).next()).rejects.toMatchObject({
    code: "CLIENT_INVALID_ARGUMENT",
  });
});

test("a mirror reloads a value that is nested too deeply to compare", async () => {
  await using server = createTestServer({ clock: "stopped", shards: 1, historyChanges: 2 });
  const client = server.client();
  await client.put("deep", "[".repeat(20_000) + "]".repeat(20_000));
  await using mirror = await client.view({ values: "json" }).mirror();
  await client.batch(["a", "b", "c", "d"].map((key) => ({ type: "put", key, value: "1" })));
  await server.advance(2_000);
  expect(mirror.size).toBe(5);
});

test.each([false, true])(
  "handledPosition repeats only the event whose handler threw (initial: %s)",
  async (initial) => {
    await using server = createTestServer();
    const client = server.client();
    const first = client.watch();
    await first.next();
    await first.return?.();
    const keys = ["{a}1", "{a}2", "{a}3", "b", "c"];
    await client.batch(keys.map((key) => ({ type: "put", key, value: "" })));
    let from = initial ? [] : first.position;
    const seen: string[] = [];
    while (seen.length < 2 * keys.length) {
      const watch = client.watch({ from, initial: initial && seen.length === 0 });
      const consume = async (): Promise<void> => {
        for await (const event of watch) {
          if (event.type === "progress") continue;
          expect(watch.position).not.toEqual(watch.handledPosition);
          if (seen.push(event.key) % 2 === 1) throw new Error("the handler failed");
          if (seen.length === 2 * keys.length) return;
        }
      };
      await consume().catch((error: Error) => expect(error.message).toBe("the handler failed"));
      from = JSON.parse(JSON.stringify(watch.handledPosition)) as WatchPosition;
    }
    expect(seen).toEqual([...new Set(seen)].flatMap((key) => [key, key]));
    expect(new Set(seen)).toEqual(new Set(keys));
  },
);

import { setImmediate } from "node:timers/promises";
import { LoadWindow } from "@titan/kv-common/load-window";
import { ManualClock } from "@titan/platform/testing";
import { Status } from "nice-grpc";
import { expect, test } from "vitest";
import { forMany, putAll } from "../src/call/many.js";
import { ClientError } from "../src/index.js";
import { KeyvTitan } from "../src/keyv/index.js";
import { createTestServer } from "../src/testing/index.js";
import titanDriver from "../src/unstorage/index.js";
import { clientOf, failureOf, startNode } from "./fakes/harness.js";
import { titanError } from "./fakes/titan-error.js";

const COUNT = 1_000;
const entries = Array.from({ length: COUNT }, (_, n) => ({ key: `k${n}`, value: `v${n}` }));

test("many keys are written and read in order, within the client's concurrency limit", async () => {
  const node = await startNode();
  const client = clientOf([node.endpoint], { maxConcurrentCalls: 8, maxQueuedCalls: 0 });
  await client.putMany(entries);
  const keys = [...entries.map(({ key }) => key), "missing"];
  expect(await client.getMany(keys, { consistent: false })).toEqual([
    ...entries.map(({ value }) => value),
    undefined,
  ]);
  expect(node.peak).toBeLessThanOrEqual(8);
  expect(await client.getMany([])).toEqual([]);
});

test("each putMany entry uses its own TTL, or else the call's TTL", async () => {
  await using server = createTestServer({ clock: "stopped" });
  const client = server.client();
  await client.putMany(
    [
      { key: "a", value: "1" },
      { key: "b", value: "2", ttlMs: 70_000 },
    ],
    { ttlMs: 60_000 },
  );
  expect((await client.getEntry("a"))?.ttlMs).toBe(60_000);
  expect((await client.getEntry("b"))?.ttlMs).toBe(70_000);
});

test("a failure ends putMany, and reports that other entries may have been written", async () => {
  const node = await startNode();
  const client = clientOf([node.endpoint], { maxConcurrentCalls: 4 });
  node.misbehave = () => {
    if (node.count("put") !== 10) return;
    throw titanError(Status.INVALID_ARGUMENT, "VALUE_TOO_LARGE", { outcome: "not-applied" });
  };
  expect(await failureOf(client.putMany(entries))).toMatchObject({
    code: "CLIENT_INVALID_ARGUMENT",
    outcome: "unknown",
    reason: "VALUE_TOO_LARGE",
    message: expect.stringContaining("other entries of this call"),
  });
  expect(node.count("put")).toBeLessThan(20);
});

test("one deadline covers all entries of a bulk call", async () => {
  const node = await startNode();
  const clock = new ManualClock();
  const client = clientOf([node.endpoint], { maxConcurrentCalls: 2 }, { clock });
  node.misbehave = () => clock.advance(10);
  expect(
    await failureOf(client.getMany(Array(COUNT).fill("k"), { timeoutMs: 200, consistent: false })),
  ).toMatchObject({ code: "CLIENT_TIMEOUT", outcome: "not-applied" });
  expect(node.count("get")).toBeLessThan(COUNT / 10);
});

test("the client's default timeout restarts after 5,000 puts, but a per-call timeout does not", async () => {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const timeouts: number[] = [];
  const caller = {
    context: { clock },
    options: { timeoutMs: 6_000, maxConcurrentCalls: 1 },
    loadWindow: new LoadWindow(clock),
    checkCallable() {},
    async call(_method: string, _put: unknown, { timeoutMs }: { timeoutMs: number }) {
      timeouts.push(timeoutMs);
      clock.nowMs += 1;
    },
  };
  const puts = Array.from({ length: 5_001 }, (_, n) => ({
    key: Buffer.from(`k${n}`),
    value: Buffer.of(),
  }));
  await putAll(caller as never, puts as never, {});
  expect(timeouts.slice(-2)).toEqual([1_001, 6_000]);
  await putAll(caller as never, puts as never, { timeoutMs: 6_000 });
  expect(timeouts.slice(-2)).toEqual([1_001, 1_000]);
});

test("waiting for the window on a distant link does not use up the client's timeout", async () => {
  const LATENCY_MS = 600;
  const clock = new ManualClock();
  const timeouts: number[] = [];
  const caller = {
    context: { clock },
    options: { timeoutMs: 5_000, maxConcurrentCalls: 1_024 },
    loadWindow: new LoadWindow(clock),
    checkCallable() {},
    call(_method: string, _put: unknown, { timeoutMs }: { timeoutMs: number }) {
      timeouts.push(timeoutMs);
      return new Promise<void>((resolve) => clock.schedule(LATENCY_MS, resolve));
    },
  };
  const puts = entries.map(({ key }) => ({ key: Buffer.from(key), value: Buffer.alloc(10_000) }));
  const loaded = putAll(caller as never, puts as never, {});
  let elapsedMs = 0;
  for (let round = 0; round < 30; round++) {
    if (timeouts.length < COUNT) elapsedMs += LATENCY_MS;
    clock.advance(LATENCY_MS);
    await setImmediate();
  }
  await loaded;
  expect(elapsedMs).toBeGreaterThan(5_000);
  expect(Math.min(...timeouts)).toBe(5_000);
});

/** Within 200 ms, answers a first call after `answerMs`, and fails the next after `failMs`. */
function failLastCall({ answerMs = 195, failMs = 5, ...init }) {
  const clock = new ManualClock();
  const options = { timeoutMs: 200, maxConcurrentCalls: 1 };
  const caller = { context: { clock }, options, checkCallable() {} };
  const error = { code: "CLIENT_UNAVAILABLE", outcome: "not-applied", message: "none" } as const;
  const call = async (item: number) => {
    clock.advance(item === 0 ? answerMs : failMs);
    if (item === 1) throw new ClientError({ ...error, ...init });
  };
  return failureOf(forMany(caller as never, [0, 1], call, {}));
}

test("a bulk operation times out if its last call has no time left to connect", async () => {
  expect(await failLastCall({})).toMatchObject({
    code: "CLIENT_TIMEOUT",
    outcome: "not-applied",
    message: "not all calls were completed within 200 ms; last call: none",
    cause: { code: "CLIENT_UNAVAILABLE" },
  });
});

test.each([
  ["tried to connect", { attempts: 1 }],
  ["had enough time", { answerMs: 10, failMs: 190 }],
  ["failed before the deadline", { failMs: 0 }],
  ["failed for another reason", { code: "CLIENT_ABORTED" }],
])(
  "a bulk operation reports the original error of a last call that %s",
  async (_title, changes) => {
    expect((await failLastCall(changes)).message).toBe("none");
  },
);

test("putMany stores the last entry for a duplicate key, however slow the earlier puts are", async () => {
  const node = await startNode();
  const client = clientOf([node.endpoint]);
  node.misbehave = () => (node.count("put") === 1 ? setImmediate() : undefined);
  await client.putMany([
    ["a", "first"],
    ["b", "only"],
    [Buffer.from("a"), "last"],
  ]);
  expect([await client.getMany(["a", "b"], { consistent: false }), node.count("put")]).toEqual([
    ["last", "only"],
    2,
  ]);
});

test("bulk calls accept Sets, and generators that reuse the objects they yield", async () => {
  await using server = createTestServer();
  const client = server.client();
  function* reusing<Item>(make: (key: Buffer) => Item): Generator<Item> {
    const key = Buffer.alloc(1);
    for (const name of "ab") yield make(key.fill(name));
  }
  await client.putMany(reusing((key) => [key, `${key.toString()}!`] as const));
  await using snapshot = await client.snapshot();
  for (const list of [() => new Set(["a", "b"]), () => reusing((key) => key)]) {
    const keys = list as unknown as () => string[];
    expect(await client.getMany(keys())).toEqual(["a!", "b!"]);
    expect(await client.getMany(keys(), { consistent: true })).toEqual(["a!", "b!"]);
    expect(await snapshot.getMany(keys())).toEqual(["a!", "b!"]);
  }
  const deletes = new Set([{ type: "delete", key: "a" }]) as never;
  await expect(client.batch(deletes)).rejects.toThrow("must be an array");
  await expect(client.txn({ then: deletes })).rejects.toThrow("must be an array");
});

test("the adapters consume an iterator only once", async () => {
  await using server = createTestServer();
  const once = <Item>(...items: Item[]) => items.values() as unknown as Item[];
  const keyv = new KeyvTitan(server.client());
  expect(await keyv.setMany(once({ key: "a", value: "1" }))).toEqual([true]);
  expect(await keyv.getMany(once("a", "b"))).toEqual(["1", undefined]);
  expect(await keyv.deleteMany(once("a"))).toEqual([true]);
  expect(await keyv.hasMany(once("a"))).toEqual([false]);
  const driver = titanDriver({ client: server.client() });
  await driver.setItems(once({ key: "a", value: "1" }));
  expect(await driver.getItems(once({ key: "a" }))).toEqual([{ key: "a", value: "1" }]);
});

test("bulk calls refuse an argument that is not a list, and fail on a closed client", async () => {
  const client = clientOf(["127.0.0.1:1"]);
  await expect(client.getMany("ab" as unknown as string[])).rejects.toThrow(TypeError);
  await client.close();
  expect(await failureOf(client.putMany([]))).toMatchObject({ code: "CLIENT_CLOSED" });
});

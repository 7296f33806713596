import assert from "node:assert/strict";
import { conditionHolds } from "@titan/kv-common";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { type StandardSchema, stringValues, type TitanClient } from "../src/index.js";
import { createTestServer } from "../src/testing/index.js";

const seed = Number(process.env["TITAN_SEED"] ?? 1);
const key = "k";
const coerced: StandardSchema<unknown, number> = {
  "~standard": { version: 1, vendor: "test", validate: (value) => ({ value: Number(value) }) },
};

function start() {
  const server = createTestServer();
  onTestFinished(() => server.close());
  return { server, client: server.client({ timeoutMs: 120_000 }) };
}

test.each(["server", "schema"])(
  `numeric conditions agree with JavaScript: %s (TITAN_SEED=${seed})`,
  async (mode) => {
    const { client } = start();
    const db = client.view({ values: mode === "schema" ? coerced : "json" });
    const number = fc.oneof(
      fc.integer({ min: 9, max: 10 }),
      fc.double({ noNaN: true, noDefaultInfinity: true }),
    );
    const condition = fc.record({
      value: number,
      is: fc.constantFrom("equal", "not-equal", "less", "greater"),
    });
    const conditions = fc.array(condition, { minLength: 1, maxLength: 2 });
    const property = fc.property(number, conditions, fc.boolean(), async (n, all, isQuoted) => {
      await client.put(key, mode === "schema" && isQuoted ? `"${n}"` : n.toExponential());
      const { succeeded } = await db.txn({
        if: all.map((one) => ({ key, ...one })),
        then: [{ type: "put", key, value: 1 }],
        otherwise: [{ type: "put", key, value: 0 }],
      });
      const holds = all.every(
        ({ value, is }) =>
          ({ equal: n === value, "not-equal": n !== value, less: n < value, greater: n > value })[
            is
          ],
      );
      assert.deepEqual([succeeded, await db.get(key)], [holds, Number(holds)]);
    });
    await fc.assert(property, { seed });
  },
);

test("a JSON condition that the cluster refuses is not evaluated another way", async () => {
  const { server, client } = start();
  server.failNext({ reason: "CLUSTER_STATE", method: "txn" });
  const txn = client
    .view({ values: "json" })
    .txn({ if: [{ key, value: 1, is: "less" }], then: [] });
  await expect(txn).rejects.toMatchObject({ reason: "CLUSTER_STATE" });
});

test(`JSON equality ignores formatting and field order only (TITAN_SEED=${seed})`, async () => {
  const equals = (a: string, b: string): boolean =>
    conditionHolds(
      { type: "value", operator: "equal", json: true, value: Buffer.from(a) },
      { value: Buffer.from(b), revision: 1 },
    );
  const property = fc.property(fc.jsonValue(), fc.jsonValue(), (a, b) => {
    assert.ok(equals(JSON.stringify({ a, b }), JSON.stringify({ b, a }, null, 1)));
    assert.ok(!equals(JSON.stringify({ a, b }), JSON.stringify({ a, b: [b] })));
  });
  await fc.assert(property, { seed });
  const deep = "[".repeat(20_000) + "]".repeat(20_000);
  expect(equals(deep, ` ${deep}`)).toBe(true);
});

test("txn notices a write made after the client evaluated a condition but before the commit", async () => {
  const { server, client } = start();
  let calls = 0;
  const db = server.client({
    values: coerced,
    timeoutMs: 120_000,
    interceptors: [
      async (_, next) => {
        if (++calls === 2) await client.put(key, '"2"');
        return next();
      },
    ],
  });
  await client.put(key, '"1"');
  const { succeeded } = await db.txn({ if: [{ key, value: 1 }], then: [{ type: "delete", key }] });
  expect([succeeded, calls, await client.get(key)]).toEqual([false, 2, '"2"']);
});

test("a condition with a revision and a value compares the value for every type, and warns once", async () => {
  vi.resetModules();
  const server = (await import("../src/testing/index.js")).createTestServer();
  onTestFinished(() => server.close());
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const numbers = {
    name: "byte",
    encode: (n: number) => Uint8Array.of(n),
    decode: (bytes: Uint8Array) => bytes[0],
  };
  for (const [values, open, value] of [
    ["json", "open", "paid"],
    ["json", { n: 1 }, { n: 2 }],
    ["bytes", Uint8Array.of(1), Uint8Array.of(2)],
    [coerced, 1, 2],
    [numbers, 1, 2],
  ] as const) {
    const db = server.client({ values }) as TitanClient<unknown>;
    const { revision } = await db.put(key, open);
    await db.txn({ if: [{ key, value, revision: revision + 1 }] });
    expect(warn).toHaveBeenCalledTimes(open === "open" ? 0 : 1);
    const steps = [{ type: "put", key: "other", value }] as const;
    const request = { if: [{ key, value, revision }], then: steps, otherwise: steps };
    expect((await db.txn(request)).succeeded).toBe(false);
    expect((await db.cas(key, { expected: { value, revision }, remove: true })).applied).toBe(
      false,
    );
    expect((await db.txn({ if: [{ key, value: open, revision }] })).succeeded).toBe(true);
  }
});

test("a condition with a rounded number does not match, and no read rounds it", async () => {
  const { client } = start();
  for (const values of ["json", coerced] as const) {
    const db = client.view({ values }) as TitanClient<unknown>;
    await client.put(key, "1790000000000000001");
    const value = Number("1790000000000000001");
    await expect(db.getEntry(key)).rejects.toThrow("a number would round");
    await expect(db.cas(key, { expected: { value }, value: 1 })).rejects.toMatchObject({
      outcome: "not-applied",
    });
    expect(await client.get(key)).toBe("1790000000000000001");
    expect((await db.txn({ if: [{ key, value }] })).succeeded).toBe(false);
    expect((await db.txn({ if: [{ key, is: "greater", value }] })).succeeded).toBe(true);
  }
});

test("an entry returned by the SDK matches by revision as a condition, even after it is edited", async () => {
  const db = start().client.view<{ n: number; at?: number }>({ values: "json" });
  const readers = [
    () => db.getEntry(key),
    async () => (await db.entries({ prefix: key }).next()).value,
    async () => {
      const result = await db.cas(key, { expected: "absent", remove: true });
      return result.applied ? undefined : result.current;
    },
  ];
  for (const read of readers) {
    await db.put(key, { n: 0 });
    const entry = (await read())!;
    expect(Reflect.ownKeys(entry)).toEqual(["key", "value", "revision"]);
    entry.value.n += 1;
    const swap = () => db.cas(key, { expected: entry, value: { ...entry.value, at: 1 } });
    expect([(await swap()).applied, (await swap()).applied]).toEqual([true, false]);

    const moved = (await read())!;
    moved.value.n += 1;
    const then = [
      { type: "put", key: "other", value: moved.value },
      { type: "delete", key },
    ] as const;
    expect((await db.txn({ if: [moved], then })).succeeded).toBe(true);
    expect(await db.getMany([key, "other"])).toEqual([undefined, { n: 2, at: 1 }]);
  }
});

test("fractions that read as the same double are equal, except as JSON text", async () => {
  const { client } = start();
  for (const values of ["json", coerced] as const) {
    const db = client.view({ values }) as TitanClient<unknown>;
    await client.put(key, "19.989999999999998");
    const holds = async (fields: object) =>
      (await db.txn({ if: [{ key, value: 19.99, ...fields }] })).succeeded;
    const forms = [
      {},
      { is: "not-equal" },
      { is: "less" },
      { as: "json" },
      { as: "json", is: "less" },
    ];
    expect(await Promise.all(forms.map(holds))).toEqual([true, false, false, false, true]);
    expect((await db.cas(key, { expected: { value: 19.99 }, value: 1 })).applied).toBe(true);
  }
});

test("a text entry used as a condition must match both in revision and in value", async () => {
  const { client } = start();
  const { revision } = await client.put(key, "a");
  const entry = { key, value: "a", revision, ttlMs: 5 };
  for (const expected of [
    { ...entry, value: "b" },
    { ...entry, revision: revision + 1 },
  ]) {
    expect((await client.txn({ if: [expected] })).succeeded).toBe(false);
    expect(await client.cas(key, { expected, value: "c" })).toMatchObject({
      current: { revision },
    });
  }
  await expect(client.cas("other", { expected: entry, value: "c" })).rejects.toThrow("another key");
  expect((await client.cas(key, { expected: entry, value: "c" })).applied).toBe(true);
});

test("an increment under a schema reports the revision of its write", async () => {
  const db = start().client.view({ values: coerced });
  const result = await db.increment(key, 2);
  expect(await db.getEntry(key)).toEqual({ key, ...result });
});

test("a client result used as a condition is compared by its revision", async () => {
  const { client } = start();
  const db = client.view<{ n: number }>({ values: "json" });
  await db.put(key, { n: 0 });
  const entry = (await db.getEntry(key))!;
  entry.value.n += 1;
  expect((await db.txn({ if: [{ ...entry }] })).succeeded).toBe(false);
  const written = await db.cas(key, { expected: entry, value: entry.value });
  assert.ok(written.applied);
  expect((await db.cas(key, { expected: entry, value: entry.value })).applied).toBe(false);
  expect((await db.cas(key, { expected: written, remove: true })).applied).toBe(true);

  const counted = await client.increment(key);
  const replaced = await client.cas(key, { expected: counted, value: "a", ttlMs: 600_000 });
  expect(replaced.applied).toBe(true);
  const { value: listed } = await client.scan({ keysOnly: true })[Symbol.asyncIterator]().next();
  const watch = client.watch({ key, initial: true });
  const { value: event } = await watch.next();
  assert.ok(event?.type === "put");
  expect((await client.txn({ if: [listed, event] })).succeeded).toBe(true);
  expect((await client.cas(key, { expected: event, remove: true })).applied).toBe(true);
});

test.each([
  ["json", (n: number): unknown => ({ n })],
  ["json", (n: number): unknown => n],
  ["bytes", (n: number): unknown => Uint8Array.of(n)],
  ["string", (n: number): unknown => String(n)],
] as const)(
  "an edited copy of a %s entry matches by revision as a condition (%#)",
  async (values, make) => {
    const db = start().client.view({ values }) as TitanClient<unknown>;
    const edited = async (n: number) => ({
      ...structuredClone((await db.getEntry(key))!),
      value: make(n),
    });
    await db.put(key, make(0), { ttlMs: 600_000 });
    const first = await edited(1);
    const swap = () => db.cas(key, { expected: first, value: first.value });
    expect([(await swap()).applied, (await swap()).applied]).toEqual([true, false]);
    const second = await edited(2);
    const txn = () => db.txn({ if: [second], then: [{ type: "put", key, value: second.value }] });
    expect([(await txn()).succeeded, (await txn()).succeeded]).toEqual([true, false]);
    const counted = { ...(await db.increment("counter")) };
    expect((await db.cas("counter", { expected: counted, remove: true })).applied).toBe(true);
  },
);

test("a condition may have only the fields of a condition, an entry, an event or a result", async () => {
  const { client } = start();
  const { revision } = await client.put(key, "a");
  const holds = async (fields: object) =>
    (await client.txn({ if: [{ key, ...fields } as never] })).succeeded;
  expect(await holds({ revision, ttlMs: 5, siblings: 1 })).toBe(true);
  expect(await holds({ revision: revision + 1, type: "delete", shard: 0 })).toBe(false);
  for (const fields of [
    { id: 7, revision },
    { value: "a", revison: 99 },
    { value: "a", type: "!=" },
    { revision, operator: "greater" },
    { revision, absent: true },
    { value: "a", result: "!=" },
    { value: "a", modRevision: 1 },
  ]) {
    await expect(holds(fields)).rejects.toThrow(TypeError);
    const cas = client.cas(key, { expected: fields, remove: true });
    await expect(cas).rejects.toThrow(TypeError);
  }
  class Row {
    get revision(): number {
      return revision;
    }
  }
  expect((await client.cas(key, { expected: new Row(), remove: true })).applied).toBe(true);
  const written = await client.txn({ then: [{ type: "put", key, value: "b" }] });
  expect((await client.cas(key, { expected: written, remove: true })).applied).toBe(true);
});

test("a copy of a built-in codec compares like the original", async () => {
  const db = start().client.view({ values: { ...stringValues } });
  const { revision } = await db.put(key, "a");
  expect((await db.txn({ if: [{ key, revision, value: "b" }] })).succeeded).toBe(false);
});

test("a counter under a schema does not get the keyspace's default TTL", async () => {
  const { client } = start();
  await client.admin.createKeyspace("cache", { defaultTtlMs: 600_000 });
  const db = client.view({ keyspace: "cache", values: coerced });
  const result = await db.increment(key);
  expect(await db.getEntry(key)).toEqual({ key, ...result });
  await db.increment("window", 1, { initialTtlMs: 300_000 });
  await db.increment("window");
  expect((await db.getEntry("window"))?.ttlMs).toBeLessThanOrEqual(300_000);
  await Promise.all([db.increment("both"), db.increment("both", 1, { ttlMs: 300_000 })]);
  expect((await db.getEntry("both"))?.ttlMs).toBeLessThanOrEqual(300_000);
});

test("a new counter under a schema keeps a TTL that another call gives it at once", async () => {
  const { client } = start();
  await client.admin.createKeyspace("counters");
  const db = client.view({ keyspace: "counters", values: coerced });
  const counting = db.increment(key);
  for (let isSet = false; !isSet;) isSet = await db.expire(key, 600_000);
  await counting;
  expect((await db.getEntry(key))?.ttlMs).toBeDefined();
});

test("with a schema that describes records, an increment is refused", async () => {
  const validate = () => ({ issues: [{ message: "expected an object" }] });
  const values: StandardSchema = { "~standard": { version: 1, vendor: "test", validate } };
  const db = start().client.view({ values });
  await expect(db.increment(key)).rejects.toThrow('use a view with values: "json"');
  expect(await db.has(key)).toBe(false);
});

/** What a queue accepts, stores and refuses. */

import { Bitcask } from "@titan/bitcask";
import { type } from "arktype";
import * as v from "valibot";
import { expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { openCollection, unchecked } from "../../src/index.js";
import { openQueue } from "../../src/queue/index.js";
import { all, drain, manualStore, range } from "./support.js";

const ID = "0123456789abcdef0123456789abcdef";
const fail = (thrown: unknown) => () => {
  throw thrown;
};

test("a schema types the jobs, converts them, and sets their defaults once", async () => {
  const { db } = await manualStore();
  const seconds = z.codec(z.number(), z.date(), {
    decode: (time) => new Date(time * 1000),
    encode: (date) => date.getTime() / 1000,
  });
  let serial = 0;
  const schema = z.object({ at: seconds, serial: z.number().default(() => ++serial) });
  const queue = await openQueue(db, "q", { schema, backoffMs: [0] });
  await queue.add({ at: 5 });
  await queue.add({ at: new Date(7000), serial: 9 });
  // @ts-expect-error: the field has another type.
  await expect(queue.add({ at: "now" })).rejects.toThrow("at: ");
  const { jobs } = await drain(queue, fail("no"));
  expectTypeOf(jobs()).toEqualTypeOf<{ at: Date; serial: number }[]>();
  const first = { at: new Date(5000), serial: 1 };
  const second = { at: new Date(7000), serial: 9 };
  expect(jobs()).toEqual([first, first, second, second]);
});

test("jobs can be validated by schemas of other libraries", async () => {
  const { db } = await manualStore();
  for (const schema of [v.object({ n: v.number() }), type({ n: "number" })]) {
    const queue = await openQueue(db, "q", { schema });
    await queue.add({ n: 1 });
    await expect(queue.add({ n: "1" } as never)).rejects.toThrow(TypeError);
    expect((await drain(queue)).jobs()).toEqual([{ n: 1 }]);
  }
});

test("a job can be any JSON value, and a value that would not round-trip is refused", async () => {
  const { db } = await manualStore();
  const queue = await openQueue(db, "q");
  const jobs = [null, 0, "", false, "\ud800", { a: ["😀"] }, 1n, [Buffer.of(1)]];
  for (const job of jobs) await queue.add(job);
  for (const job of [undefined, NaN, new Map(), () => {}])
    await expect(queue.add(job)).rejects.toThrow("JSON cannot represent");
  const links = await openQueue(db, "q", { schema: z.instanceof(URL) });
  await expect(links.add(new URL("https://example.com"))).rejects.toThrow(
    "the job would not read back",
  );
  const typed = await openQueue(db, "q", { schema: unchecked<{ at: Date }>() });
  await typed.add({ at: new Date(0) });
  expect((await drain(queue)).jobs()).toEqual([...jobs, { at: new Date(0) }]);
});

test("a job of a newer schema fails in an older worker, blocks no other, and keeps its fields", async () => {
  const { db } = await manualStore();
  const older = await openQueue(db, "q", { schema: z.object({ to: z.string() }), backoffMs: [0] });
  const newer = await openQueue(db, "q");
  const id = await newer.add({ to: ["ada"], copy: true });
  await older.add({ to: "grace" });
  expect((await drain(older)).jobs()).toEqual([{ to: "grace" }]);
  expect(await all(older.deadLetters())).toMatchObject([
    { id, job: undefined, attempts: 2, error: expect.stringMatching(/cannot be read.*to: /) },
  ]);
  await older.retry(id);
  expect((await drain(newer)).jobs()).toEqual([{ to: ["ada"], copy: true }]);
});

test("a dead letter records a description of any thrown value", async () => {
  const { db } = await manualStore();
  const hostile = Object.defineProperty({}, "message", { get: fail(1) });
  const cases = [
    [undefined, "undefined"],
    [null, "null"],
    [Symbol("s"), "Symbol(s)"],
    [{ status: 503 }, '{"status":503}'],
    [Object.create(null), "{}"],
    [new AggregateError([new Error("a"), "b"]), "AggregateError: Error: a; b"],
    [new Response("", { status: 503 }), expect.stringContaining('"status":503')],
    [{ status: 502, size: 1n }, '{"status":502}'],
    [hostile, "a value that cannot be shown as text"],
    [new TypeError("failed", { cause: "reset" }), "TypeError: failed (caused by reset)"],
    ["x".repeat(1e6), `${"x".repeat(999)}…`],
  ];
  const queue = await openQueue<number>(db, "q", { backoffMs: [] });
  for (const at of cases.keys()) await queue.add(at);
  await drain(queue, (at) => fail(cases[at]![0])());
  const letters = await all(queue.deadLetters());
  expect(letters.map(({ error }) => error)).toEqual(cases.map(([, text]) => text));
});

test.each([
  [4096, "e".repeat(500)],
  [100, `${"e".repeat(59)}…`],
  [20, "the store had no room for the error"],
])(
  "a failing job that fills the value limit of %i bytes can still become a dead letter",
  async (maxValueBytes, error) => {
    const { db } = await manualStore({ maxValueBytes, maxKeyBytes: 200, maxBatchBytes: 6000 });
    const queue = await openQueue(db, "q", { backoffMs: [0] });
    const job = "j".repeat(maxValueBytes - 2);
    await Promise.all(range(3).map(() => queue.add(job)));
    await expect(queue.add(`${job}j`)).rejects.toMatchObject({ code: "BITCASK_VALUE_TOO_LARGE" });
    await drain(queue, fail("e".repeat(500)), 3);
    expect(await all(queue.deadLetters())).toMatchObject(range(3).map(() => ({ job, error })));
  },
);

test("queues and collections with similar names do not affect each other", async () => {
  const { db } = await manualStore();
  const names = ["a", "a/", "ab", "a:job", "{a}a", "{a}ab", "é"];
  const queues = await Promise.all(names.map((name) => openQueue(db, name)));
  for (const queue of queues) await queue.add(queue.name);
  for (const name of names) {
    const records = await openCollection(db, name, { key: "id" });
    await records.put({ id: 1 });
    expect(await records.verify()).toMatchObject({ records: 1, problems: [] });
    await records.rebuild();
    await records.clear();
  }
  for (const queue of queues) expect((await drain(queue)).jobs()).toEqual([queue.name]);
});

test("a queue reads and writes storage format 1 as documented", async () => {
  const { db, clock } = await manualStore();
  await db.put("q~queue{q}#format", '{"format":1}');
  await db.put(`q~queue{q}#job#000000000000005#${ID}#0001#00c0ffee`, '{"n":1}');
  const queue = await openQueue(db, "q", { backoffMs: [0] });
  expect((await drain(queue, fail("no"))).runs).toMatchObject([{ id: ID, attempt: 2 }]);
  const id = await (await openQueue(db, "{t}q")).add([2], { delayMs: 7 });
  const dead = `q~queue{q}#dead#${ID}#00${clock.wallMs()}#0002`;
  const job = `^\\{t\\}q~queue#job#00${clock.wallMs() + 7}#${id}#0000#[0-9a-f]{8}$`;
  expect(await all(db.entries())).toEqual([
    { key: dead, value: '{"n":1}' },
    { key: `${dead}#error`, value: "no" },
    { key: "q~queue{q}#format", value: '{"format":1}' },
    { key: "{t}q~queue#format", value: '{"format":1}' },
    { key: expect.stringMatching(job), value: "[2]" },
  ]);
});

test.each([
  ['{"format":2}', "COLLECTION_UNSUPPORTED"],
  ["null", "COLLECTION_INCONSISTENT"],
])("a queue with the format %s is refused and not modified", async (value, code) => {
  const { db } = await manualStore();
  const queue = await openQueue(db, "q");
  await db.put("q~queue{q}#format", value);
  await expect(openQueue(db, "q")).rejects.toMatchObject({ code });
  await expect(queue.add(1)).rejects.toMatchObject({ code });
  expect(await all(db.values())).toEqual([value]);
});

test("a queue refuses an unordered store, and writes nothing to it", async () => {
  const { db } = await manualStore({ ordered: false });
  await expect(openQueue(db, "q")).rejects.toMatchObject({ code: "COLLECTION_UNSUPPORTED" });
  expect(await db.has("q~queue{q}#format")).toBe(false);
});

test("no job is added through a transaction that has ended, is read-only or belongs to another store", async () => {
  const [{ db }, other] = [await manualStore(), await manualStore()];
  const queue = await openQueue(db, "q");
  const misused = { code: "BITCASK_TRANSACTION_MISUSED" };
  await expect((await db.transaction((tx) => queue.in(tx))).add(1)).rejects.toMatchObject(misused);
  const readOnly = db.transaction((tx) => queue.in(tx).add(1), { readOnly: true });
  await expect(readOnly).rejects.toMatchObject(misused);
  await other.db.transaction(async (tx) => {
    await expect(queue.in(tx).add(1)).rejects.toThrow("not in this store");
  });
  expect([await queue.count(), await other.db.count()]).toEqual([0, 0]);
});

test("a queue's argument errors name the invalid argument", async () => {
  const { db } = await manualStore();
  const queue = await openQueue(db, "q");
  const refuses = async (call: (options: never) => unknown, wrong: Record<string, unknown[]>) => {
    for (const [name, values] of Object.entries(wrong))
      for (const value of values)
        await expect(call({ [name]: value } as never)).rejects.toThrow(name);
  };
  await refuses((options) => openQueue(db, "q", options), {
    schema: [{}, null],
    leaseMs: ["5000", 30, NaN, Infinity],
    backoffMs: [1000, ["1"], [-1], [undefined], range(1001)],
    retries: [3],
  });
  await refuses((options) => queue.add(1, options), {
    delayMs: ["5", NaN, Infinity, new Date(), 1.8e12],
    independent: ["true"],
    priority: [1],
  });
  await refuses((options) => queue.work(() => {}, options), {
    concurrency: ["8", 0, 1.5, 1001],
    signal: [new AbortController()],
    onError: [true],
    batchSize: [2],
  });
  for (const name of ["", "a#b", "{a}", "a b", 5 as never])
    await expect(openQueue(db, name)).rejects.toThrow("a queue's name");
  await expect(openQueue(Promise.resolve(db) as never, "q")).rejects.toThrow("an open store");
  await expect(queue.add(1, 500 as never)).rejects.toThrow("options of add()");
  await expect(queue.work(async function* () {})).rejects.toThrow("generator");
  await expect(queue.work({} as never)).rejects.toThrow("the handler");
  await expect(queue.retry({ id: ID } as never)).rejects.toThrow("the ID");
  expect(() => queue.in(db as never)).toThrow("in() requires");
  expect(await queue.count()).toBe(0);
});

test("a job of an older schema gets one generated default in all attempts, and keeps its other fields", async () => {
  const { db } = await manualStore();
  await (await openQueue(db, "q")).add({ to: "ada", note: "unknown to the worker" });
  const schema = z.object({ to: z.string(), token: z.string().default(() => crypto.randomUUID()) });
  const { jobs } = await drain(await openQueue(db, "q", { schema, backoffMs: [0, 0] }), fail("no"));
  const [first] = jobs();
  expect(jobs()).toEqual([first, first, first]);
  const [letter] = await all((await openQueue(db, "q")).deadLetters());
  expect(letter!.job).toEqual({ ...first, note: "unknown to the worker" });
});

test("a job that has no room for a new default still runs", async () => {
  await using db = await Bitcask.open(":memory:", { values: "json", maxValueBytes: 1000 });
  const text = "x".repeat(980);
  await (await openQueue(db, "q")).add({ text });
  const schema = z.object({ text: z.string(), language: z.string().default("English") });
  const { jobs } = await drain(await openQueue(db, "q", { schema }));
  expect(jobs()).toEqual([{ text, language: "English" }]);
});

test("a job that has no room for a generated default fails without running", async () => {
  await using db = await Bitcask.open(":memory:", { values: "json", maxValueBytes: 1000 });
  const text = "x".repeat(980);
  await (await openQueue(db, "q")).add({ text });
  const schema = z.object({
    text: z.string(),
    token: z.string().default(() => crypto.randomUUID()),
  });
  const queue = await openQueue(db, "q", { schema, backoffMs: [0] });
  const { runs, errors } = await drain(queue);
  expect(runs).toEqual([]);
  const message = expect.stringContaining("no room for the job's generated defaults");
  expect(errors).toMatchObject([{ message }, { message }]);
  expect(await all(queue.deadLetters())).toMatchObject([{ job: { text }, error: message }]);
});

/** One table of behaviour for values and conditions, run on the store, the test server and a node. */
import { jsonValues, type ValueCodec } from "@titan/client";
import { type } from "arktype";
import * as v from "valibot";
import { afterEach, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { z } from "zod";
import { BACKENDS, type ValuesOption, type ViewOf } from "./backends.js";

const LONG_TIMEOUT = { timeoutMs: 120_000 };
const DECODE_FAILED = { code: expect.stringMatching(/_DECODE_FAILED$/) };
const textOf = (bytes: Uint8Array) => Buffer.from(bytes).toString();
const account = z.object({ n: z.number(), unit: z.string().default("EUR") });
const decimal: ValueCodec<bigint> = {
  name: "decimal",
  encode: (value) => Buffer.from(String(value)),
  decode: (bytes) => BigInt(textOf(bytes)),
};
const toDate = (from: string | number) => new Date(from);
const epoch = z.codec(z.number(), z.date(), { decode: toDate, encode: (date) => date.getTime() });

/** The stored text, the operand, the comparisons that hold, and the view. */
const COMPARISONS: [string | undefined, unknown, string, ValuesOption][] = [
  ["9", 30, "not-equal less", "json"],
  ["100", 30, "not-equal greater", jsonValues()],
  ["-10", -2, "not-equal less", "json"],
  ["1e21", 5.5, "not-equal greater", "json"],
  [" 1.0\n", 1, "equal", "json"],
  ["0", -0, "equal", "json"],
  ['"9"', "30", "not-equal greater", "json"],
  ['"a"', "a b", "not-equal less", "json"],
  ['"\\u00e9"', "é", "equal", "json"],
  ['"\uffff"', "😀", "not-equal less", "json"],
  ['"9"', 9, "not-equal", "json"],
  ["null", 0, "not-equal", "json"],
  ["not json", 0, "not-equal", "json"],
  [undefined, 0, "not-equal", "json"],
  ["9", "30", "not-equal greater", "string"],
  ["", "", "equal", "string"],
  ["1.0", Buffer.from("1"), "not-equal greater", "bytes"],
  ["9", 30, "not-equal less", z.number()],
  ['"100"', 30, "not-equal greater", z.coerce.number()],
  ['"x"', 30, "not-equal", z.number()],
  [undefined, 30, "not-equal", z.number()],
  ["9", new Date(30), "not-equal less", epoch],
  ["9", 30n, "not-equal less", decimal],
  ["030", 30n, "equal", decimal],
];

const EQUALITIES: [string, unknown, boolean, ValuesOption][] = [
  ['{ "b": [1, 2], "a": null }', { a: null, b: [1, 2] }, true, "json"],
  ["[1,2]", [2, 1], false, "json"],
  ["[]", {}, false, "json"],
  ["null", null, true, "json"],
  ['{"n":1}', { n: 1, unit: "EUR" }, true, account],
  ['{"n":1}', { n: 1, unit: "USD" }, false, account],
  ['{"n":1,"dropped":2}', { n: 1 }, true, account],
  ['" a "', "a", true, z.string().trim()],
];

describe.each(Object.entries(BACKENDS))("on the %s", (_, start) => {
  let view: ViewOf;
  let count = 0;
  let key: string;
  beforeAll(async () => {
    const backend = await start();
    view = backend.view;
    return backend.close;
  });
  beforeEach(() => {
    key = `{${++count}}k`;
  });
  afterEach(() => void vi.restoreAllMocks());
  const store = (text: string, suffix = "") => view("string").put(key + suffix, text);
  const stored = () => view("string").get(key);
  const warnings = () => vi.spyOn(process, "emitWarning").mockImplementation(() => {});

  test.each(COMPARISONS)(
    "comparing the stored %j with %o satisfies the operators %s (row %#)",
    async (text, value, expected, values) => {
      if (text !== undefined) await store(text);
      const holding = [];
      for (const is of ["equal", "not-equal", "less", "greater"] as const) {
        const { succeeded, answers } = await view(values).txn({
          if: [{ key, value, is }],
          then: [{ type: "put", key: `${key}out`, value }],
          otherwise: [{ type: "delete", key: `${key}out` }],
        });
        expect(answers).toMatchObject([{ type: succeeded ? "put" : "delete" }]);
        expect(await view(values).has(`${key}out`)).toBe(succeeded);
        if (succeeded) holding.push(is);
      }
      expect(holding.join(" ")).toBe(expected);
    },
  );

  test.each(EQUALITIES)(
    "an equality condition on %s and %j holds: %s",
    async (text, value, isEqual, values) => {
      const db = view(values);
      await store(text);
      const { answers } = await db.txn({ if: [{ key, value }], otherwise: [{ type: "get", key }] });
      expect(answers).toMatchObject(isEqual ? [] : [{ entry: { key } }]);
      expect((await db.txn({ if: [{ key, value, is: "not-equal" }] })).succeeded).toBe(!isEqual);
      expect((await db.cas(key, { expected: { value }, remove: true })).applied).toBe(isEqual);
      expect(await db.has(key)).toBe(!isEqual);
    },
  );

  test("a counter compares as a number, also with a bound outside its schema", async () => {
    await view("string").increment(key, 9);
    const asJson = await view("string").txn({ if: [{ key, value: "30", is: "less", as: "json" }] });
    const bound = await view(z.number().positive()).txn({ if: [{ key, value: 0, is: "greater" }] });
    expect([asJson.succeeded, bound.succeeded]).toEqual([true, true]);
  });

  test.each([
    {},
    { value: undefined },
    { exists: true, value: 2 },
    { exists: true, revision: 1 },
    { exists: true, is: "not-equal" },
    { exists: "false" },
    { value: 1, op: "not-equal" },
    { value: 1, is: ">=" },
    { value: 1, is: null },
    { value: 1, as: "number" },
    { value: 1, revision: 1, is: "less" },
    { value: Number.NaN },
    { value: { n: 1 }, is: "greater" },
  ])("the invalid condition %o is refused", async (fields) => {
    await store("1");
    const steps = [{ type: "delete", key }] as const;
    const txn = view("json").txn({
      if: [{ key, ...fields } as never],
      then: steps,
      otherwise: steps,
    });
    await expect(txn).rejects.toThrow(TypeError);
    expect(await stored()).toBe("1");
  });

  test.each([
    { value: 2 },
    { expected: 1, value: 2 },
    { expected: { value: undefined }, value: 2 },
    { expected: { value: 1, is: "greater" }, value: 2 },
    { expected: { value: 1, exists: false }, value: 2 },
    { expected: "present", value: 2, remove: true },
    { expected: "present", value: 2, remove: "yes" },
    { expected: "present", remove: true, ttlMs: 5 },
  ])("cas() refuses the invalid arguments %o", async (request) => {
    await store("1");
    await expect(view("json").cas(key, request as never)).rejects.toThrow(TypeError);
    expect(await stored()).toBe("1");
  });

  test("only one concurrent cas succeeds on a value that is stored in an older form", async () => {
    await store('{"n":0}');
    const writes = [1, 2, 3, 4, 5].map((n) =>
      view(account).cas(key, { expected: { value: { n: 0 } }, value: { n } }),
    );
    expect((await Promise.all(writes)).filter(({ applied }) => applied)).toHaveLength(1);
  });

  test("a value that decodes differently on each read causes an error instead of endless mismatches", async () => {
    let id = 0;
    const db = view(z.object({ id: z.number().default(() => id++) }));
    await store("{}");
    const expected = { value: await db.get(key) };
    await expect(db.cas(key, { expected, remove: true })).rejects.toThrow("use update()");
  });

  test.each(["json", z.any()] as const)(
    "every write method refuses a field that JSON cannot represent, and names it (%#)",
    async (values) => {
      const db = view(values);
      const bad = { key, value: { list: [{ tags: new Set(["a"]) }] } };
      const puts = [{ key, value: 1 }, bad].map((entry) => ({ type: "put", ...entry }) as const);
      for (const write of [
        () => db.put(key, bad.value),
        () => db.putMany([{ key, value: 1 }, bad]),
        () => db.batch(puts),
        () => db.txn({ then: puts }),
        () => db.cas(key, { expected: "absent", value: bad.value }),
        () => db.update(key, () => bad.value, LONG_TIMEOUT),
      ]) {
        await expect(write()).rejects.toThrow("list[0].tags: JSON cannot represent Set");
      }
      expect(await db.has(key)).toBe(false);
    },
  );

  test.each([
    ["zod", z.object({ at: z.string().transform(toDate), n: z.number() }), toDate(7).toJSON()],
    ["a zod codec", z.object({ at: epoch, n: z.number() }), 7],
    [
      "valibot",
      v.object({ at: v.pipe(v.string(), v.transform<string, Date>(toDate)), n: v.number() }),
      toDate(7).toJSON(),
    ],
    ["arktype", type({ at: "string.date.iso.parse", n: "number" }), toDate(7).toJSON()],
  ])("the output of a transform of %s can be written back", async (_, schema, at) => {
    const db = view(schema);
    const output = (n: number) => ({ at: toDate(7), n });
    await db.put(key, { at, n: 1 });
    expect(await db.update(key, (old) => ({ ...(old as object), n: 2 }), LONG_TIMEOUT)).toEqual(
      output(2),
    );
    await db.cas(key, { expected: { value: output(2) }, value: output(3) });
    await db.txn({
      if: [{ key, value: output(3) }],
      then: [{ type: "put", key, value: output(4) }],
    });
    expect(await db.get(key)).toEqual(output(4));
  });

  test("update preserves fields that are not in its schema, or else fails", async () => {
    const item = z.object({ n: z.number() });
    const db = view(z.object({ one: item, list: z.array(item), note: z.string().optional() }));
    await store('{"one":{"n":1,"x":1},"list":[{"n":1,"x":2},{"n":2,"x":3}],"note":"a","x":4}');
    const set = (...list: number[]) =>
      db.update(key, () => ({ one: { n: 5 }, list: list.map((n) => ({ n })) }), LONG_TIMEOUT);
    await set(2, 3, 1);
    expect(await stored()).toBe(
      '{"one":{"n":5,"x":1},"list":[{"n":2,"x":3},{"n":3},{"n":1,"x":2}],"x":4}',
    );
    await expect(set(2, 3, 9)).rejects.toThrow("list[2]: update() would drop");
    await expect(set(3, 1, 9)).rejects.toThrow("list[0]: update() would drop");
    await set(3, 1);
    expect(await stored()).toBe('{"one":{"n":5,"x":1},"list":[{"n":3},{"n":1,"x":2}],"x":4}');
  });

  test.each([
    ["gains an id", { id: 1, name: "ada", role: "admin" }],
    ["shares a string with its replacement", { name: "bob", role: "admin" }],
  ])(
    "update does not guess which unknown fields belong to an array item that %s",
    async (_, next) => {
      const item = z.object({ id: z.number().optional(), name: z.string(), role: z.string() });
      await store('[{"name":"ada","role":"admin","phone":1}]');
      const update = view(z.array(item)).update(key, () => [next], LONG_TIMEOUT);
      await expect(update).rejects.toThrow("[0]: update() would drop");
    },
  );

  test.each(["id", "uuid"])(
    "update matches changed and moved array items by their %s",
    async (name) => {
      const line = (label: string, n: number, x?: number) => ({ [name]: label, n, x });
      const db = view(z.array(z.object({ [name]: z.string(), n: z.number() })));
      await store(JSON.stringify([line("a", 1, 1), line("b", 1, 2), line("c", 1, 3)]));
      await db.update(
        key,
        () => [line("c", 2), line("a", 2), line("b", 1), line("d", 1)],
        LONG_TIMEOUT,
      );
      const kept = [line("c", 2, 3), line("a", 2, 1), line("b", 1, 2), line("d", 1)];
      expect(await stored()).toBe(JSON.stringify(kept));
      await db.update(key, (old) => (old as object[]).with(0, line("e", 2)), LONG_TIMEOUT);
      expect(await stored()).toBe(JSON.stringify(kept.with(0, line("e", 2))));
    },
  );

  test("fields that are not in the schema stay with their array items when the schema sorts the array", async () => {
    const items = z.array(z.object({ n: z.number(), o: z.object({}) }));
    const db = view(items.transform((list) => list.toSorted((a, b) => a.n - b.n)));
    await store('[{"o":{"x":2},"n":2},{"o":{"x":1},"n":1}]');
    await db.update(key, (old) => [...(old as object[]), { n: 3, o: {} }], LONG_TIMEOUT);
    expect(await stored()).toBe('[{"n":1,"o":{"x":1}},{"n":2,"o":{"x":2}},{"n":3,"o":{}}]');
  });

  test("update does not bring back a field that the schema renames, but keeps others", async () => {
    const older = z.object({ old: z.object({ n: z.number() }) }).transform(({ old }) => old);
    const db = view(z.union([older, z.object({ n: z.number() })]));
    await store('{"old":{"n":1},"x":1}');
    await db.update(key, () => ({ n: 2 }), LONG_TIMEOUT);
    expect(await stored()).toBe('{"n":2,"x":1}');
    await store('{"old":{"n":1,"x":1}}');
    const update = db.update(key, () => ({ n: 2 }), LONG_TIMEOUT);
    await expect(update).rejects.toThrow("old.x: update() would drop");
  });

  test("no read or update rounds a stored 64-bit integer", async () => {
    await store('{"id":9007199254740993}');
    const update = view("json").update(key, (old) => ({ ...(old as object), n: 1 }), LONG_TIMEOUT);
    const refusal = "would round the stored integer 9007199254740993";
    await expect(update).rejects.toThrow(refusal);
    await expect(view("json").get(key)).rejects.toThrow(refusal);
    expect(await view("string").get(key)).toBe('{"id":9007199254740993}');
  });

  test("update writes nothing if its result does not decode", async () => {
    await expect(view(decimal).update(key, () => "x", LONG_TIMEOUT)).rejects.toMatchObject({
      ...DECODE_FAILED,
      outcome: "not-applied",
    });
    expect(await stored()).toBeUndefined();
  });

  test("concurrent increments never produce a value that violates the schema", async () => {
    const db = view(z.number().min(0));
    await expect(db.increment(key, -1)).rejects.toThrow(TypeError);
    await db.increment(key, 3, { initialTtlMs: 600_000 });
    const results = await Promise.allSettled(
      Array.from({ length: 8 }, () => db.increment(key, -1, { initialTtlMs: 1 })),
    );
    expect(results.flatMap((one) => (one.status === "fulfilled" ? one.value.value : []))).toEqual([
      2, 1, 0,
    ]);
    expect((await db.getEntry(key))?.ttlMs).toBeGreaterThan(1);
    expect(await stored()).toBe("0");
    await store("1.5");
    await expect(db.increment(key)).rejects.toThrow("not a decimal integer");
  });

  test("a value that fits the schema only after toJSON is refused", async () => {
    const put = view(z.object({ at: z.string() })).put(key, { at: new Date(0) });
    await expect(put).rejects.toThrow("expected string");
  });

  test("an increment stays within a narrow range", async () => {
    const db = view(z.number().min(2_000).max(2_100));
    await db.put(key, 2_100);
    await expect(db.increment(key)).rejects.toThrow(TypeError);
  });

  test("increment is refused by a view whose schema describes objects", async () => {
    await expect(view(account).increment(key)).rejects.toThrow('use a view with values: "json"');
    expect(await view("json").has(key)).toBe(false);
  });

  test("a codec may view its input as a typed array, and reuse its output buffer", async () => {
    const scratch = new Float64Array(1);
    const db = view({
      name: "float",
      encode: (value: number) => new Uint8Array(scratch.fill(value).buffer),
      decode: (bytes: Uint8Array) => new Float64Array(bytes.buffer)[0],
    });
    const keys = [key, `${key}a`, `${key}ab`];
    await db.putMany(keys.map((one, at) => ({ key: one, value: at + 0.5 })));
    expect(await db.getMany([...keys, key])).toEqual([0.5, 1.5, 2.5, 0.5]);
    await expect(db.increment(`${key}new`)).rejects.toThrow(TypeError);
  });

  test("changing a buffer after a write or a read does not change what is stored", async () => {
    const value = Buffer.from("a");
    const put = view("bytes").put(key, value);
    value.fill("b");
    await put;
    ((await view("bytes").get(key)) as Uint8Array).fill(0);
    expect(await stored()).toBe("a");
  });

  test("a transaction that wrote and then read a bad value delivers its result", async () => {
    await store("bad", "old");
    const error = await view("json")
      .txn({
        then: [
          { type: "put", key, value: 1 },
          { type: "get", key: `${key}old` },
        ],
      })
      .catch((error) => error);
    expect(error).toMatchObject({ ...DECODE_FAILED, result: { succeeded: true } });
    expect(["applied", "unknown"]).toContain(error.outcome);
    expect([error.key, error.result.answers[1].entry.value].map(textOf)).toEqual([
      `${key}old`,
      "bad",
    ]);
    expect(await stored()).toBe("1");
  });

  test("a take with holdMs skips undecodable entries, which stay stored", async () => {
    const warn = warnings();
    await Promise.all(["bad", "1", "bad", "3", "bad"].map((text, at) => store(text, String(at))));
    const take = (limit: number) => view("json").take({ prefix: key, limit, holdMs: 600_000 });
    expect([await take(1), await take(2)]).toMatchObject([[{ value: 1 }], [{ value: 3 }]]);
    expect(warn).toHaveBeenCalledWith(expect.stringContaining(`${key}2`), "TitanValueWarning");
    await expect(take(1)).rejects.toMatchObject(DECODE_FAILED);
    expect(await view("string").get(`${key}0`)).toBe("bad");
  });

  test("onError receives bad entries, and the others arrive even if it throws", async () => {
    warnings();
    await Promise.all([store("bad", "0"), store("1", "1")]);
    const db = view("json");
    const bad: string[] = [];
    const onError = (_: unknown, entry: { readonly value: Uint8Array }) => {
      bad.push(textOf(entry.value));
      throw new Error("mine");
    };
    const good = await db.getMany([`${key}0`, `${key}1`], { onError });
    for await (const value of db.values({ prefix: key, onError })) good.push(value);
    for await (const { value } of db.entries({ prefix: key, onError })) good.push(value);
    for (const { value } of await db.take({ prefix: key, onError })) good.push(value);
    expect([good, bad]).toEqual([[undefined, 1, 1, 1, 1], Array(4).fill("bad")]);
  });
});

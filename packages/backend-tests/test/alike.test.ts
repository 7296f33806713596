/** The library and the SDK mean the same by the same words. */
import { REMOVE, type StandardSchema } from "@titan/client";
import { type } from "arktype";
import * as v from "valibot";
import { describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { BACKENDS } from "./backends.js";

/** Starting a node for each case is slow, so the gRPC client on a real node is left out. */
const { node: _, ...TARGETS } = BACKENDS;
const LONG_TIMEOUT = { timeoutMs: 120_000 };
const DECODE_FAILED = { code: expect.stringMatching(/_DECODE_FAILED$/) };

describe.each(Object.entries(TARGETS))("on the %s", (_, start) => {
  /** Gives a function that makes views of one new store. */
  async function open() {
    const backend = await start();
    onTestFinished(async () => void (await backend.close()));
    return (values: StandardSchema = z.any()) => backend.view(values);
  }

  test("putMany takes a Map, pairs and other iterables", async () => {
    const db = (await open())();
    await db.putMany(new Map([["a", 1]]));
    await db.putMany(Object.entries({ b: [2, 3] }), { ttlMs: 600_000 });
    await db.putMany(new Set([{ key: "c", value: 4 }, ["d", 5] as const]).values());
    expect(await db.getMany(["a", "b", "c", "d"])).toEqual([1, [2, 3], 4, 5]);
  });

  test.each([
    [{ a: 1 }, "Object.entries(object)"],
    ["ab", "expected an array"],
    [[["a", 1], ["b"]], "its length is 1"],
    [[["a", 1, 1000]], "pass { key, value, ttlMs }"],
  ])("putMany refuses %j and writes nothing", async (entries, message) => {
    const db = (await open())();
    await expect(db.putMany(entries as never)).rejects.toThrow(message);
    expect(await db.get("a")).toBeUndefined();
  });

  test.each([
    ["zod", z.object({ age: z.number() })],
    ["valibot", v.object({ age: v.number() })],
    ["arktype", type({ age: "number" })],
  ])("a %s schema validates writes, and values that an older program wrote", async (_, schema) => {
    const view = await open();
    const [db, older] = [view(schema), view()];
    await db.put("a", { age: 36 });
    await expect(db.put("a", { age: "old" })).rejects.toThrow("age: ");
    expect(await db.get("a")).toEqual({ age: 36 });
    await older.put("b", { born: 1815 });
    await expect(db.get("b")).rejects.toThrow(/"b".*age: /);
    await expect(db.update("b", () => ({ age: 1 }), LONG_TIMEOUT)).rejects.toMatchObject(
      DECODE_FAILED,
    );
    expect(await older.get("b")).toEqual({ born: 1815 });
    const taken = await db.take({ prefix: "", limit: 2, onError: () => {} });
    expect(taken).toMatchObject([{ key: "a", value: { age: 36 } }]);
    expect(await older.getMany(["a", "b"])).toEqual([undefined, { born: 1815 }]);
  });

  test("a value that the schema could not read back is not written", async () => {
    const view = await open();
    await expect(view(z.instanceof(URL)).put("k", new URL("a:b"))).rejects.toThrow("read back");
    await expect(view(z.number().transform((n) => n * 2)).put("k", 1)).rejects.toThrow("again");
    await expect(view(z.any().refine(async () => true)).put("k", 1)).rejects.toThrow(
      "asynchronous",
    );
    await expect(view().put("k", new Set([1]))).rejects.toThrow("cannot represent Set");
    expect(await view().has("k")).toBe(false);
    await view(z.coerce.date()).put("k", new Date(7));
    expect(await view(z.coerce.date()).get("k")).toEqual(new Date(7));
  });

  test("closing a view leaves the underlying store open", async () => {
    const view = await open();
    await view().close();
    await view()[Symbol.asyncDispose]();
    expect(await view().has("k")).toBe(false);
  });

  test.each([
    [{ gt: "a" }, "ab b c"],
    [{ gte: "a", lt: "b" }, "a ab"],
    [{ lte: "a" }, "a"],
    [{ gt: "a", gte: "b", lt: "z", lte: "b" }, "b"],
    [{ prefix: "a", reverse: true }, "ab a"],
    [{ prefix: "a", gt: "b" }, ""],
    [{ lt: "c", reverse: true, limit: 2 }, "b ab"],
    [{ gt: "c", lt: "a" }, ""],
    [{ lt: "" }, ""],
    [{ limit: 0 }, ""],
    [{ gt: "", lt: undefined, limit: Infinity }, "a ab b c"],
  ])("the range %o contains the keys '%s'", async (range, expected) => {
    const db = (await open())();
    await db.putMany(["a", "ab", "b", "c"].map((key) => ({ key, value: key })));
    for (const rows of [db.keys(range), db.values(range)]) {
      const found = [];
      for await (const row of rows) found.push(row);
      expect(found.join(" ")).toBe(expected);
    }
    expect(await db.count(range)).toBe(expected.split(" ").filter(Boolean).length);
  });

  test("deleteRange with an undefined or empty bound does not delete everything", async () => {
    const db = (await open())();
    await db.put("k", 1);
    await expect(db.deleteRange({ prefix: undefined })).rejects.toThrow(TypeError);
    await expect(db.take({})).rejects.toThrow(TypeError);
    expect([await db.deleteRange({ lt: "" }), await db.deleteRange({ prefix: "" })]).toEqual([
      0, 1,
    ]);
  });

  test("deleteRange and take refuse a bound that is undefined beside one that is set", async () => {
    const db = (await open())();
    await db.put("k", 1);
    for (const name of ["prefix", "gt", "gte", "lt", "lte", "start", "end"]) {
      const range = { prefix: "k", gte: "k", [name]: undefined };
      for (const options of [range, Object.create(range) as object]) {
        await expect(db.deleteRange(options)).rejects.toThrow(`${name} is undefined`);
        await expect(db.take(options)).rejects.toThrow(`${name} is undefined`);
      }
    }
    await expect(db.deleteRange({ prefix: "k", lt: null as never })).rejects.toThrow(TypeError);
    expect(await db.count({ prefix: "k", lt: undefined })).toBe(1);
  });

  test("deleteRange and take refuse an unknown option that is undefined", async () => {
    const db = (await open())();
    await db.put("k", 1);
    const range = { prefix: "k", before: undefined };
    await expect(db.deleteRange(range)).rejects.toThrow('has no option "before": use lt');
    await expect(db.take(range)).rejects.toThrow('has no option "before": use lt');
    expect(await db.count(range)).toBe(1);
    expect(await db.deleteRange({ prefix: "k", timeoutMs: undefined })).toBe(1);
  });

  test("cas and txn refuse a misspelt field of a condition, and an if that is undefined", async () => {
    const db = (await open())();
    await db.put("k", 1);
    const expected = { value: 1, revison: 99 };
    await expect(db.cas("k", { expected, value: 2 })).rejects.toThrow('no option "revison"');
    const then = [{ type: "delete", key: "k" }] as const;
    const condition = { key: "k", exists: true, valeu: 7 };
    await expect(db.txn({ if: [condition], then })).rejects.toThrow('no option "valeu"');
    await expect(db.txn({ if: undefined, then })).rejects.toThrow("if is undefined");
    expect(await db.get("k")).toBe(1);
    expect((await db.txn({ then, otherwise: undefined })).succeeded).toBe(true);
  });

  test.each(["start", "end"])("a watch refuses %s, instead of covering all keys", async (name) => {
    const db = (await open())();
    const first = async () => db.watch({ [name]: "k" }).next();
    await expect(first()).rejects.toThrow(`watch() has no option "${name}"`);
  });

  test("a read may have its key or bound overwritten as soon as it has returned", async () => {
    const db = (await open())();
    await db.putMany(Object.entries({ a: 1, b: 2 }));
    const reusing = <T>(call: (key: Uint8Array) => T): T => {
      const key = Buffer.from("a");
      const result = call(key);
      key.write("b");
      return result;
    };
    const entry = { key: "a", value: 1 };
    expect(await reusing((key) => db.getEntry(key))).toMatchObject(entry);
    expect(await reusing((key) => db.getMany([key, key]))).toEqual([1, 1]);
    const scan = reusing((prefix) => db.entries({ prefix }));
    expect((await scan.next()).value).toMatchObject(entry);
    await scan.return?.();
    await using ofKey = reusing((key) => db.watch({ key, initial: true }));
    await using ofRange = reusing((prefix) => db.watch({ prefix, initial: true }));
    for (const watch of [ofKey, ofRange]) expect((await watch.next()).value).toMatchObject(entry);
    await db.delete("a");
    const taken = reusing((prefix) => db.take({ prefix, waitMs: 5_000 }));
    await db.put("a", 1);
    expect(await taken).toMatchObject([entry]);
  });

  test("watch refuses a key or prefix that is undefined", async () => {
    const db = (await open())();
    expect(() => db.watch({ key: undefined })).toThrow("key is undefined");
    expect(() => db.watch({ key: undefined, prefix: "k" })).toThrow("key is undefined");
    expect(() => db.watch({ prefix: undefined })).toThrow("prefix is undefined");
    await using watch = db.watch({ key: "k", prefix: undefined });
    expect((await watch.next()).value).toMatchObject({ type: "progress" });
  });

  test("an update function that throws, hangs or mutates its argument does not affect other updates", async () => {
    const db = (await open())();
    await db.put("k", [], { ttlMs: 600_000 });
    const results = await Promise.allSettled([
      db.update("k", () => new Promise(() => {}), { timeoutMs: 150 }),
      db.update("k", (old) => void (old as number[]).push(1), LONG_TIMEOUT),
      db.update("k", () => Promise.reject(new Error("mine")), LONG_TIMEOUT),
      db.update("k", (old) => [...(old as number[]), 2], LONG_TIMEOUT),
    ]);
    expect(results).toMatchObject([
      { reason: { code: expect.stringMatching(/_TIMEOUT$/), outcome: "not-applied" } },
      { reason: { message: expect.stringContaining("did not return") } },
      { reason: { message: "mine" } },
      { value: [2] },
    ]);
    expect(await db.getEntry("k")).toMatchObject({ value: [2], ttlMs: expect.any(Number) });
    expect([await db.update("k", () => REMOVE, LONG_TIMEOUT), await db.has("k")]).toEqual([
      undefined,
      false,
    ]);
  });

  test("a waiting take() returns on a new key, an expired reservation, its waitMs timeout or an abort", async () => {
    const db = (await open())();
    const waiting = db.take({ prefix: "q", holdMs: 10, waitMs: 600_000 });
    expect(await db.take({ prefix: "q", waitMs: 20 })).toEqual([]);
    await db.put("q1", 1);
    expect(await waiting).toMatchObject([{ key: "q1" }]);
    expect(await db.take({ prefix: "q", waitMs: 600_000 })).toMatchObject([{ key: "q1" }]);
    const aborted = db.take({ prefix: "q", waitMs: 600_000, signal: AbortSignal.timeout(20) });
    await expect(aborted).rejects.toMatchObject({ code: expect.stringMatching(/_ABORTED$/) });
  });
});

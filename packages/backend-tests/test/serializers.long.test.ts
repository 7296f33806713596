/** `values` with `stringify` and `parse`, on every backend. */
import { Bitcask, type KeyValueStore } from "@titan/bitcask";
import type { openShared } from "@titan/bitcask/shared";
import { TitanClient } from "@titan/client";
import { TitanClient as FetchClient } from "@titan/client/fetch";
import { createTestServer } from "@titan/client/testing";
import { openCollection } from "@titan/collections";
import * as devalue from "devalue";
import superjson from "superjson";
import { beforeAll, describe, expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { BACKENDS, type Db } from "./backends.js";

const DECODE_FAILED = { code: expect.stringMatching(/_DECODE_FAILED$/) };
const rich = () => ({
  at: new Date(5),
  big: 2n ** 70n,
  map: new Map([[1, new Set(["é"])]]),
  bytes: Uint8Array.of(0, 255),
});
type Rich = ReturnType<typeof rich>;

describe.each(Object.keys(BACKENDS))("%s", (backend) => {
  let json: Db;
  beforeAll(async () => {
    const { view, close } = await BACKENDS[backend]!();
    json = view("json");
    return close;
  });

  test("a value that the serializer cannot round-trip is refused, and the old value is kept", async () => {
    const db = json.view({ values: superjson });
    await expect(db.put("kept", Buffer.of(1))).rejects.toThrow("would not read back");
    await db.put("kept", 1);
    await expect(db.put("kept", { part: Buffer.of(1) })).rejects.toThrow("would not read back");
    expect(await db.get("kept")).toBe(1);
  });

  test("a value is refused if a part of it reads back empty", async () => {
    const db = json.view({ values: superjson });
    await expect(db.put("emptied", { bytes: new ArrayBuffer(1) })).rejects.toThrow(
      "bytes: this ArrayBuffer would read back as plain data",
    );
    await expect(db.putMany([["emptied", { all: new Set([Promise.resolve()]) }]])).rejects.toThrow(
      "all[0]: this Promise would read back as plain data",
    );
    expect(await db.has("emptied")).toBe(false);
  });

  test("even the first value is refused if the serializer cannot parse it", async () => {
    const parse = (text: string): unknown => z.object({ age: z.number() }).parse(JSON.parse(text));
    const db = json.view({ values: { stringify: JSON.stringify, parse } });
    await expect(db.put("first", { age: "37" })).rejects.toThrow("make it a codec");
    expect(await db.has("first")).toBe(false);
  });

  test("a value with a cycle is stored", async () => {
    const cycle = { all: new Set<unknown>() };
    cycle.all.add(cycle);
    await json.view({ values: devalue }).put("cycle", cycle);
    expect(await json.view({ values: devalue }).get("cycle")).toEqual(cycle);
  });

  describe.each(Object.entries({ superjson, devalue }))("%s", (name, values) => {
    test("every kind of read returns what was written", async () => {
      const db = json.view<Rich>({ values });
      await db.put(name, rich());
      expect(await db.get(name)).toEqual(rich());
      expect(await db.transaction((tx) => tx.get(name), { readOnly: true })).toEqual(rich());
      expect(await json.transaction((tx) => tx.view<Rich>({ values }).get(name))).toEqual(rich());
      const found = [];
      for await (const { value } of db.entries({ gte: name, lte: name })) found.push(value);
      expect(found).toEqual([rich()]);
      await db.update(name, (old) => old && (old.map.clear(), old));
      expect(await db.get(name)).toEqual({ ...rich(), map: new Map() });
      const forgetful = db.update(name, (old) => void old?.at.setTime(9));
      await expect(forgetful).rejects.toThrow("did not return it");
    });

    test("conditions compare deserialized values, not their serialized text", async () => {
      const db = json.view({ values });
      const holds = async (stored: unknown, is: "equal" | "less", value: unknown) => {
        await db.put("compared", stored);
        return (await db.txn({ if: [{ key: "compared", is, value }], then: [] })).succeeded;
      };
      expect(await holds({ a: 1n, b: rich() }, "equal", { b: rich(), a: 1n })).toBe(true);
      expect(await holds(new Set([1]), "equal", new Set([2]))).toBe(false);
      expect(await holds(9, "less", 10n)).toBe(true);
      expect(await holds("a", "less", "a b")).toBe(true);
      expect(await holds(new Date(-1e14), "less", new Date(-9e13))).toBe(true);
      expect(await holds("a", "less", new Date(0))).toBe(false);
      await expect(holds({}, "less", {})).rejects.toThrow("numbers, strings or dates");
    });

    test("undefined, other JSON and counters are refused", async () => {
      const db = json.view({ values });
      for (const value of [undefined, () => 1, Promise.resolve(1)])
        await expect(db.put("none", value)).rejects.toThrow(TypeError);
      await expect(db.increment("none")).rejects.toThrow("the counter 1 cannot be read");
      expect(await json.get("none")).toBeUndefined();
      await json.put("plain", { a: 1 });
      await expect(db.get("plain")).rejects.toMatchObject(DECODE_FAILED);
      await expect(db.update("plain", () => 1)).rejects.toMatchObject(DECODE_FAILED);
    });
  });
});

test("a serializer's methods are called with the right `this`, and stringify must return a string", async () => {
  class Prefixed {
    readonly #prefix = "n";
    stringify(value: number): string {
      return value < 0 ? (undefined as never) : this.#prefix + value;
    }
    parse(text: string): number {
      return Number(text.slice(this.#prefix.length));
    }
  }
  await using db = await Bitcask.open(":memory:", { values: new Prefixed() });
  await db.put("k", 7);
  expectTypeOf(db.getSync("k")).toEqualTypeOf<number | undefined>();
  expect(db.getSync("k")).toBe(7);
  await expect(db.put("k", -1)).rejects.toThrow("stringify() must return a string");
});

test("values: JSON applies the same checks as values: 'json'", async () => {
  await using db = await Bitcask.open(":memory:", { values: JSON });
  await expect(db.put("k", new Map())).rejects.toThrow("JSON cannot represent Map");
  await db.increment("n");
  expect(await db.get("n")).toBe(1);
});

test("a serializer can call a schema, and leaves collections as they are", async () => {
  const schema = z.object({ at: z.date() });
  const values = {
    stringify: (value: z.infer<typeof schema>) => devalue.stringify(schema.parse(value)),
    parse: (text: string) => schema.parse(devalue.parse(text)),
  };
  await using db = await Bitcask.open(":memory:", { values });
  await db.put("k", { at: new Date(5) });
  expect((await db.get("k"))?.at.getTime()).toBe(5);
  await expect(db.put("k", { at: 5 } as never)).rejects.toThrow(TypeError);
  const users = await openCollection(db, "users", {
    schema: z.object({ id: z.string() }),
    key: "id",
  });
  await users.put({ id: "ada" });
  expect(await users.get("ada")).toEqual({ id: "ada" });
});

test("the value type can be specified explicitly in TypeScript", async () => {
  const values = superjson;
  const server = createTestServer();
  const client = server.client<Rich>({ values });
  await client.put("k", rich());
  expect(await client.withValues(values).get("k")).toEqual(rich());
  await server.close();
  const compiled = async (open: typeof openShared): Promise<KeyValueStore<Rich>[]> => [
    await open<Rich>("", { values }),
    await Bitcask.open<Rich>("", { values: devalue }),
    new TitanClient<Rich>({ values }),
    new FetchClient<Rich>({ url: "", values }),
  ];
  expectTypeOf(compiled).toBeFunction();
});

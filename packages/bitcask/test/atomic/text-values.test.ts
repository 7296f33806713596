/** Views of text read and write strings without making bytes. No result may show that. */
import { describe, expect, test } from "vitest";
import { type Codec, deflateCodec } from "../../src/index.js";
import type { InternalOptions } from "../../src/model/options.js";
import { collect, StoreFixture } from "../behaviour/store-fixture.js";

const bytesOf = (text: string) => new TextEncoder().encode(text);
const TEXTS = [
  "",
  "plain",
  "größe 😀",
  "\uFEFFmark",
  "a \uFFFD b",
  "x".repeat(900),
  "é".repeat(9000),
];

async function open(options: InternalOptions = {}) {
  const fixture = new StoreFixture();
  const raw = await fixture.open(options);
  return { clock: fixture.clock, raw, db: raw.view({ values: "string" }) };
}

describe.each<[string, InternalOptions]>([
  ["the defaults", {}],
  ["no cache", { valueCacheBytes: 0 }],
  ["a disk index", { index: "disk" }],
  ["compression", { compression: { codec: deflateCodec() } }],
  ["encryption", { encryption: { keyId: 1, key: Buffer.alloc(32, 1) } }],
])("with %s", (_, options) => {
  test.each(["k", "ü"])(
    "every read method returns the text values of the keys starting at %s0",
    async (prefix) => {
      const { db } = await open(options);
      const keys = TEXTS.map((_, at) => prefix + at);
      const entries = keys.map((key, at) => ({ key, value: TEXTS[at]! }));
      await db.transaction((tx) => entries.forEach(({ key, value }) => tx.put(key, value)));
      for (const readOnly of [false, true]) {
        expect(await db.transaction((tx) => collect(tx.entries()), { readOnly })).toEqual(entries);
        expect(await db.transaction((tx) => tx.getMany(keys), { readOnly })).toEqual(TEXTS);
        expect(await collect(db.entries({ prefix }))).toEqual(entries);
        expect(await Promise.all(keys.map((key) => db.get(key)))).toEqual(TEXTS);
        expect(keys.map((key) => db.getSync(key))).toEqual(TEXTS);
      }
    },
  );

  test("reading invalid UTF-8 as text fails, and its bytes stay intact while other values are read", async () => {
    const { db, raw } = await open(options);
    const invalid = Uint8Array.of(0x61, 0xff, 0x62);
    await raw.putMany([
      ["a", invalid],
      ["b", "other"],
    ]);
    const failure = { code: "BITCASK_DECODE_FAILED", key: bytesOf("a") };
    await db.transaction(async (tx) => {
      await expect(tx.getMany(["a", "b"])).rejects.toMatchObject(failure);
      expect(await tx.view({ values: "bytes" }).get("a")).toEqual(invalid);
    });
    await expect(db.get("a")).rejects.toMatchObject(failure);
    await expect(collect(db.values())).rejects.toMatchObject(failure);
  });

  test.each([
    { before: undefined, after: "new", attempts: 2 },
    { before: "old", after: "new", attempts: 2 },
    { before: "", after: undefined, attempts: 2 },
    { before: "old", after: "old", attempts: 1 },
    { before: undefined, after: undefined, attempts: 1 },
  ])(
    "a change from $before to $after takes $attempts attempts",
    async ({ before, after, attempts }) => {
      const { db } = await open(options);
      const set = (value?: string) => (value === undefined ? db.delete("k") : db.put("k", value));
      for (const isScan of [false, true]) {
        for (const isApplied of [false, true]) {
          await set(before);
          const result = await db.transaction(async (tx) => {
            const value = isScan
              ? (await collect(tx.entries({ prefix: "k" })))[0]?.value
              : await tx.get("k");
            const writes = tx.attempt === 1 && Promise.all([set(after), db.put("other", "")]);
            if (isApplied) await writes;
            tx.put("result", "");
            return [value, tx.attempt];
          });
          expect(result).toEqual([after, attempts]);
        }
      }
    },
  );
});

test("a compression codec can safely retain its input buffer", async () => {
  const inputs: Uint8Array[] = [];
  const codec: Codec = {
    id: 77,
    name: "runs",
    compress: (value) => Uint8Array.of(value[0]!),
    decompress(input, size) {
      inputs.push(input);
      return new Uint8Array(size).fill(input[0]!);
    },
  };
  const { db } = await open({ compression: { codec } });
  for (const key of "ab") await db.put(key, key.repeat(500));
  for (const key of "ab") expect(await db.get(key)).toBe(key.repeat(500));
  expect(inputs.slice(-2).map((input) => String.fromCharCode(...input))).toEqual(["a", "b"]);
});

test("the views of one transaction see each other's reads and writes", async () => {
  const { db } = await open();
  await db.put("a", '"é"');
  await db.view({ keys: "bytes" }).transaction(async (tx) => {
    const bytes = tx.view({ values: "bytes" });
    expect(await tx.getEntry("a")).toStrictEqual({ key: bytesOf("a"), value: '"é"' });
    (await bytes.get(bytesOf("a")))!.fill(0);
    expect(await bytes.get("a")).toEqual(bytesOf('"é"'));
    expect(await tx.view({ values: "json" }).get("a")).toBe("é");
    tx.put("b", "ü");
    tx.put("c", "replaced");
    bytes.put(bytesOf("c"), bytesOf("ö"));
    tx.delete("a");
    const values = (await collect(bytes.entries())).map(({ value }) => value);
    expect(values).toEqual([bytesOf("ü"), bytesOf("ö")]);
    expect(await tx.getMany(["a", "b", "c"])).toEqual([undefined, "ü", "ö"]);
  });
  expect(await collect(db.values())).toEqual(["ü", "ö"]);
});

test("TTLs are reported, kept and removed, and an expiry is a conflict", async () => {
  const { db, clock } = await open();
  for (const key of "abc") await db.put(key, "old", { ttlMs: 1000 });
  await db.transaction(async (tx) => {
    expect(await tx.getEntry("a")).toEqual({ key: "a", value: "old", ttlMs: 1000 });
    tx.put("a", "kept", { keepTtl: true });
    tx.put("b", "removed");
    tx.put("c", "removed");
    tx.put("c", "still removed", { keepTtl: true });
  });
  const seen: unknown[] = [];
  await db.transaction(async (tx) => {
    seen.push(await tx.get("a"));
    clock.advance(1001);
    tx.delete("d");
  });
  expect(seen).toEqual(["kept", undefined]);
  expect(await collect(db.values())).toEqual(["removed", "still removed"]);
});

test("size limits are measured in bytes, and put refuses an invalid string", async () => {
  const { db } = await open({ maxKeyBytes: 8, maxValueBytes: 400, maxBatchBytes: 1000 });
  const refusal = (code: string) => expect.objectContaining({ code: `BITCASK_${code}` });
  await db.transaction((tx) => {
    expect(() => tx.put("", "")).toThrow(refusal("KEY_EMPTY"));
    expect(() => tx.put("123456789", "")).toThrow(refusal("KEY_TOO_LARGE"));
    expect(() => tx.put("\ud800", "")).toThrow(refusal("INVALID_STRING"));
    expect(() => tx.put("k", "\ud800")).toThrow(TypeError);
    expect(() => tx.put("k", "é".repeat(201))).toThrow(refusal("VALUE_TOO_LARGE"));
    for (const key of ["12345678", "k"]) tx.put(key, "x".repeat(400));
  });
  const tooLarge = db.transaction((tx) => {
    for (const key of "abc") tx.put(key, "é".repeat(160));
  });
  await expect(tooLarge).rejects.toEqual(refusal("TRANSACTION_TOO_LARGE"));
});

test("near maxKeydirBytes, concurrent transactions store as many string keys as byte keys", async () => {
  async function fill(toKey: (text: string) => string | Uint8Array) {
    const { db } = await open({ maxKeydirBytes: 4 << 20, maxKeyBytes: 16_000 });
    const write = (batch: number) =>
      db.transaction((tx) => {
        for (let at = 0; at < 20; at++) tx.put(toKey(`${batch} ${at}`.padEnd(16_000)), "");
      });
    const results = await Promise.allSettled(
      Array.from({ length: 16 }, (_, batch) => write(batch)),
    );
    expect(results.at(-1)).toMatchObject({ reason: { code: "BITCASK_INDEX_FULL" } });
    return db.stats().keys;
  }
  const byteKeys = await fill(bytesOf);
  expect(byteKeys).toBeGreaterThan(60);
  expect(await fill(String)).toBe(byteKeys);
});

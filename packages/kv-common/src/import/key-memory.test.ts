import assert from "node:assert/strict";
import { DatabaseSync, StatementSync } from "node:sqlite";
import { afterEach, expect, test, vi } from "vitest";
import { EntryReader } from "./entry-reader.js";
import { KeyMemory } from "./key-memory.js";
import { TextMemory } from "./text-memory.js";

afterEach(() => {
  vi.restoreAllMocks();
});

test.each<[string, (at: number) => string]>([
  ["in byte order", (at) => String(at).padStart(5, "0")],
  ["that are numbered", (at) => `user:${at}`],
  ["in reverse order", (at) => String(99_999 - at)],
  ["in no order, with repeats", (at) => String((at * 7_919) % 3_001)],
  ["of which every other one repeats", (at) => String(at % 2 === 0 ? at : at - 1)],
])("keys %s are all remembered beyond the memory", (_, keyAt) => {
  using memory = new KeyMemory(1_000);
  const model = new Set<string>();
  for (let at = 0; at < 5_000; at++) {
    assert.equal(memory.add(Buffer.from(keyAt(at))), !model.has(keyAt(at)));
    model.add(keyAt(at));
  }
  for (const key of model) {
    assert.equal(memory.has(Buffer.from(key)), true);
    assert.equal(memory.has(Buffer.from(`${key.slice(0, -1)}!`)), false);
    assert.equal(memory.add(Buffer.from(key)), false);
  }
});

test.each([0, 1_000, 10_000_000])(
  "with %i bytes of memory, a repeated key is compared with its last value",
  (bytes) => {
    using memory = new KeyMemory(bytes);
    const model = new Map<string, string>();
    for (let at = 0; at < 12_000; at++) {
      const key = String(at < 5_000 ? at : (at * 7_919) % 3_001);
      const value = String(at % 5 === 0);
      const earlier = model.get(key);
      const repeat = earlier === value ? "same" : "changed";
      assert.equal(memory.put(Buffer.from(key), value), earlier === undefined ? "new" : repeat);
      model.set(key, value);
    }
  },
);

test("the import reader accepts an exactly repeated row without a warning", async () => {
  async function* source(): AsyncGenerator<Uint8Array> {
    yield Buffer.from("key,value\ntea,4\njam,3\ntea,4\n");
  }
  const reader = new EntryReader();
  expect(await Array.fromAsync(reader.read(source()))).toHaveLength(3);
  expect(reader.warnings).toEqual([]);
});

test("the import reader refuses a repeat of a key that is beyond its memory", async () => {
  async function* source(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < 300; at++)
      yield Buffer.from(`{"key":"${String(at).padEnd(60_000, "k")}","value":1}\n`);
    yield Buffer.from(`{"key":"${"298".padEnd(60_000, "k")}","value":2}\n`);
  }
  const close = vi.spyOn(DatabaseSync.prototype, "close");
  const read = async (): Promise<void> => {
    for await (const entry of new EntryReader().read(source())) assert.ok(entry.line <= 300);
  };
  await expect(read()).rejects.toThrow("line 301: the key occurs earlier");
  expect(close).toHaveBeenCalledOnce();
});

test("texts are set, replaced and deleted beyond the memory", () => {
  using memory = new TextMemory(1_000);
  const model = new Map<string, string>();
  for (let at = 0; at < 1_000; at++) {
    const key = String((at * 7) % 101);
    assert.equal(memory.get(key), model.get(key));
    for (const map of [memory, model]) {
      if (at % 5 === 0) map.delete(key);
      else map.set(key, "größe".repeat(at % 3));
    }
  }
});

test("the temporary database gets no key or text in the clear", () => {
  const run = vi.spyOn(StatementSync.prototype, "run");
  using keys = new KeyMemory(0);
  using texts = new TextMemory(0);
  for (const key of ["secret2", "secret1"]) keys.add(Buffer.from(key));
  texts.set("secret3", "secret4");
  const stored = run.mock.calls.flat().map((value) => Buffer.from(value as string).toString());
  expect(stored).toHaveLength(4);
  expect(stored.join()).not.toMatch(/secret|736563726574/);
});

test("a full temporary disk is refused with advice", () => {
  vi.spyOn(StatementSync.prototype, "run").mockImplementation(() => {
    throw new Error("database or disk is full");
  });
  using memory = new KeyMemory(0);
  memory.add(Buffer.from("b"));
  expect(() => memory.add(Buffer.from("a"))).toThrow(/disk is full.*set TMPDIR/);
});

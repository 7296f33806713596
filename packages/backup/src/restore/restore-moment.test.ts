import assert from "node:assert/strict";
import { SeededRandom } from "@titan/platform/testing";
import type { KeyValue } from "@titan/proto";
import { expect, test } from "vitest";
import type { DeltaPage } from "../continuous/types.js";
import type { Page } from "../format/verify.js";
import { KeyTable } from "./key-table.js";
import { fold } from "./restore-moment.js";

const entry = (key: string, value: string, ttlMs?: number): KeyValue => ({
  key: Buffer.from(key),
  value: Buffer.from(value),
  revision: 1,
  ttlMs,
});
const basePage = (keyspaceId: number, entries: KeyValue[]) =>
  ({ keyspaceId, entries, pin: { pinnedAtMs: 1_000 } }) as unknown as Page;

async function* each<Item>(items: readonly Item[]): AsyncGenerator<Item> {
  yield* items;
}

async function folded(base: Page[], deltas: DeltaPage[], prefix: string, maxBytes?: number) {
  const parts = { base: () => each(base), deltas: () => each(deltas) };
  const keyspaces = [{ id: 1, name: "default", defaultTtlMs: 0 }];
  const found: string[] = [];
  const chosen = { keyspaces, prefix: Buffer.from(prefix) };
  for await (const { asOfMs, entries } of fold(parts, chosen, 5_000, maxBytes)) {
    for (const { key, value, ttlMs } of entries) {
      const until = ttlMs === undefined ? "" : ` until ${asOfMs + ttlMs}`;
      found.push(`${Buffer.from(key).toString()}=${Buffer.from(value).toString()}${until}`);
    }
  }
  return found.sort();
}

test.each([undefined, 1_000])(
  "merging a base backup with deltas yields each key once, with its last value (%s bytes)",
  async (max) => {
    for (let seed = 1; seed <= 20; seed += 1) {
      const random = new SeededRandom(seed);
      const keys = Array.from({ length: 40 }, (_, at) => `${at % 3 === 0 ? "b" : "a"}/${at}`);
      const saved = keys.filter(() => random.nextInt(2) === 0).map((key) => entry(key, "base"));
      const model = new Map(saved.map(({ key }) => [Buffer.from(key).toString(), "base"]));
      const deltas: DeltaPage[] = [];
      for (let at = 0; at < 100; at += 1) {
        const key = keys[random.nextInt(keys.length)] ?? "";
        const [keyspaceId, isPut] = [1 + random.nextInt(2), random.nextInt(3) > 0];
        // A delta may list a key twice.
        const puts = isPut ? [entry(key, `${at}`), entry(key, `${at}`)] : [];
        deltas.push({ keyspaceId, asOfMs: 2_000, puts, deletes: isPut ? [] : [Buffer.from(key)] });
        if (keyspaceId === 1 && isPut) model.set(key, `${at}`);
        else if (keyspaceId === 1) model.delete(key);
      }
      const expected = [...model].map((pair) => pair.join("=")).filter((one) => one[0] === "a");
      const base = [basePage(1, saved), basePage(2, [entry("a/other", "base")])];
      assert.deepEqual(await folded(base, deltas, "a/", max), expected.sort(), `seed ${seed}`);
    }
  },
);

test("a restore keeps expiry times, and an expired write does not bring back the previous value", async () => {
  const base = [basePage(1, [entry("a", "1", 9_000), entry("b", "1", 2_000), entry("c", "1")])];
  const puts = [entry("c", "2", 500), entry("d", "2", 9_000)];
  expect(await folded(base, [{ keyspaceId: 1, asOfMs: 2_000, puts, deletes: [] }], "")).toEqual([
    "a=1 until 10000",
    "d=2 until 11000",
  ]);
});

test("a key table stays within its memory limit, and its passes cover each key once", () => {
  const names = Array.from({ length: 1_000 }, (_, at) => `key ${at}`);
  const seen: string[] = [];
  for (const table of KeyTable.passes<number>(20_000)) {
    for (const name of names) table.set(name, 0);
    const held = [...table.entries()].map(([name]) => name);
    expect(held.length).toBeLessThan(125);
    seen.push(...held);
  }
  expect(seen.sort()).toEqual(names.sort());
});

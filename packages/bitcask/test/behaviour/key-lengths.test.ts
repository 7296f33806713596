/** The index keeps 16 bytes of a key in its record, or else 12 and a suffix elsewhere. */
import assert from "node:assert/strict";
import { describe, expect, test } from "vitest";
import { collect, StoreFixture } from "./store-fixture.js";

const LENGTHS = [12, 16, 64, 1024].flatMap((edge) => [-1, 0, 1, 4].map((more) => edge + more));
/** Keys that differ only in their last bytes, or in their number of trailing zeros. */
const KEYS = LENGTHS.flatMap((length) =>
  ["k", "a", "\0", "\0\0\0\0\0", "\x7f", "é"].map(
    (end) => "k".repeat(length - Buffer.byteLength(end)) + end,
  ),
);
const SORTED = [...new Set(KEYS)].sort();

async function open(isFromImage: boolean) {
  const fixture = new StoreFixture();
  const options = { minImagedKeys: 0, maxKeyBytes: 2048 };
  let raw = await fixture.open(options);
  await raw.putMany(KEYS.map((key) => [key, key] as const));
  if (isFromImage) {
    await raw.close();
    expect(fixture.names()).toContain("keydir.image");
    raw = await fixture.open(options);
  }
  return raw.view({ values: "string" });
}

describe.each([
  ["in memory", false],
  ["still in its image", true],
])("with an index that is %s", (_, isFromImage) => {
  test("keys of all lengths are listed in order, as strings and as bytes", async () => {
    const db = await open(isFromImage);
    assert.deepEqual(await collect(db.keys()), SORTED);
    assert.deepEqual(await collect(db.values({ reverse: true })), SORTED.toReversed());
    const bytes = SORTED.map((key) => new TextEncoder().encode(key));
    assert.deepEqual(await collect(db.raw.keys()), bytes);
  });

  test("a range bound distinguishes a key from its adjacent keys", async () => {
    const db = await open(isFromImage);
    for (const [at, key] of SORTED.entries()) {
      assert.deepEqual(await collect(db.keys({ gte: key, lte: key })), [key]);
      assert.equal(await db.count({ lt: key }), at);
      assert.equal(await db.count({ gt: key }), SORTED.length - at - 1);
    }
  });

  test("a scan keeps its place while keys are deleted and another store is scanned", async () => {
    const [db, other] = [await open(isFromImage), await open(isFromImage)];
    const backwards = other.keys({ reverse: true });
    const pairs = [];
    for await (const key of db.keys()) {
      await db.delete(key);
      pairs.push([key, (await backwards.next()).value]);
    }
    const expected = SORTED.map((key, at) => [key, SORTED.at(-1 - at)]);
    assert.deepEqual(pairs, expected);
    expect(await db.count()).toBe(0);
  });
});

import { expect, test } from "vitest";
import { toFetchedPage } from "./fetch-messages.js";

type Item = string | Buffer | undefined;

/** Packs the values of keys and the three items of each row, at an odd offset as in a response. */
function pack(values: Item[], rows: Item[][]): Buffer {
  const items = [...values, ...rows.flat()].map((item) => item && Buffer.from(item));
  const numbers = [values.length, rows.length, ...items.map((item) => item?.length ?? 0xffff_ffff)];
  const head = Buffer.alloc(1 + 4 * numbers.length);
  numbers.forEach((number, at) => head.writeUInt32LE(number, 1 + 4 * at));
  return Buffer.concat([head, ...items.map((item) => Buffer.from(item ?? ""))]).subarray(1);
}

const read = (packed: Uint8Array) =>
  toFetchedPage({ results: [], rangesDiffer: false, page: { rows: [], hasMore: true, packed } });

test.each([
  ["ASCII", "text"],
  ["other characters", "é😀"],
  ["a byte order mark", "\uFEFFtext"],
  ["a large value", "x".repeat(100_000)],
])("a packed page with %s reads like one with rows", (_, text) => {
  const found = { revision: 1, shard: 0, shardRevision: 1, found: true, value: Buffer.from(text) };
  const results = [found, { ...found, found: false }];
  const rows = [
    ["k1", "", text],
    [text, "v", undefined],
  ];
  const plain = rows.map((row) => {
    const [key, value, fetched] = row.map((item) =>
      item === undefined ? item : Buffer.from(item),
    );
    return { key: key!, value: value!, fetched };
  });
  const page = { rows: plain, hasMore: true };
  const expected = toFetchedPage({ results, rangesDiffer: false, page });
  expect(expected?.rows).toHaveLength(2);
  expect(read(pack([text, undefined], rows))).toEqual(expected);
});

test.each([
  ["an item that is not text", pack([Buffer.of(0xff)], [])],
  ["a character that two items share", pack([Buffer.of(0xc3), Buffer.of(0xa9)], [])],
  ["a missing byte", pack(["text"], []).subarray(0, -1)],
  ["a surplus byte", Buffer.concat([pack(["text"], []), Buffer.of(0)])],
  ["more rows than it holds", Buffer.from("00000000ffffffff", "hex")],
  ["no bytes", Buffer.alloc(0)],
])("a packed page with %s is left to a transaction", (_, packed) => {
  expect(read(packed)).toBeUndefined();
});

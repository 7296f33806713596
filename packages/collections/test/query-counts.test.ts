import { COUNT, type TransactionRange } from "@titan/kv-common";
import { expect, test } from "vitest";
import type { TextTransaction } from "../src/records/context/context.js";
import { entriesWith } from "../src/records/plans/pending-entries.js";
import { countInStore } from "../src/records/queries/query-counts.js";
import { type Source, storedRange } from "../src/records/queries/query-rows.js";

const STORED = ["i1", "i2", "i3", "i5", "i7"];

function keysIn({ gt = "", lt = "", reverse, limit }: TransactionRange): string[] {
  const keys = STORED.filter((key) => key > (gt as string) && key < (lt as string));
  return (reverse ? keys.reverse() : keys).slice(0, limit);
}

const tx = {
  [COUNT]: async (range: TransactionRange) => keysIn(range).length,
  view: (): unknown => tx,
  async *entries(range: TransactionRange) {
    for (const key of keysIn(range)) yield { key, value: "id" };
  },
} as unknown as TextTransaction;

const read = (_: unknown, keys: string[]) => keys.map((key) => STORED.find((one) => one === key));

const QUERIES = [false, true].flatMap((reverse) =>
  [undefined, "3"].flatMap((after) =>
    [undefined, 1, 3].map((limit) => ({ reverse, after, limit })),
  ),
);

test.each(QUERIES)(
  "count() agrees with list() while index entries are pending: %o",
  async (query) => {
    const added = query.reverse ? ["i8", "i3"] : ["i3", "i8"];
    const source = {
      context: { keyLimit: { read } },
      plan: {
        prefix: "",
        base: "",
        from: "0",
        to: "9",
        type: "#s:",
        bounds: [{ name: "gte", value: "a" }],
        ...query,
      },
      start: "i",
      pending: {
        added: new Map(added.map((key) => [key, "id"])),
        removed: new Set(["i1", "i4", "i5", "i7"]),
      },
    } as unknown as Source;
    const listed: unknown[] = [];
    const range = storedRange(source, query.after, Infinity);
    for await (const { key } of entriesWith(source.pending, tx, range)) listed.push(key.slice(1));
    const count = listed.slice(0, query.limit).length;
    expect(await countInStore(source, tx)).toEqual({ count, ends: [listed[0]] });
  },
);

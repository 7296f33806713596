import { expect, test } from "vitest";
import { mergeScan } from "../../src/routing/merged-scan.js";

test("a page of a scan counts every sibling of its keys, not only the newest", async () => {
  const siblings = [{ value: Buffer.alloc(1) }, { value: Buffer.alloc(2000) }];
  const entries = ["a", "b", "c"].map((key) => ({
    key: Buffer.from(key),
    value: siblings[0]!.value,
    versions: { siblings },
  }));
  const fetch = async () => ({ entries, isMore: false, nowMs: 0 });
  const limits = { limit: 0, pageKeys: 100, pageBytes: 1000 };
  const sizes: number[] = [];
  for await (const page of mergeScan({ reverse: false } as never, [fetch as never], limits)) {
    sizes.push(page.entries.length);
  }
  expect(sizes).toEqual([1, 1, 1]);
});

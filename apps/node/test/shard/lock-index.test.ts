import assert from "node:assert/strict";
import { SeededRandom } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { covers, type Footprint, joinSpans, LockIndex } from "../../src/shard/state/lock-index.js";

const nameOf = (at: number): string => String(at).padStart(5, "0");

test("the lock index finds exactly the owners of overlapping locks as locks are added and removed", () => {
  const random = new SeededRandom(7);
  const names = Array.from({ length: 40 }, (_, at) => nameOf(at));
  const some = <Item>(make: (at: number) => Item): Item[] =>
    Array.from({ length: random.nextInt(3) }, () => make(random.nextInt(30)));
  const any = (): Footprint => ({
    keys: new Map(some((at) => [nameOf(at), true] as const)),
    spans: joinSpans(some((at) => ({ from: nameOf(at), to: nameOf(at + random.nextInt(8)) }))),
    writesSpans: true,
  });
  const index = new LockIndex<{ footprint: Footprint }>();
  const owners: { footprint: Footprint }[] = [];
  for (let round = 0; round < 2_000; round += 1) {
    if (random.nextInt(12) >= owners.length)
      index.add((owners[owners.length] = { footprint: any() }));
    else index.remove(owners.splice(random.nextInt(owners.length), 1)[0]!);
    const asked = any();
    const found = new Set<object>();
    index.some(asked, (owner) => !found.add(owner));
    const expected = owners.filter(({ footprint }) =>
      names.some((name) => covers(asked, name) && covers(footprint, name)),
    );
    assert.deepEqual(found, new Set(expected));
  }
});

test("a lock index query does not examine the owners of locks on unrelated keys and ranges", () => {
  const index = new LockIndex<{ footprint: Footprint }>();
  let looks = 0;
  for (let at = 0; at < 4_000; at += 2) {
    const spans = [{ from: nameOf(at), to: nameOf(at + 1) }];
    const footprint = { keys: new Map([[nameOf(at), true]]), spans, writesSpans: false };
    index.add({
      get footprint() {
        looks += 1;
        return footprint;
      },
    });
  }
  looks = 0;
  const spans = [{ from: nameOf(7), to: nameOf(8) }];
  const free = { keys: new Map([[nameOf(1_001), true]]), spans, writesSpans: true };
  expect([index.some(free, () => true), looks]).toEqual([false, 0]);
});

import { ChangeSet } from "@titan/proto";
import { expect, test } from "vitest";
import { type ChangeSource, readChangePages } from "./change-pages.js";

const NOTHING = new Uint8Array(0);
/** Each fills a page. */
const CHANGES = [1, 2, 3, 4, 5].map((revision) => {
  const key = Uint8Array.of(revision);
  return { kind: "put", keyspace: 1, key, value: Buffer.alloc(800_000), revision };
});

/** @param lostFrom the revision after which the history is compacted by the time it is read */
function read(after: number, pages: number, lostFrom = Infinity) {
  const source = {
    view: {
      ...{ shard: 0, revision: CHANGES.length, nowMs: 0, overlayKeys: () => [] },
      read: (_: number, [key]: Uint8Array[]) => [{ entry: CHANGES[(key?.[0] ?? 0) - 1] }],
    },
    map: { shards: [{ shard: 0, start: "0".repeat(16) }] },
    clock: { schedule: (_: number, callback: () => void) => (callback(), () => {}) },
    history: async (_: number, from: number) =>
      from >= lostFrom
        ? { type: "compacted" }
        : { type: "changes", changes: CHANGES.slice(from), progress: CHANGES.length },
  } as unknown as ChangeSource;
  const position = { after, through: 0, lastKey: NOTHING };
  return readChangePages(source, { position, keyspaces: [{ id: 1 }], prefix: NOTHING }, pages);
}

test("pages that are read together contain the same changes as pages read singly, and end at the snapshot", async () => {
  const [first, last] = [await read(0, 3), await read(3, 3)];
  const revisions = [first, last].map(({ changes }) =>
    ChangeSet.decode(changes).keyspaces.map(({ puts }) => puts.map(({ revision }) => revision)),
  );
  expect(revisions).toEqual([
    [[1], [2], [3]],
    [[4], [5]],
  ]);
  expect([first.count, first.bytes, first.next?.after]).toEqual([3, 2_400_003, 3]);
  expect(last.next).toBeUndefined();
});

test("pages that are read together report an overflow if a later page has overflowed", async () => {
  expect(await read(0, 3, 2)).toMatchObject({ overflowed: true, count: 0 });
});

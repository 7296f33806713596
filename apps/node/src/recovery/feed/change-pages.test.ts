import { ChangeSet, type ListChangesResponse } from "@titan/proto";
import { expect, test } from "vitest";
import { toStoreKey } from "../../model/kv/keyspace.js";
import { type Entry, toRevision } from "../../model/kv/requests.js";
import type { ClusterMap } from "../../model/map/cluster-map.js";
import type { ShardChange } from "../../shard/shard-replica.js";
import {
  type ChangePage,
  type ChangeSource,
  PAGE_BYTES,
  readChangePage,
  readChangePages,
} from "./change-pages.js";

interface Cut {
  readonly cutAt?: number;
  readonly floor?: number;
  readonly overlay?: Readonly<Record<string, string | undefined>>;
}

const NOW_MS = 1_000;
const NOTHING = new Uint8Array(0);
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

/** A shard's history, with a cut after the first `cutAt` changes. A missing value is a delete. */
function sourceOf(
  writes: readonly ({ key: string; text?: string } & Partial<Omit<ShardChange, "key">>)[],
  { cutAt = writes.length, floor = 0, overlay = {} }: Cut = {},
): ChangeSource {
  const changes = writes.map(({ key, text: value, ...rest }, at) => ({
    kind: value === undefined ? ("delete" as const) : ("put" as const),
    keyspace: 1,
    key: Buffer.from(key),
    value: Buffer.from(value ?? ""),
    revision: toRevision(at < cutAt ? at + 1 : at + 2),
    expiresAtMs: undefined,
    ...rest,
  }));
  const revision = toRevision(cutAt + 1);
  const entryOf = (key: string): Entry | undefined => {
    const value = overlay[key];
    if (value !== undefined) return { value: Buffer.from(value), revision, expiresAtMs: undefined };
    const last = changes.slice(0, cutAt).findLast((one) => text(one.key) === key);
    return key in overlay || last?.kind !== "put" ? undefined : last;
  };
  const remembered = changes.map((one) => (one.isValueGone ? { ...one, value: NOTHING } : one));
  return {
    view: {
      ...{ shard: 0, revision, nowMs: NOW_MS },
      overlayKeys: () => Object.keys(overlay).map((key) => toStoreKey(1, Buffer.from(key))),
      read: (_, keys) =>
        keys.map((key) => ({ entry: entryOf(text(key)), nowMs: NOW_MS, shardRevision: revision })),
    },
    map: { shards: [{ shard: 0, start: "0".repeat(16) }] } as unknown as ClusterMap,
    shardCount: 1,
    clock: { monotonicMs: () => 0, schedule: (_, callback) => (callback(), () => {}) },
    history: async (_, from) => {
      if (from < floor) return { type: "compacted", oldest: floor };
      const progress = from + 3;
      const page = remembered.filter((one) => one.revision > from && one.revision <= progress);
      return { type: "changes", changes: page, progress };
    },
  };
}

/** Each listed key with its value, in the order of the pages. */
async function list(source: ChangeSource, prefix = "") {
  const listed: [string, string | undefined, (number | undefined)?][] = [];
  const pages: ChangePage[] = [];
  let position: ListChangesResponse["next"] = { after: 0, through: 0, lastKey: NOTHING };
  for (; position !== undefined; position = pages.at(-1)?.next) {
    const request = { position, keyspaces: [{ id: 1 }], prefix: Buffer.from(prefix) };
    const page = await readChangePage(source, request);
    pages.push(page);
    for (const { puts, deletes } of ChangeSet.decode(page.changes).keyspaces) {
      for (const { key, value, ttlMs } of puts) listed.push([text(key), text(value), ttlMs]);
      for (const key of deletes) listed.push([text(key), undefined]);
    }
  }
  return { listed, pages };
}

test("a changed key is listed once, with its state at the time of the snapshot", async () => {
  const writes = [
    { key: "twice", text: "1" },
    { key: "deleted", text: "1" },
    { key: "twice", text: "2" },
    { key: "deleted" },
    { key: "expiring", text: "1", expiresAtMs: NOW_MS + 7 },
    { key: "expired", text: "1", expiresAtMs: NOW_MS },
    { key: "forgotten", text: "large", isValueGone: true as const },
    { key: "elsewhere", text: "1", keyspace: 2 },
    { key: "twice", text: "after the cut" },
  ];
  expect((await list(sourceOf(writes, { cutAt: 8 }))).listed).toEqual([
    ["twice", "2", undefined],
    ["expiring", "1", 7],
    ["forgotten", "large", undefined],
    ["deleted", undefined],
    ["expired", undefined],
  ]);
});

test("committed but unapplied writes are listed, and override the change history", async () => {
  const overlay = { "a/new": "committed", "a/old": undefined, "b/other": "committed" };
  expect((await list(sourceOf([{ key: "a/old", text: "1" }], { overlay }), "a/")).listed).toEqual([
    ["a/new", "committed", undefined],
    ["a/old", undefined],
  ]);
});

test("change pages have a bounded size, and contain no value that a later page overwrites", async () => {
  const large = (letter: string): string => letter.repeat(PAGE_BYTES * 0.4);
  const writes = ["a", "b", "c", "d", "a", "b"].map((key, at) => ({ key, text: large(`${at}`) }));
  const overlay = { z: large("z"), y: large("y"), x: large("x"), c: large("c") };
  const { listed, pages } = await list(sourceOf(writes, { overlay }));
  const firsts = listed.map(([key, value]) => `${key}=${value?.[0]}`).sort();
  expect(firsts).toEqual(["a=4", "b=5", "c=c", "d=3", "x=x", "y=y", "z=z"]);
  expect(Math.max(...pages.map(({ bytes }) => bytes))).toBeLessThanOrEqual(PAGE_BYTES);
});

test("reading changes reports when the history does not reach back far enough", async () => {
  const { pages } = await list(sourceOf([{ key: "a", text: "1" }], { floor: 1 }));
  expect(pages).toMatchObject([{ overflowed: true, count: 0 }]);
});

test("a value that exceeds a page is not joined with other pages", async () => {
  const sizes = [0.8, 0.8, 4, 0.8];
  const writes = sizes.map((size, at) => ({ key: `${at}`, text: "v".repeat(size * PAGE_BYTES) }));
  const counts: number[] = [];
  let position: ListChangesResponse["next"] = { after: 0, through: 0, lastKey: NOTHING };
  while (position !== undefined) {
    const request = { position, keyspaces: [{ id: 1 }], prefix: NOTHING };
    const page = await readChangePages(sourceOf(writes), request, 8);
    counts.push(page.count);
    position = page.next;
  }
  expect(counts).toEqual([2, 1, 1]);
});

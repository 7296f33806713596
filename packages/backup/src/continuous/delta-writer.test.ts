import { setImmediate } from "node:timers/promises";
import { ChangeSet, type ListChangesRequest } from "@titan/proto";
import { expect, test } from "vitest";
import { ClusterCalls } from "../model/cluster-calls.js";
import { DeltaWriter } from "./delta-writer.js";

const NOTHING = new Uint8Array(0);
const PAGES = 27;
const put = { key: Uint8Array.of(1), value: Buffer.alloc(700_000), revision: 1 };
const PAGE = ChangeSet.encode({
  keyspaces: [{ keyspaceId: 1, puts: [put], deletes: [] }],
}).finish();

/** @returns the pages that were in flight at the start of each call */
async function copy(roundTripMs: number, shards: number) {
  let nowMs = 0;
  let inFlight = 0;
  const asked: number[] = [];
  const frames: number[] = [];
  const call = async (_: string, { position, pages = 1 }: ListChangesRequest) => {
    nowMs += roundTripMs;
    inFlight += pages;
    asked.push(inFlight);
    await setImmediate();
    inFlight -= pages;
    const count = Math.min(pages, PAGES - (position?.after ?? 0));
    const after = (position?.after ?? 0) + count;
    const changes = Buffer.concat(Array.from({ length: count }, () => PAGE));
    return { changes, count, bytes: 0, next: after < PAGES ? { after } : undefined };
  };
  const connection = { call, clock: { monotonicMs: () => nowMs }, maxMessageBytes: 64 << 20 };
  const encode = (_name: string, _record: unknown, data: readonly Uint8Array[]): void =>
    void frames.push(...data.map(({ length }) => length));
  const writer = new DeltaWriter({ encode } as never, { put: () => true } as never, 1, "id");
  const since = Array.from({ length: shards }, (_, shard) => ({ shard, revision: 0 }));
  const calls = new ClusterCalls(connection as never, {});
  await writer.copy(calls, { snapshotId: NOTHING, since }, [], { keyspaces: [], prefix: NOTHING });
  await writer.close({} as never, () => true);
  expect(frames).toEqual(Array.from({ length: shards * PAGES }, () => PAGE.length));
  return asked;
}

test("a continuous backup with high latency reads several pages of changes at once, and saves them one by one", async () => {
  expect(await copy(30, 1)).toEqual([1, 1, 1, 2, 4, 8, 8, 8]);
});

test("a continuous backup with low latency reads one page of changes at a time", async () => {
  expect(await copy(1, 1)).toHaveLength(PAGES);
});

test("shards that are read concurrently share a budget of 16 pages of changes", async () => {
  expect(Math.max(...(await copy(8, 4)))).toBe(16);
});

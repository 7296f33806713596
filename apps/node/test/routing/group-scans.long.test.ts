/** Scans that ask each node once for all its shards, over real replicas on virtual time. */
import { afterEach, expect, test, vi } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import type { ScanRequest } from "../../src/model/kv/requests.js";
import type { RequestScope } from "../../src/model/request-scope.js";
import type { PeerHandler } from "../../src/peer/peer-calls.js";
import type { MergedPage } from "../../src/routing/merged-scan.js";
import { LINEARIZABLE, type ReadLevel } from "../../src/routing/replication.js";
import { servePeers } from "../../src/routing/shard-access.js";
import { RowScan } from "../../src/shard/shard-scan.js";
import { BufferedStore } from "../../src/shard/state/buffered-store.js";
import { FakeCluster, routerOf } from "../support/fake-cluster.js";
import { fakePeers } from "../support/fake-peers.js";
import { runUntilSettled, ShardWorld } from "../support/shard-world.js";
import { finish, prepare, put } from "../support/transaction-commands.js";

const NOTHING = new Uint8Array(0);
const RANGE = { prefix: NOTHING, start: NOTHING, end: NOTHING, cursor: NOTHING };
const ALL = { keyspace: 1, ...RANGE, reverse: false, limit: 0, keysOnly: false, pageSize: 0 };
const KEYS = Array.from({ length: 60 }, (_, n) => `k${String(n).padStart(2, "0")}`);
const worlds: ShardWorld[] = [];

afterEach(async () => {
  vi.restoreAllMocks();
  for (const world of worlds.splice(0)) await world.close();
});

/** Four shards. Node 1, which coordinates, has the first `here`, and node 2 has the others. */
async function open(here: number) {
  const { map } = new FakeCluster({ nodes: 1, shards: 4 });
  for (const _ of map.shards) worlds.push(new ShardWorld());
  const replicas = (await Promise.all(worlds.map((world) => world.found(1)))).flat();
  const shards = map.shards.map((one) => ({ ...one, replicas: [one.shard < here ? 1 : 2] }));
  const handlers = new Map<string, PeerHandler>();
  servePeers(fakePeers({ serve: handlers.set.bind(handlers) }), {
    replica: (shard) => replicas[shard],
  });
  const calls: string[] = [];
  const peer: { failure?: KvError } = {};
  const call = async (_to: number, method: string, body: Uint8Array, scope: RequestScope) => {
    calls.push(method);
    if (method === "scanGroup" && peer.failure !== undefined) throw peer.failure;
    return handlers.get(method)!(1, body, scope);
  };
  const view = {
    replica: (shard: number) => (shard < here ? replicas[shard] : undefined),
    peers: fakePeers({ call }),
  };
  const { clock } = worlds[0]!;
  const router = routerOf(() => ({ ...map, shards }), view, clock);
  const worldOf = (key: string) => worlds[router.shardOf(Buffer.from(key))]!;
  for (const key of KEYS) await worldOf(key).put(key, key);
  const pages = async (
    request: Partial<ScanRequest> = {},
    { level = LINEARIZABLE, isOnePage }: { level?: ReadLevel; isOnePage?: boolean } = {},
  ) => {
    const found: MergedPage[] = [];
    const scan = router.scan({ ...ALL, ...request }, level, { timeoutMs: 5_000, isOnePage });
    for await (const page of scan) found.push(page);
    return found;
  };
  const barriers = replicas.map(({ group }) => vi.spyOn(group, "readIndex"));
  const countBarriers = () => barriers.map(({ mock }) => mock.calls.length);
  return { pages, calls, peer, worldOf, countBarriers };
}

function rowsOf(pages: readonly MergedPage[], field: "key" | "value" = "key"): string[] {
  return pages.flatMap(({ entries }) => entries.map((one) => Buffer.from(one[field]).toString()));
}

const settled = <Result>(promise: Promise<Result>) => runUntilSettled(worlds, 1, promise);

test.each([4, 1, 0])(
  "with %i local shards, a scan returns the same pages as a single sorted list would",
  async (here) => {
    const { pages, calls } = await open(here);
    for (const reverse of [false, true]) {
      const expected = reverse ? [...KEYS].reverse() : KEYS;
      for (const [limit, pageSize] of [
        [0, 0],
        [0, 7],
        [1, 0],
        [25, 10],
        [60, 0],
        [61, 20],
      ] as const) {
        const found = await pages({ reverse, limit, pageSize });
        expect(rowsOf(found, "value")).toEqual(expected.slice(0, limit || undefined));
        const { cursor } = found.at(-1)!;
        expect(cursor.length > 0).toBe(limit > 0 && limit < KEYS.length);
        if (cursor.length === 0) continue;
        expect(rowsOf(await pages({ reverse, cursor }))).toEqual(expected.slice(limit));
      }
    }
    expect(calls).not.toContain("scan");
  },
);

test("a scan sends a peer one request for all its shards", async () => {
  const current = await open(1);
  await current.pages();
  expect(current.calls).toEqual(["scanGroup"]);
});

test("a limited or single-page scan reads at most two extra rows, plus one per shard", async () => {
  const { pages } = await open(4);
  const steps = vi.spyOn(RowScan.prototype, "step");
  expect(rowsOf(await pages({ limit: 10 }))).toEqual(KEYS.slice(0, 10));
  expect(steps.mock.calls.length).toBeLessThanOrEqual(10 + 2 + 4);
  steps.mockClear();
  expect(rowsOf(await pages({ pageSize: 10 }, { isOnePage: true }))).toEqual(KEYS.slice(0, 10));
  expect(steps.mock.calls.length).toBeLessThanOrEqual(10 + 2 + 4);
});

test("simultaneous scans and their pages share read barriers, but a later scan takes its own", async () => {
  const { pages, countBarriers } = await open(2);
  await Promise.all([pages({ pageSize: 5 }), pages(), pages({ limit: 3 })]);
  expect(countBarriers()).toEqual([1, 1, 1, 1]);
  await pages();
  expect(countBarriers()).toEqual([2, 2, 2, 2]);
});

test.each([4, 0])(
  "a locked key blocks only the scan page that reaches it (%i local shards)",
  async (here) => {
    const { pages, worldOf } = await open(here);
    const world = worldOf("k40+");
    const vote = await world.run1(prepare([put("k40+", "new")]));
    expect(rowsOf(await pages({ limit: 10 }))).toEqual(KEYS.slice(0, 10));
    let found: MergedPage[] | undefined;
    const scan = pages({ pageSize: 10, limit: 50 }).then((all) => (found = all));
    await world.run(20);
    expect(found).toBeUndefined();
    await world.run1(finish(vote));
    expect(rowsOf(await settled(scan))).toEqual([...KEYS, "k40+"].sort().slice(0, 50));
  },
);

test("an expired key is not returned, and a live one's TTL follows its shard's clock", async () => {
  const { pages, worldOf } = await open(0);
  await worldOf("k10").put("k10", "due", 50);
  await worldOf("k20").put("k20", "live", 60_000);
  // The clocks move before the leader can log the expiry.
  for (const { clock } of worlds) clock.advance(60);
  const stale = { ...LINEARIZABLE, consistency: "stale" } as const;
  const both = await settled(Promise.all([pages({}, { level: stale }), pages()]));
  for (const found of both) expect(rowsOf(found)).toEqual(KEYS.filter((key) => key !== "k10"));
  const [page] = await pages({ prefix: Buffer.from("k20") });
  const { expiresAtMs, nowMs } = page!.entries[0]!;
  expect(expiresAtMs! - nowMs).toBeGreaterThan(59_000);
  expect(expiresAtMs! - nowMs).toBeLessThanOrEqual(59_940);
});

test("a large value makes a scan fall back to per-shard reads, and a single-page scan to streaming", async () => {
  const { pages, worldOf } = await open(2);
  const large = "x".repeat(70_000);
  await worldOf("k45").put("k45", large);
  const values = rowsOf(await settled(pages({ pageSize: 10 })), "value");
  expect(values).toEqual(KEYS.map((key) => (key === "k45" ? large : key)));
  expect(await pages({}, { isOnePage: true })).toEqual([]);
  expect(rowsOf(await pages({ keysOnly: true }, { isOnePage: true }))).toEqual(KEYS);
});

test.each(["PEER_UNREACHABLE", "TIMED_OUT"] as const)(
  "after %s, the current scan and the next one fall back to per-shard reads",
  async (code) => {
    const { pages, calls, peer } = await open(2);
    peer.failure = new KvError({ code, message: "failed" });
    expect(rowsOf(await settled(pages()))).toEqual(KEYS);
    expect(rowsOf(await settled(pages()))).toEqual(KEYS);
    expect(calls.filter((method) => method === "scanGroup")).toHaveLength(1);
  },
);

test("a revision that a shard has not reached fails the scan", async () => {
  const { pages } = await open(2);
  const level = { ...LINEARIZABLE, atLeast: new Map([[3, 1_000_000]]) };
  await expect(settled(pages({}, { level }))).rejects.toMatchObject({ code: "TOO_STALE" });
});

const COUNT = { keysOnly: true, countOnly: true, pageSize: 1 };
const totalOf = (pages: readonly MergedPage[]): number =>
  pages.reduce((sum, { count, entries }) => sum + (count ?? entries.length), 0);

test.each([4, 1, 0])(
  "with %i local shards, a key count is computed by each shard itself",
  async (here) => {
    const { pages, calls } = await open(here);
    const steps = await settled(pages(COUNT));
    expect([totalOf(steps), rowsOf(steps)]).toEqual([60, []]);
    expect([...new Set(calls)]).toEqual(here === 4 ? [] : ["count"]);
    // A node that does not count continues at the same cursor.
    const rest = await settled(pages({ cursor: steps[0]!.cursor }));
    expect(steps.length).toBeGreaterThan(1);
    expect(rowsOf(rest)).toEqual(KEYS.slice(steps[0]!.count));
  },
);

test.each([true, false])(
  "a key count reads no values, or else fewer keys per chunk if they are large (the index answers: %s)",
  async (hasIndex) => {
    const { pages, worldOf } = await open(4);
    const tagged = Array.from({ length: 40 }, (_, at) => `{t}${at}`);
    for (const key of tagged) await worldOf(key).put(key, "v".repeat(500_000));
    if (!hasIndex) vi.spyOn(BufferedStore.prototype, "probe").mockReturnValue(undefined);
    const reads = vi.spyOn(BufferedStore.prototype, "entriesSync");
    const steps = await settled(pages({ ...COUNT, pageSize: 0 }));
    expect(totalOf(steps)).toBe(100);
    expect([steps.length > 1, reads.mock.calls.length > 0]).toEqual([!hasIndex, !hasIndex]);
  },
);

test("a key count leaves out expired keys, and includes those that expire later", async () => {
  const { pages, worldOf } = await open(4);
  await worldOf("soon").put("soon", "v", 50);
  await worldOf("later").put("later", "v", 600_000);
  for (const { clock } of worlds) clock.advance(60);
  expect(totalOf(await settled(pages(COUNT)))).toBe(61);
});

/** A cluster's counts show one instant without any option. */
import { TitanClient } from "@titan/client";
import { TitanClient as FetchClient } from "@titan/client/fetch";
import { openQueue } from "@titan/collections/queue";
import { TestCluster } from "@titan/node/testing";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";

const timeoutMs = 120_000;
let db: TitanClient;

beforeAll(async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 4, waitTimeoutMs: timeoutMs });
  db = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs });
  return () => db.close().then(() => cluster.shutdown());
}, timeoutMs);

/** Returns the distinct results of `read`, while `change` is repeated. */
async function seenDuring(
  change: (round: number) => Promise<unknown>,
  read: () => Promise<number>,
) {
  const [seen, reading] = [new Set<number>(), new AbortController()];
  let rounds = 0;
  const writer = (async () => {
    while (!reading.signal.aborted && rounds < 100_000) await change(rounds++);
  })();
  try {
    for (let reads = 1; reads < 100_000; reads++) {
      seen.add(await read());
      if (reads >= 40 && rounds >= 3) break;
    }
  } finally {
    reading.abort();
    await writer;
  }
  return [...seen];
}

test("keys that a batch moves are counted once", { timeout: timeoutMs }, async () => {
  const keysOf = (round: number) =>
    Array.from({ length: 8 }, (_, at) => `moved/${round % 2}/${round}/${at}`);
  await db.putMany(keysOf(0).map((key) => [key, ""]));
  const move = (round: number) =>
    db.batch([
      ...keysOf(round).map((key) => ({ type: "delete", key }) as const),
      ...keysOf(round + 1).map((key) => ({ type: "put", key, value: "" }) as const),
    ]);
  expect(await seenDuring(move, () => db.count({ prefix: "moved/", pageSize: 1 }))).toEqual([8]);
});

test("a job that dies and is retried is in one figure of stats()", {
  timeout: timeoutMs,
}, async () => {
  const queue = await openQueue(db, "failing", { backoffMs: [] });
  // The dead letters fill several pages.
  await Promise.all(Array.from({ length: 1_500 }, (_, job) => queue.add(job)));
  const stop = new AbortController();
  const fail = () => Promise.reject(new Error("failed"));
  const worker = queue.work(fail, { signal: stop.signal, concurrency: 256, onError: () => {} });
  const total = async () => {
    const { due, delayedOrRunning, dead } = await queue.stats();
    return due + delayedOrRunning + dead;
  };
  try {
    expect(await seenDuring(() => queue.retryAll(), total)).toEqual([1_500]);
  } finally {
    stop.abort();
    await worker;
  }
});

test("a quorum keyspace, which has no snapshots, is counted too", async () => {
  await db.admin.createKeyspace("carts", { quorum: true });
  const carts = db.view({ keyspace: "carts" });
  await carts.putMany(["a", "b"].map((key) => [key, ""]));
  expect(await carts.count()).toBe(2);
});

test("a burst of counts beside writes waits for snapshots", { timeout: timeoutMs }, async () => {
  await db.put("burst/7/a", "");
  const counts = Promise.all(
    Array.from({ length: 5_000 }, (_, at) => db.count({ prefix: `burst/${at}/` })),
  );
  for (let round = 0; round < 100; round++) await db.put("other", String(round));
  expect((await counts).flatMap((count, at) => (count > 0 ? [[at, count]] : []))).toEqual([[7, 1]]);
});

test("ranges within a hash tag, and bounds that are not text, are counted", async () => {
  const bytes = (...tail: number[]) => Uint8Array.of(...Buffer.from("{t}"), ...tail);
  await db.putMany(
    [bytes(49), bytes(53), bytes(0xc3, 0xa4), bytes(0xff, 1)].map((key) => [key, ""]),
  );
  expect(await db.count({ gte: "{t}1", lt: "{t}9" })).toBe(2);
  expect(await db.count({ prefix: bytes(0xc3) })).toBe(1);
  expect(await db.count({ gt: bytes(0xff), lte: bytes(0xff, 1) })).toBe(1);
  expect(await db.transaction(() => db.count({ prefix: "{t}", limit: 3 }))).toBe(3);
});

test("in an edge runtime, a count ends only after it has released its snapshot", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, apiAddr: "127.0.0.1:0" });
  vi.stubGlobal("EdgeRuntime", "edge-runtime");
  onTestFinished(() => void vi.unstubAllGlobals());
  const answered: string[] = [];
  await using edge = new FetchClient({
    url: `http://${cluster.node("n1").apiAddress}`,
    timeoutMs,
    fetch: (url, init) => fetch(url, init).finally(() => answered.push(url)),
  });
  expect(await edge.count()).toBe(0);
  expect(answered.join()).toContain("ReleaseSnapshot");
});

/** Watches, mirrors, routing and backups across splits, also with the SDK of the last release. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { TitanClient, type WatchPosition } from "@titan/client";
import { backup, readBackup, restore } from "@titan/client/backup";
import { waitUntil } from "@titan/testkit";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { layoutOf } from "../../src/model/map/shard-layout.js";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { partsOf } from "../../src/wiring/running-node.js";
import { importSdk, lastRelease } from "../releases/install-release.mjs";
import { testWith } from "../releases/release-test.js";
import { duringTransfers, openAccounts, TOTAL, totalOf } from "../support/accounts.js";

const WAIT_MS = 120_000;
vi.setConfig({ testTimeout: 2 * WAIT_MS });

const directory = await mkdtemp(join(tmpdir(), "titan-splits-"));
const at = (name: string) => join(directory, name);
afterAll(() => rm(directory, { recursive: true }));

const today = { TitanClient, backup };

const RELEASE = lastRelease();
const KEYS = Array.from({ length: 48 }, (_, number) => `key/${String(number).padStart(2, "0")}`);

function start(nodes = 3): Promise<TestCluster> {
  return TestCluster.start({ nodes, shards: 1, waitTimeoutMs: WAIT_MS });
}

function connect(cluster: TestCluster, sdk = today): TitanClient {
  const endpoints = cluster.nodes.map((id) => cluster.endpoint(id));
  const client = new sdk.TitanClient({ endpoints, timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  return client;
}

/** Unlike the balancer, it does not wait until a shard is trimmed before it splits it again. */
async function grow(cluster: TestCluster, count: number): Promise<void> {
  const parts = () => cluster.running.map((id) => partsOf(cluster.node(id)).cluster);
  const isDone = async (): Promise<boolean> => {
    const { map, meta } = parts()[0]!;
    const { shards } = map.current;
    if (shards.length === count)
      return parts().every((one) => one.map.current.shards.length === count);
    const { sizes } = layoutOf(map.current);
    const shard = sizes.indexOf(Math.max(...sizes));
    if (shards.some(({ split }) => split !== undefined)) return false;
    await meta.change({ type: "begin-split", shard }, { timeoutMs: WAIT_MS });
    return false;
  };
  await waitUntil(isDone, { what: `${count} shards`, timeoutMs: WAIT_MS });
}

function putAll(client: TitanClient, value: string): Promise<unknown> {
  return Promise.all(KEYS.map((key) => client.put(key, value)));
}

/** Writes 1, 2, 3 and so on to every key. @returns the last value */
async function countDuring(client: TitanClient, work: Promise<unknown>): Promise<number> {
  const state = { round: 0, isOver: false };
  const count = async (): Promise<void> => {
    while (!state.isOver) await putAll(client, String(++state.round)).then(() => sleep(20));
    await putAll(client, String(++state.round));
  };
  await Promise.all([work.finally(() => (state.isOver = true)), count()]);
  await putAll(client, "end");
  return state.round;
}

/** The values of each key up to "end", which must come for `keys` keys. */
async function valuesOf(watch: ReturnType<TitanClient["watch"]>, keys = KEYS.length) {
  const values = new Map<string, string[]>();
  let left = keys;
  for await (const event of watch as AsyncIterable<{ type: string; key: string; value: string }>) {
    if (event.type === "progress") continue;
    expect(event.type).toBe("put");
    if (event.value !== "end")
      values.set(event.key, [...(values.get(event.key) ?? []), event.value]);
    else if (--left === 0) break;
  }
  return [...values.values()];
}

testWith(RELEASE)(
  "live and resumed watches of both releases see each change of a key once and in order",
  async () => {
    await using cluster = await start();
    const clients = [today, await importSdk(RELEASE)].map((sdk) => connect(cluster, sdk));
    const [client = connect(cluster)] = clients;
    const watches = clients.map((one) => one.watch({ prefix: "key/" }));
    const single = KEYS.slice(0, 8).map((key) => client.watch({ key }));
    const begun = await Promise.all([...watches, ...single].map((watch) => watch.next()));
    const saved = begun.map(({ value }) => (value as { position: WatchPosition }).position);
    const live = Promise.all([
      ...watches.map((watch) => valuesOf(watch)),
      ...single.map((watch) => valuesOf(watch, 1)),
    ]);

    const rounds = await countDuring(client, grow(cluster, 6));

    const resumed = await Promise.all([
      ...clients.map((one, index) => valuesOf(one.watch({ prefix: "key/", from: saved[index] }))),
      ...KEYS.slice(0, 8).map((key) => valuesOf(client.watch({ key, from: saved[0] }), 1)),
    ]);
    const all = Array.from({ length: rounds }, (_, round) => String(round + 1));
    const seen = [...(await live), ...resumed].flat();
    expect(seen).toHaveLength(2 * (clients.length * KEYS.length + 8));
    for (const values of seen) expect(values).toEqual(all);
  },
);

testWith(RELEASE)(
  "mirrors stay current, and entries and locations name the shard that has the key",
  async () => {
    const released = await importSdk(RELEASE);
    await using cluster = await start();
    const [client, old] = [connect(cluster), connect(cluster, released)];
    await putAll(client, "before");
    const whole = await Promise.all([client, old].map((one) => one.mirror({ prefix: "key/" })));
    const single = await Promise.all(
      KEYS.slice(0, 8).map((key) => client.mirror({ gte: key, lte: key })),
    );
    await grow(cluster, 5);

    for (const [index, mirror] of single.entries()) {
      await old.put(KEYS[index]!, "after");
      for (const one of [mirror, ...whole]) {
        await one.sync();
        expect(one.get(KEYS[index]!)).toBe("after");
      }
    }
    await Promise.all([...whole, ...single].map((mirror) => mirror.close()));
    await cluster.settled();
    const shards: [string, number][] = [];
    for await (const event of client.watch({ prefix: "key/", initial: true })) {
      if (event.type === "progress") break;
      shards.push([event.key, event.shard]);
      expect((await client.locate(event.key)).shard).toBe(event.shard);
    }
    expect(shards).toEqual(KEYS.map((key) => [key, cluster.shardOf(key)]));
    expect(new Set(shards.map(([, shard]) => shard)).size).toBe(5);
  },
);

test("after a split, the replicas of each resulting shard have equal checksums", async () => {
  await using cluster = await start();
  await putAll(connect(cluster), "v");
  await grow(cluster, 2);
  await cluster.settled();
  for (const shard of [0, 1]) {
    const audit = async () => {
      const { auditor } = partsOf(cluster.node(await cluster.leaderOf(shard))).cluster;
      const verdict = await auditor.audit(shard);
      return (verdict.type !== "same" || verdict.compared === 3) && verdict;
    };
    const verdict = await waitUntil(audit, { what: "all replicas' checksums", timeoutMs: WAIT_MS });
    expect(verdict).toEqual({ type: "same", compared: 3 });
  }
});

test("a watch position from before a split stays valid after every replica has crashed", async () => {
  await using cluster = await start(1);
  const client = connect(cluster);
  await using watch = client.watch({ prefix: "key/" });
  await watch.next();
  const from = watch.position;
  await putAll(client, "1");
  await grow(cluster, 3);
  await putAll(client, "2");
  await cluster.crash("n1");
  await cluster.start("n1");
  await putAll(client, "end");
  expect(await valuesOf(client.watch({ prefix: "key/", from }))).toEqual(
    KEYS.map(() => ["1", "2"]),
  );
});

async function contentsOf(sources: Parameters<typeof readBackup>[0]): Promise<string[]> {
  const lines: string[] = [];
  for await (const { keyspace, key, value } of readBackup(sources)) {
    lines.push(`${keyspace}:${Buffer.from(key).toString()}=${Buffer.from(value).toString()}`);
  }
  return lines.sort();
}

function linesOf(keyspaces: readonly string[], value: string): string[] {
  return keyspaces.flatMap((keyspace) => KEYS.map((key) => `${keyspace}:${key}=${value}`));
}

testWith(RELEASE)(
  "a backup has every key once when its shards split while it is copied",
  async () => {
    const released = await importSdk(RELEASE);
    await using cluster = await start();
    const client = connect(cluster);
    await client.admin.createKeyspace("loose", { quorum: true });
    await cluster.settled();
    await putAll(client, "v");
    await Promise.all(KEYS.map((key) => client.keyspace("loose").put(key, "v")));
    let count = 1;
    for (const [sdk, stale] of [
      [today, false],
      [released, false],
      [today, true],
      [released, true],
    ] as const) {
      await cluster.caughtUp();
      const [path, before] = [at(`copied-${count}`), count];
      let pages = 0;
      const onProgress = () => (++pages === 1 ? grow(cluster, (count += 2)) : undefined);
      const manifest = await sdk.backup(connect(cluster, sdk), path, { stale, onProgress });
      expect(manifest.shards).toHaveLength(before);
      expect(await contentsOf(path)).toEqual(linesOf(["default", "loose"], "v"));
    }
  },
);

testWith(RELEASE)("an interrupted backup resumes after a split", async () => {
  const released = await importSdk(RELEASE);
  await using cluster = await TestCluster.start({ nodes: 1, shards: 2, waitTimeoutMs: WAIT_MS });
  await putAll(connect(cluster), "v");
  let count = 2;
  for (const [sdk, stale] of [
    [today, false],
    [today, true],
    [released, false],
    [released, true],
  ] as const) {
    const [client, path, before] = [connect(cluster, sdk), at(`resumed-${count}`), count];
    const onProgress = () => Promise.reject(new Error("interrupted"));
    await expect(sdk.backup(client, path, { stale, onProgress })).rejects.toThrow("interrupted");
    await grow(cluster, (count += 1));
    const manifest = await sdk.backup(client, path, { stale, resume: true });
    expect(manifest.shards).toHaveLength(before);
    expect(await contentsOf(path)).toEqual(linesOf(["default"], "v"));
  }
});

/** Answers the client's next request for the map as a node would that knows `count` shards. */
function outdateNextMap(client: TitanClient, count = 1): void {
  type Call = (method: string, ...rest: unknown[]) => Promise<{ answer: { shards: unknown[] } }>;
  const { caller } = (client as unknown as { shared: { caller: { call: Call } } }).shared;
  const call = caller.call.bind(caller);
  const spy = vi.spyOn(caller, "call").mockImplementation(async (method, ...rest) => {
    const result = await call(method, ...rest);
    if (method !== "getClusterMap") return result;
    spy.mockRestore();
    return {
      ...result,
      answer: { ...result.answer, shards: result.answer.shards.slice(0, count) },
    };
  });
}

testWith(RELEASE)("a backup omits no shard when it resumes with an outdated map", async () => {
  const released = await importSdk(RELEASE);
  await using cluster = await start(1);
  await putAll(connect(cluster), "v");
  await grow(cluster, 2);
  for (const [index, sdk] of [today, released].entries()) {
    for (const stale of [false, true]) {
      const [client, path] = [connect(cluster, sdk), at(`outdated-${index}-${stale}`)];
      const onProgress = () => Promise.reject(new Error("interrupted"));
      await expect(sdk.backup(client, path, { stale, onProgress })).rejects.toThrow("interrupted");
      outdateNextMap(client);
      await sdk.backup(client, path, { stale, resume: true });
      expect(await contentsOf(path)).toEqual(linesOf(["default"], "v"));
    }
  }
});

test("a backup has all shards when some have split since its client read the map", async () => {
  await using cluster = await start();
  const client = connect(cluster);
  await client.admin.createKeyspace("loose", { quorum: true });
  await cluster.settled();
  await putAll(client, "old");
  await Promise.all(KEYS.map((key) => client.keyspace("loose").put(key, "v")));
  const base = at("before-splits");
  await backup(client, base);
  await grow(cluster, 5);
  await putAll(client, "v");
  await cluster.caughtUp();
  for (const [count, stale, isIncremental] of [
    [1, false, false],
    [1, true, false],
    [2, false, true],
    [4, true, true],
  ] as const) {
    const stream = new PassThrough();
    const streamed = buffer(stream);
    outdateNextMap(client, count);
    const manifest = await backup(client, stream, { stale, ...(isIncremental && { base }) });
    stream.end();
    expect(manifest.shards).toHaveLength(5);
    const source = PassThrough.from([await streamed]);
    const contents = await contentsOf(isIncremental ? [base, source] : source);
    expect(contents).toEqual(linesOf(["default", "loose"], "v"));
  }
});

testWith(RELEASE)(
  "backups during splits and transfers are consistent, and restore into a cluster that splits",
  async () => {
    const released = await importSdk(RELEASE);
    await using cluster = await start();
    const client = new TitanClient({
      endpoints: [cluster.endpoint("n2")],
      exactlyOnce: true,
      timeoutMs: 60_000,
    });
    onTestFinished(() => client.close());
    await openAccounts(client);
    const old = connect(cluster, released);
    const chain: string[] = [];
    const state = { isGrown: false };
    const backUp = async (): Promise<void> => {
      for (let isLast = false; !isLast;) {
        isLast = state.isGrown;
        const [next, stream] = [at(`chain-${chain.length}`), new PassThrough()];
        const oldStream = new PassThrough();
        const [streamed, oldStreamed] = [buffer(stream), buffer(oldStream)];
        await Promise.all([
          backup(client, next, { base: chain.at(-1) }),
          backup(client, stream),
          released.backup(old, oldStream),
        ]);
        stream.end();
        oldStream.end();
        expect(await totalOf(readBackup(PassThrough.from([await oldStreamed])))).toBe(TOTAL);
        chain.push(next);
        expect(await totalOf(readBackup(chain))).toBe(TOTAL);
        expect(await totalOf(readBackup(PassThrough.from([await streamed])))).toBe(TOTAL);
      }
    };
    await duringTransfers(client, () =>
      Promise.all([backUp(), grow(cluster, 8).finally(() => (state.isGrown = true))]),
    );

    await using target = await start(1);
    const restored = connect(target);
    const [{ manifest }] = await Promise.all([restore(restored, chain), grow(target, 4)]);
    expect(await totalOf(restored.scan({ prefix: "account/" }))).toBe(TOTAL);
    const highest = Math.max(...manifest.shards.map(({ revision }) => revision));
    for (const key of KEYS) expect((await restored.put(key, "")).revision).toBeGreaterThan(highest);
  },
);

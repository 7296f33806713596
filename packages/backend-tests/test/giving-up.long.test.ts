/** Calls that give up on a real node, through both clients, and watches that give up on a store. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import { openShared } from "@titan/bitcask/shared";
import { type CallOptions, TitanClient } from "@titan/client";
import { TitanClient as FetchClient } from "@titan/client/fetch";
import { TestCluster } from "@titan/node/testing";
import { expect, onTestFinished, test } from "vitest";

const timeoutMs = 120_000;
const ttlMs = 3_600_000;
const POLL = { timeout: 25_000 };

test.each(["gRPC", "fetch"])(
  "lock and lease calls abandoned over %s leave no key behind",
  async (kind) => {
    const cluster = await TestCluster.start({
      nodes: 1,
      shards: 1,
      apiAddr: "127.0.0.1:0",
      waitTimeoutMs: timeoutMs,
    });
    onTestFinished(() => cluster.shutdown());
    await using client =
      kind === "gRPC"
        ? new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs })
        : new FetchClient({ url: `http://${cluster.node("n1").apiAddress}`, timeoutMs });
    await client.put("connected", "yes");
    const lease = client.lease({ ttlMs });
    const calls = [
      (key: string, limit: CallOptions) => client.lock(key, { ttlMs, ...limit }),
      (key: string, limit: CallOptions) => client.election(key).campaign("me", { ttlMs, ...limit }),
      (key: string, limit: CallOptions) => lease.put(key, "value", limit),
    ];
    const failed: string[] = [];
    for (const [index, call] of calls.entries()) {
      for (let n = 0; n < 12; n += 1) {
        const [key, ms] = [`${index}/${n}`, 1 + (n % 3)];
        const limit = n % 2 ? { timeoutMs: ms } : { signal: AbortSignal.timeout(ms - 1) };
        await call(key, limit).catch(() => failed.push(key));
        await client.put("connected", "yes");
      }
    }
    expect(failed).not.toEqual([]);
    await expect.poll(async () => (await client.getMany(failed)).filter(Boolean), POLL).toEqual([]);
  },
);

test.each(["embedded", "shared"])(
  "an aborted watch frees its snapshot of the %s store",
  async (kind) => {
    const directory = await mkdtemp(join(tmpdir(), "titan-giving-up-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    const options = { values: "string", sync: "never" } as const;
    await using db = await (kind === "shared"
      ? openShared(directory, options)
      : Bitcask.open(directory, options));
    await db.putMany(Array.from({ length: 5_000 }, (_, n) => ({ key: `key${n}`, value: "value" })));
    const retained = async () => (await db.stats()).keydirRetainedBytes;
    const stop = new AbortController();
    const watch = db.watch({ initial: true, signal: stop.signal });
    await watch.next();
    await db.delete("key999");
    expect(await retained()).toBeGreaterThan(0);
    stop.abort();
    await expect.poll(retained, POLL).toBe(0);
    await expect(watch.next()).rejects.toMatchObject({ code: "BITCASK_ABORTED" });
  },
);

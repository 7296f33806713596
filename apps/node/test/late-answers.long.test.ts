/** A leased put that times out while it is in the Raft log is answered late, so that it can be undone. */
import { TitanClient } from "@titan/client";
import { TitanClient as FetchClient } from "@titan/client/fetch";
import { afterAll, beforeAll, expect, test } from "vitest";
import { TestCluster } from "../src/testing/test-cluster.js";

const timeoutMs = 120_000;
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({
    shards: 1,
    apiAddr: "127.0.0.1:0",
    waitTimeoutMs: timeoutMs,
  });
}, timeoutMs);
afterAll(() => cluster.shutdown());

test.each([
  { via: "leader", kind: "gRPC", exactlyOnce: false },
  { via: "follower", kind: "gRPC", exactlyOnce: true },
  { via: "follower", kind: "fetch", exactlyOnce: false },
])("timed-out leased puts leave no key behind: %o", async ({ via, kind, exactlyOnce }) => {
  const leader = await cluster.leaderOf(0);
  const node = cluster.nodes.find((id) => (id === leader) === (via === "leader")) as string;
  const options = { timeoutMs, exactlyOnce };
  await using client =
    kind === "gRPC"
      ? new TitanClient({ endpoints: [cluster.endpoint(node)], discovery: false, ...options })
      : new FetchClient({ url: `http://${cluster.node(node).apiAddress}`, ...options });
  const lease = client.lease({ ttlMs: 3_600_000 });
  const failed: string[] = [];
  const timeouts: unknown[] = [];
  for (let n = 0; n < 150; n += 1) {
    await client.put("connected", "yes");
    const key = `${via}/${kind}/${n}`;
    await lease.put(key, "value", { timeoutMs: 1 + (n % 2) }).catch((error) => {
      failed.push(key);
      if (error.code === "CLIENT_TIMEOUT" && error.outcome === "unknown") timeouts.push(error);
    });
  }
  expect(timeouts).not.toEqual([]);
  for (const error of timeouts)
    expect(error).toMatchObject({ reason: "TIMED_OUT", metadata: { outcome: "unknown" } });
  const left = async () => (await client.getMany(failed)).filter(Boolean);
  await expect.poll(left, { timeout: 25_000 }).toEqual([]);
});

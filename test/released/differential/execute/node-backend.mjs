/**
 * A backend that runs a build's SDK against a real node of that build, on loopback. Its timeouts
 * are so long that none expires.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { importEntry } from "./libraries.mjs";

const SHARDS = 2;
const TIMEOUT_MS = 600_000;
/**
 * The prefix of *barrier* keys. One is written and deleted on each shard. Once a watch has
 * delivered those deletions, it has also delivered all earlier changes.
 */
export const BARRIER_PREFIX = "~barrier/";

async function startNode(folder) {
  const { TestCluster } = await importEntry(folder, "apps/node", "./testing");
  const { TitanClient } = await importEntry(folder, "packages/client");
  const cluster = await TestCluster.start({
    nodes: 1,
    shards: SHARDS,
    apiAddr: "127.0.0.1:0",
    requestTimeout: TIMEOUT_MS,
    waitTimeoutMs: TIMEOUT_MS,
  });
  const addresses = {
    grpc: { endpoints: [cluster.endpoint("n1")] },
    fetch: { url: `http://${cluster.node("n1").apiAddress}` },
  };
  const admin = new TitanClient({ ...addresses.grpc, timeoutMs: TIMEOUT_MS });
  const keyOfShard = new Map();
  for (let n = 0; keyOfShard.size < SHARDS; n++) {
    keyOfShard.set((await admin.locate(BARRIER_PREFIX + n)).shard, BARRIER_PREFIX + n);
  }
  return { addresses, admin, barriers: [...keyOfShard.values()] };
}

/** The node that all programs use in turn, because starting one takes longer than most programs. */
let node;

/** @param {"grpc" | "fetch"} transport */
export async function startNodeBackend(folder, transport) {
  node ??= await startNode(folder);
  const { addresses, admin, barriers } = node;
  const entry = transport === "fetch" ? "./fetch" : ".";
  const { TitanClient, REMOVE } = await importEntry(folder, "packages/client", entry);
  let client;

  function open(options) {
    const address = addresses[transport];
    client = new TitanClient({ values: "json", ...options, ...address, timeoutMs: TIMEOUT_MS });
    return client;
  }

  async function awaitEvents(events) {
    const pass = async (key) => {
      await admin.batch([
        { type: "put", key, value: "" },
        { type: "delete", key },
      ]);
      const isLast = (event) =>
        event.type === "failed" || (event.type === "delete" && event.key === key);
      while (!events.some(isLast)) await sleep(1);
    };
    await Promise.all(barriers.map(pass));
  }

  return {
    scope: { REMOVE, sleep },
    isOrdered: false,
    open,
    nowMs: () => Date.now(),
    drive: (work) => work(),
    awaitEvents,
    async close() {
      await client?.close();
      await admin.deleteRange({ prefix: "" });
    },
  };
}

/** A `primary`, its continuous backup `feed`, and a `standby`. Each lacks writes of the one before. */
import { join } from "node:path";
import { waitUntil } from "@titan/testkit";
import { peerAt } from "./cluster.mjs";
import { FOR_EVER_MS } from "./release.mjs";

/** @returns a function that stops `work` */
function run(work) {
  const stopping = new AbortController();
  const ended = work(stopping.signal);
  return () => (stopping.abort(), ended);
}

/**
 * Begins the continuous backup `feed` of `from`, and leaves a stopped node `standby` that has loaded it.
 * @param {import("./release.mjs").Release} release
 */
export async function writeStandbyOf(release, from, folder) {
  const { followBackup, followRestore } = await release.load("client/dist/backup");
  const feed = join(folder, "feed");
  const stopping = new AbortController();
  await followBackup(from, feed, {
    intervalMs: 100,
    spoolBytes: 0,
    signal: stopping.signal,
    onProgress: ({ isRestorable }) => isRestorable && stopping.abort(),
  }).catch((error) => {
    // A follower says so at its stop if a replica of a quorum keyspace is down.
    if (!error.message.includes("may lack the last writes")) throw error;
  });
  const flags = ["--shards=1", "--standby"];
  const { node, endpoints } = await release.startAlone(folder, "standby", flags);
  const to = await release.connect(endpoints);
  const stopRestorer = run((signal) => followRestore(to, feed, { signal }));
  const isLoaded = async () => (await to.status()).cluster.standby.state === "following";
  await waitUntil(isLoaded, { what: "the standby" });
  await stopRestorer();
  await to.close();
  await node.terminate();
}

/** @param {import("./release.mjs").Release} release */
export async function recordStandby(release, folder) {
  const { followBackup, followRestore, isFeed } = await release.load("client/dist/backup");
  // The backup records the primary's address, so the ports are fixed as those of a cluster are.
  const lockPort = 10_800 + 10 * release.position;
  const peers = ["primary", "standby"].map((id, at) => peerAt(id, "127.0.0.1", lockPort, at));
  const nodes = await Promise.all([
    release.startNode(folder, peers[0], ["--shards=2"]),
    release.startNode(folder, peers[1], ["--shards=1", "--standby"]),
  ]);
  await Promise.all(peers.map(({ id }) => release.reachLevel(join(folder, id))));
  const [from, to] = await Promise.all(peers.map(({ grpcAddr }) => release.connect([grpcAddr])));
  const feed = join(folder, "feed");
  const write = async (key) => {
    await from.keyspace("carts").put(key, "1");
    await from.put(key, "1", { ttlMs: FOR_EVER_MS });
  };
  const reach = (key) => waitUntil(async () => (await to.get(key)) === "1", { what: key });

  await from.admin.createKeyspace("carts", { quorum: true });
  await write("base");
  const options = { intervalMs: 500, ...(release.isFrom("0.3.0") && { spoolBytes: 0 }) };
  const stopFollower = run((signal) => followBackup(from, feed, { ...options, signal }));
  await waitUntil(() => isFeed(feed), { what: "the backup" });
  const stopRestorer = run((signal) => followRestore(to, feed, { signal }));
  await reach("base");
  await write("applied");
  await reach("applied");
  await stopRestorer();
  await write("saved");
  await stopFollower();
  await write("unsaved");
  await Promise.all([from.close(), to.close()]);
  await Promise.all(nodes.map((node) => node.terminate()));
  return { peers, lockPort };
}

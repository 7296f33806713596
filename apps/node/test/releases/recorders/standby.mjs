/** A `primary`, its continuous backup `feed`, and a `standby`. Each lacks writes of the one before. */
import { join } from "node:path";
import { waitUntil } from "@titan/testkit";
import { FOR_EVER_MS } from "./release.mjs";

/** @returns a function that stops `work` */
function run(work) {
  const stopping = new AbortController();
  const ended = work(stopping.signal);
  return () => (stopping.abort(), ended);
}

/** @param {import("./release.mjs").Release} release */
export async function recordStandby(release, folder) {
  const { followBackup, followRestore, isFeed } = await release.load("client/dist/backup");
  const sites = await Promise.all([
    release.startAlone(folder, "primary", ["--shards=2"]),
    release.startAlone(folder, "standby", ["--shards=1", "--standby"]),
  ]);
  const [from, to] = await Promise.all(sites.map(({ endpoints }) => release.connect(endpoints)));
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
  await Promise.all(sites.map(({ node }) => node.terminate()));
  return {};
}

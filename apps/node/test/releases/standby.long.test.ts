/** A primary, its follower, a restorer and a standby of the last release are upgraded one by one. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { TitanClient } from "@titan/client";
import * as backups from "@titan/client/backup";
import { ProcessCluster, waitUntil, withTemporaryDirectory } from "@titan/testkit";
import { expect } from "vitest";
import { contents } from "../standby/sites.js";
import { importSdk, installRelease, lastRelease } from "./install-release.mjs";
import { testWith } from "./release-test.js";

const TODAY = join(import.meta.dirname, "..", "..", "bin", "titan-node.js");
const commit = lastRelease();
const WAIT = { timeoutMs: 120_000 };

async function startSite(directory: string, server: string, args: readonly string[]) {
  const script = `${directory}.mjs`;
  const install = (path: string): void =>
    writeFileSync(script, `await import(${JSON.stringify(pathToFileURL(path).href)});`);
  install(server);
  const cluster = await ProcessCluster.start({ script, directory, nodes: 1, args });
  await cluster.listening();
  const { process, address } = cluster.nodes[0]!;
  const options = { endpoints: [address], ...WAIT };
  const client = new TitanClient(options);
  const upgrade = async (): Promise<void> => {
    await process.terminate();
    install(TODAY);
    process.start();
    await process.listening();
  };
  const close = () => client.close().then(() => cluster.close());
  return { options, client, upgrade, close, [Symbol.asyncDispose]: close };
}

/** @returns a function that stops it */
function run(
  client: TitanClient,
  work: (client: TitanClient, signal: AbortSignal) => Promise<unknown>,
) {
  const stopping = new AbortController();
  const ended = (async () => {
    await using own = client;
    return await work(own, stopping.signal);
  })();
  ended.catch(() => {});
  return () => (stopping.abort(), ended);
}

testWith(commit).each([
  "standby, restorer, primary, follower",
  "follower, primary, restorer, standby",
])(
  "a standby keeps following without a full reload when the clusters are upgraded in the order: %s",
  (order) =>
    withTemporaryDirectory("titan-release", async (directory) => {
      const { server } = installRelease(commit, directory);
      const old = await importSdk(commit);
      const today = { TitanClient, ...backups };
      await using primary = await startSite(join(directory, "primary"), server, ["--shards=2"]);
      await using standby = await startSite(join(directory, "standby"), server, [
        "--shards=1",
        "--standby",
      ]);
      const [feed, from, to] = [join(directory, "feed"), primary.client, standby.client];
      const warnings: string[] = [];
      const onWarning = (message: string) => warnings.push(message);
      const follow = (release: typeof today, more = {}) =>
        run(new release.TitanClient(primary.options), (client, signal) =>
          release.followBackup(client, feed, { intervalMs: 200, signal, onWarning, ...more }),
        );
      const restore = (release: typeof today) =>
        run(new release.TitanClient(standby.options), (client, signal) =>
          release.followRestore(client, feed, { signal, onWarning }),
        );
      const write = async (key: string): Promise<void> => {
        await from.keyspace("carts").put(key, "1");
        await from.put(key, "1", { ttlMs: 3_600_000 });
      };
      await from.admin.createKeyspace("carts", { quorum: true });
      await write("first");
      let stopFollower = follow(old);
      await waitUntil(() => backups.isFeed(feed), { what: "the backup", ...WAIT });
      let stopRestorer = restore(old);
      const upgrades: Record<string, () => Promise<unknown>> = {
        none: async () => {},
        primary: primary.upgrade,
        standby: standby.upgrade,
        follower: () =>
          stopFollower().then(
            () => (stopFollower = follow(today, { spool: join(directory, "spool") })),
          ),
        restorer: () => stopRestorer().then(() => (stopRestorer = restore(today))),
      };
      for (const part of ["none", ...order.split(", ")]) {
        await upgrades[part]?.();
        await write(part);
        await waitUntil(async () => (await to.get(part)) === "1", { what: part, ...WAIT });
      }
      await from.keyspace("carts").delete("first");
      const all = (client: TitanClient) =>
        Promise.all([client, client.keyspace("carts")].map(contents));
      const expected = await all(from);
      const last = await stopFollower();
      // A slow restart leaves a period without cuts, but no gap may need a new base.
      const { pauses = [] } = await backups.verifyFeed(feed);
      expect(last).toMatchObject({ gaps: pauses.length, isRestorable: true });
      await primary.close();
      await backups.promote(to, feed);
      await stopRestorer();
      expect(await all(to)).toEqual(expected);
      const others = warnings.filter((one) => !one.includes("while no cut was taken"));
      expect(others.filter((one) => /gap|damage/.test(one))).toEqual([]);
    }),
);

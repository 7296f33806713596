/** The primary, continuous backup and standby of `recorders/standby.mjs`. */
import { TitanClient } from "@titan/client";
import { followBackup, followRestore, promote, restore } from "@titan/client/backup";
import { describe, expect, test } from "vitest";
import { contents } from "../standby/sites.js";
import { withRecordedNodes } from "./recorded-cluster.js";
import { ports, setClockAfter } from "./recorded-time.js";
import { isFrom, releasesWith } from "./recording.mjs";

const connect = ({ address }: { address: string }) =>
  new TitanClient({ endpoints: [address], timeoutMs: 120_000 });

async function expectKeys(client: TitanClient, keys: string[], quorumKeys = keys): Promise<void> {
  const valuesOf = (all: string[]) => Object.fromEntries(all.map((key) => [key, "1"]));
  expect(await contents(client)).toEqual(valuesOf(keys));
  expect(await contents(client.keyspace("carts"))).toEqual(valuesOf(quorumKeys));
}

describe.each(releasesWith("standby"))("of release $version", ({ commit, version }) => {
  // Without journals, only a base has quorum keyspaces, and a new follower needs a new base.
  const hasJournals = isFrom(version, "0.3.0");

  test("a continuous backup restores", () =>
    withRecordedNodes(`${commit}-standby`, async (nodes) => {
      await using client = connect(await nodes.start({ nodeId: "restored" }));
      await restore(client, nodes.dataDir("feed"));
      const keys = ["base", "applied", "saved"];
      await expectKeys(client, keys, hasJournals ? keys : ["base"]);
    }));

  test("a standby follows its primary again, and is promoted", () =>
    withRecordedNodes(`${commit}-standby`, async (nodes, recorded) => {
      setClockAfter(recorded);
      const [primary, standby] = await Promise.all(
        recorded.peers.map(({ id, ...addresses }) =>
          nodes.start({ nodeId: id, ...addresses, ports, standby: id === "standby" }),
        ),
      );
      await using from = connect(primary!);
      await using to = connect(standby!);
      expect(await to.getMany(["base", "applied", "saved"])).toEqual(["1", "1", undefined]);
      const feed = nodes.dataDir("feed");
      const warnings: string[] = [];
      const onWarning = (message: string) => warnings.push(message);
      const stop = new AbortController();
      const options = { signal: stop.signal, onWarning };
      const following = Promise.all([
        followBackup(from, feed, { ...options, intervalMs: 200, spoolBytes: 0 }),
        followRestore(to, feed, options),
      ]);
      const arrival = async (): Promise<void> => {
        await from.keyspace("carts").put("today", "1");
        await from.put("today", "1");
        await expect.poll(() => to.get("today")).toBe("1");
      };
      const [[last]] = await Promise.all([following, arrival().finally(() => stop.abort())]);
      expect(last.isRestorable).toBe(true);
      expect(warnings.filter((one) => one.includes("damage"))).toEqual([]);
      if (hasJournals) expect(last.lastBaseMs).toBeLessThan(recorded.writtenAtMs);
      await primary!.close();
      await promote(to, feed);
      await expectKeys(to, ["base", "applied", "saved", "unsaved", "today"]);
    }));
});

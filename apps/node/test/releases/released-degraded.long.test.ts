/** The kept replicas, the incomplete base and the standby of `recorders/degraded.ts`. */
import { Bitcask } from "@titan/bitcask";
import { TitanClient } from "@titan/client";
import { promote, restore } from "@titan/client/backup";
import { describe, expect, test } from "vitest";
import { contents } from "../standby/sites.js";
import { firstStoreOf } from "../testing/support/first-store.js";
import { type RecordedNodes, withRecordedNodes } from "./recorded-cluster.js";
import { ports } from "./recorded-time.js";
import { releasesWith } from "./recording.mjs";

interface Degraded extends RecordedNodes {
  /** The directory of each replica that `n3` has kept, and its value of the key. */
  readonly kept: Readonly<Record<string, string>>;
}

const INCOMPLETE = /may lack.*--accept-partial/;

const connect = ({ address }: { address: string }) =>
  new TitanClient({ endpoints: [address], timeoutMs: 120_000 });

async function expectValues(client: TitanClient): Promise<void> {
  expect(await contents(client)).toEqual({ key: "right" });
  expect(await contents(client.keyspace("carts"))).toEqual({ cart: "tea" });
}

describe.each(releasesWith("degraded"))("of release $version", ({ commit }) => {
  const name = `${commit}-degraded`;

  test("a node reports its divergent replicas, and keeps their values", () =>
    withRecordedNodes<Degraded>(name, async (nodes, { peers, kept }) => {
      const [first] = await nodes.startAll(peers, { ports });
      await using client = connect(first!);
      await expectValues(client);
      const reported = async () =>
        (await client.status()).cluster?.nodes.find(({ nodeId }) => nodeId === "n3")?.keptReplicas;
      await expect.poll(reported).toBe("shards/0.divergent, shards/0.divergent.2");
      for (const [directory, text] of Object.entries(kept)) {
        const path = await firstStoreOf(nodes.dataDir("n3"), directory);
        await using store = await Bitcask.open(path, { readOnly: true });
        const values = await Array.fromAsync(store.values());
        expect(values.filter((value) => Buffer.from(value).includes(text))).toHaveLength(1);
      }
    }));

  test("an incomplete base is restored only with acceptPartial", () =>
    withRecordedNodes(name, async (nodes) => {
      await using client = connect(await nodes.start({ nodeId: "restored" }));
      await client.admin.createKeyspace("carts", { quorum: true });
      await expect(restore(client, nodes.dataDir("feed"))).rejects.toThrow(INCOMPLETE);
      await restore(client, nodes.dataDir("feed"), { acceptPartial: true });
      await expectValues(client);
    }));

  test("a standby that has loaded it is promoted only with acceptPartial", () =>
    withRecordedNodes(name, async (nodes) => {
      await using client = connect(await nodes.start({ nodeId: "standby", standby: true, ports }));
      await expect(promote(client, undefined, { force: true })).rejects.toThrow(INCOMPLETE);
      await promote(client, undefined, { force: true, acceptPartial: true });
      await expectValues(client);
    }));
});

import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { backup } from "@titan/client/backup";
import { withTemporaryDirectory } from "@titan/testkit";
import { expect, test, vi } from "vitest";
import { VersionedCalls } from "../../src/quorum/replication/versioned-calls.js";
import { TestCluster } from "../../src/testing/test-cluster.js";

const LONG_TIMEOUT = { timeout: 120_000, interval: 100 };

test(
  "a backup reads all reachable replicas while the replication factor is being lowered",
  { timeout: 600_000 },
  () =>
    withTemporaryDirectory("titan-falling", async (directory) => {
      await using cluster = await TestCluster.start({ nodes: 5, shards: 1, replicationFactor: 5 });
      await using client = new TitanClient({
        endpoints: [cluster.endpoint("n1")],
        timeoutMs: 60_000,
      });
      await client.admin.createKeyspace("carts", { quorum: { r: 1, w: 1 } });
      await client.keyspace("carts").put("k", "v");
      await client.admin.pauseBalancer();
      await client.alter.replicationFactor(3, { force: true });
      await cluster.stop("n5");
      using list = vi.spyOn(VersionedCalls.prototype, "list");
      let attempt = 0;
      // The node that holds the pin may take a while to notice the outage.
      const replicasRead = async () => {
        list.mockClear();
        attempt += 1;
        await backup(client, join(directory, `${attempt}`));
        return list.mock.lastCall?.[0].quorum?.r;
      };
      await expect.poll(replicasRead, LONG_TIMEOUT).toBe(4);
    }),
);

import { expect, test } from "vitest";
import { withUpgradedCluster } from "./upgraded-cluster.js";

test("while the balancer is paused, a cluster uses no new format and can go back to e77ed7d", () =>
  withUpgradedCluster({ exactlyOnce: true }, async ({ nodes, client, replace }) => {
    await client.admin.pauseBalancer();
    for (const node of nodes) await replace(node, "today");
    await expect(client.expire("old-1", 1)).rejects.toMatchObject({ reason: "CLUSTER_STATE" });

    await nodes[0]?.process.kill();
    for (const node of nodes) await replace(node, "e77ed7d");
  }));

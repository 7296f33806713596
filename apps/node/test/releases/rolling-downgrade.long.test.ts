import { TitanClient } from "@titan/client";
import { TestAuthority } from "@titan/testkit";
import { expect } from "vitest";
import { testWith } from "./release-test.js";
import { withUpgradedCluster } from "./upgraded-cluster.js";

testWith("e77ed7d")(
  "while the balancer is paused, a cluster uses no new format and can go back to e77ed7d",
  () =>
    withUpgradedCluster(
      { from: "e77ed7d", exactlyOnce: true },
      async ({ directory, nodes, client, replace }) => {
        const { tlsCaFile, tlsCertFile, tlsKeyFile } = await (
          await TestAuthority.create(directory)
        ).node();
        const flags = [
          "--tls-mode=allow",
          `--tls-ca-file=${tlsCaFile}`,
          `--tls-cert-file=${tlsCertFile}`,
          `--tls-key-file=${tlsKeyFile}`,
        ];
        await replace(nodes[0]!, "today", flags);
        // Beside old nodes it serves TLS, but refuses access control, which they would not enforce.
        await using secure = new TitanClient({
          endpoints: [nodes[0]!.address],
          tls: { caFile: tlsCaFile },
          discovery: false,
          timeoutMs: 120_000,
        });
        expect(await secure.get("old-1")).toBe("old-1");
        for (const force of [false, true]) {
          await expect(secure.access.setMode("on", { force })).rejects.toMatchObject({
            reason: "CLUSTER_STATE",
            message: expect.stringContaining("upgrade and start every node"),
          });
        }

        await client.admin.pauseBalancer();
        for (const node of nodes.slice(1)) await replace(node, "today", flags);
        await expect(client.expire("old-1", 1)).rejects.toMatchObject({ reason: "CLUSTER_STATE" });

        await nodes[0]?.process.kill();
        for (const node of nodes) await replace(node, "e77ed7d");
      },
    ),
);

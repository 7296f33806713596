import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { withUpgradedCluster } from "./upgraded-cluster.js";

test("a rolling upgrade from e77ed7d loses no call, and going back afterwards is refused", () =>
  withUpgradedCluster(
    { from: "e77ed7d", exactlyOnce: false },
    async ({ directory, nodes, client, start, replace }) => {
      for (const node of nodes) await replace(node, "today");
      await expect.poll(() => client.expire("old-1", 3_600_000)).toBe(true);

      for (const node of nodes.slice(0, 1)) {
        const map = join(directory, node.id, "cluster-map.json");
        await expect.poll(() => readFileSync(map, "utf8")).toContain("featureLevel");
        await node.process.terminate();
        start(node, "e77ed7d");
        await expect(node.process.listening()).rejects.toThrow(
          "run a newer titan-node; nothing was changed",
        );
        await replace(node, "today");
      }
    },
  ));

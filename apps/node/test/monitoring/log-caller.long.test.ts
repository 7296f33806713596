import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { ProcessCluster, withTemporaryDirectory } from "@titan/testkit";
import { expect, test } from "vitest";

const pathOf = (file: string) => fileURLToPath(new URL(`../../${file}`, import.meta.url));

test("the bundled command's --log-caller names source files and lines", { timeout: 120_000 }, () =>
  withTemporaryDirectory("titan-caller", async (directory) => {
    const args = ["--shards", "1", "--log-caller"];
    const script = pathOf("bin/titan-node.js");
    const cluster = await ProcessCluster.start({ script, directory, nodes: 1, args });
    try {
      await cluster.listening();
      const { output } = cluster.nodes[0]!.process;
      expect(output).not.toContain("program.cjs");
      const line = Number(/\(enter-cluster\.ts:(\d+)\)/.exec(output)?.[1]);
      const source = readFileSync(pathOf("src/cluster/join/enter-cluster.ts"), "utf8").split("\n");
      expect(source[line - 1]).toMatch(/\.info\(/);
    } finally {
      await cluster.close();
    }
  }),
);

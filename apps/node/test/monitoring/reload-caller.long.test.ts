import { join } from "node:path";
import { expect, test } from "vitest";
import { withSpawnedNode } from "../support/spawned-node.js";
import { withDirectory } from "../support/test-node.js";

test("with --log-caller, the result of a reload names its caller", { timeout: 600_000 }, () =>
  withDirectory(async (directory) => {
    const args = ["--data-dir", join(directory, "data"), "--shards", "1", "--log-caller"];
    await withSpawnedNode(args, async ({ child, listening, output }) => {
      await listening;
      child.kill("SIGHUP");
      await expect
        .poll(() => output().stdout, { timeout: 120_000 })
        .toMatch(/"caller":"[^"]+","msg":"configuration reloaded"/);
    });
  }),
);

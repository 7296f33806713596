import { TitanClient } from "@titan/client";
import { expect, test } from "vitest";
import { silentLogger } from "../../src/model/logger.js";
import { TestCluster } from "../../src/testing/test-cluster.js";

test.each([
  [undefined, { bytes: 2 }],
  [true, "a/"],
])(
  "range deletes and dropped keyspaces are audited with their counts (auditBounds: %s)",
  async (auditBounds, prefix) => {
    const lines: object[] = [];
    const logger = { ...silentLogger, info: (fields: object) => void lines.push(fields) };
    await using cluster = await TestCluster.start({
      nodes: 1,
      shards: 2,
      logger,
      ...(auditBounds && { auditBounds }),
    });
    await using client = new TitanClient({
      endpoints: [cluster.endpoint("n1")],
      timeoutMs: 60_000,
    });
    await client.admin.createKeyspace("shop");
    const shop = client.keyspace("shop");
    await shop.putMany(["a/1", "a/2", "a/3", "b/1", "b/2"].map((key) => ({ key, value: "" })));
    await shop.deleteRange({ prefix: "a/" });
    await client.admin.dropKeyspace("shop");
    expect(lines.filter((line) => "deleted" in line)).toMatchObject([
      { audit: "bulk-delete", keyspace: "shop", range: { prefix }, total: 3, outcome: "done" },
      {
        audit: "admin",
        method: "dropKeyspace",
        request: { name: "shop" },
        deleted: 2,
        isExact: true,
      },
    ]);
  },
);

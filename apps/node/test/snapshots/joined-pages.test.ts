import { SnapshotServiceDefinition } from "@titan/proto";
import { createClient } from "nice-grpc";
import { expect, test } from "vitest";
import { bytes, withNode } from "../support/test-node.js";

test.each([
  { count: 5_000, valueBytes: 1_000, keyBytes: 8 },
  { count: 16, valueBytes: 300_000, keyBytes: 8 },
  { count: 80, valueBytes: 1, keyBytes: 65_535 },
])("a client with gRPC's default limit reads 64 pages at once of %j", (sizes) =>
  withNode(
    async ({ kv, channel }) => {
      const { count, valueBytes, keyBytes } = sizes;
      const names = Array.from({ length: count }, (_, at) => String(at).padStart(keyBytes, "0"));
      const value = new Uint8Array(valueBytes);
      const operations = names.map((name) => ({
        operation: { $case: "put" as const, value: { key: bytes(name), value } },
      }));
      await kv.batch({ operations });
      const snapshots = createClient(SnapshotServiceDefinition, channel);
      const request = { ...(await snapshots.openSnapshot({})), pages: 64 };

      for (const reverse of [false, true]) {
        const first = await snapshots.scanSnapshot({ ...request, reverse });
        const rest = await snapshots.scanSnapshot({ ...request, reverse, cursor: first.cursor });
        const found = [...first.entries, ...rest.entries].map(({ key }) =>
          String(Buffer.from(key)),
        );
        expect(found.join() === (reverse ? names.toReversed() : names).join()).toBe(true);
        expect(rest.cursor).toHaveLength(0);
      }
      const { results } = await snapshots.readSnapshot({ ...request, keys: names.map(bytes) });
      expect(results.length).toBeGreaterThan(count / 2);
    },
    { shards: 1, maxBatchBytes: "8MiB", maxMemory: "1GiB" },
  ),
);

/** A shard whose store and log an earlier release has written can be split. */
import { TitanClient } from "@titan/client";
import { waitUntil } from "@titan/testkit";
import { expect, test } from "vitest";
import { partsOf } from "../../src/wiring/running-node.js";
import { withNodes } from "../cluster/support/nodes.js";
import { unpackRelease } from "../support/released-data.js";
import { RELEASES } from "./recording.mjs";

const LONG_TIMEOUT_MS = 120_000;
const CASES = RELEASES.map(
  (release, at) => ({ ...release, index: at % 2 === 0 ? "memory" : "disk" }) as const,
);

test.each(CASES)(
  "the data of release $version survives a split with a $index index",
  ({ commit: release, index }) =>
    withNodes(async (nodes) => {
      await unpackRelease(release, "killed", nodes.dataDir("n1"));
      const node = await nodes.start({ nodeId: "n1", index });
      const client = new TitanClient({ endpoints: [node.address], timeoutMs: LONG_TIMEOUT_MS });
      const { map, meta, replicas } = partsOf(node).cluster;
      const all = async () => {
        const found = [];
        for await (const { key, value, revision } of client.entries())
          found.push([key, value, revision]);
        return found;
      };
      const before = await all();
      expect(before.length).toBeGreaterThan(300);
      const count = map.current.shards.length;
      const begin = () =>
        meta.change({ type: "begin-split", shard: 0 }, { timeoutMs: LONG_TIMEOUT_MS });
      await waitUntil(() => begin().catch(() => undefined), {
        what: "the split to begin",
        timeoutMs: LONG_TIMEOUT_MS,
      });
      await waitUntil(() => replicas.replica(count), {
        what: "the child",
        timeoutMs: LONG_TIMEOUT_MS,
      });
      expect(await all()).toEqual(before);
      expect(replicas.replica(count)?.status().keys).toBeGreaterThan(0);
      await client.close();
      await node.close();
    }),
  4 * LONG_TIMEOUT_MS,
);

/** A cluster that has resumed from a memory image keeps its terms, and never took the last cut. */
import { TitanClient } from "@titan/client";
import { createChannel } from "nice-grpc";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";
import { rawClient } from "../access/raw-client.js";

test("a backup position that a shard never recorded is reported as diverged, and not as current", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 1, waitTimeoutMs: 120_000 });
  await using client = new TitanClient({ endpoints: [cluster.endpoint("n1")], timeoutMs: 60_000 });
  const channel = createChannel(cluster.endpoint("n1"), undefined, { "grpc.enable_http_proxy": 0 });
  onTestFinished(() => channel.close());
  const raw = rawClient(channel);
  await client.put("before", "1");
  const { snapshotId, revisions, epoch } = await raw.takeCut({});
  const taken = revisions[0]?.revision ?? 0;
  const { era } = await raw.listChanges({ snapshotId, position: { after: taken } });
  const lost = taken + 2;

  const cut = await raw.takeCut({ revisions: [{ shard: 0, revision: lost }], unlessEpoch: epoch });
  expect(cut.snapshotId.length).toBeGreaterThan(0);

  while ((await client.put("after", "1")).revision <= lost);
  const later = await raw.takeCut({});
  const hasDiverged = async (after: number) =>
    (await raw.listChanges({ snapshotId: later.snapshotId, era, position: { after } })).diverged;
  expect([await hasDiverged(taken), await hasDiverged(lost)]).toEqual([false, true]);
});

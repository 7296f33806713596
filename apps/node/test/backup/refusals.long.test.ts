/** Requests that a node could only answer wrongly. */
import { BackupServiceDefinition } from "@titan/proto";
import { createChannel, createClient } from "nice-grpc";
import { expect, onTestFinished, test, vi } from "vitest";
import { TestCluster } from "../../src/testing/test-cluster.js";

vi.setConfig({ testTimeout: 120_000 });

function serviceOf(cluster: TestCluster) {
  const channel = createChannel(cluster.endpoint("n1"));
  onTestFinished(() => channel.close());
  return createClient(BackupServiceDefinition, channel);
}

test("shards are pinned only for a client that notices splits, and never singly after a cut", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  const service = serviceOf(cluster);
  const request = { backupId: "0".repeat(32), shards: [{ shard: 0 }, { shard: 1 }] };
  for (const stale of [false, true]) {
    await expect(service.pinShards({ ...request, stale })).rejects.toThrow(
      /INVALID_ARGUMENT.*shard_count.*upgrade the client/,
    );
  }
  const { pins } = await service.pinShards({ ...request, allShards: true });
  expect(pins.map(({ cut }) => cut)).toEqual([expect.any(String), pins[0]!.cut]);
  await expect(service.pinShards({ ...request, shardCount: 2 })).rejects.toThrow(
    /FAILED_PRECONDITION.*start a new backup/,
  );
});

test("a restore's keys are refused without a step, which would let them overwrite a later restore", async () => {
  await using cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  const entries = [{ key: Buffer.from("k"), value: Buffer.from("v") }];
  await expect(serviceOf(cluster).restoreEntries({ keyspace: "default", entries })).rejects.toThrow(
    /INVALID_ARGUMENT.*upgrade the client/,
  );
  expect(await cluster.client().get("k")).toBeUndefined();
});

import type { GetStatusResponse, RestoreEntriesRequest } from "@titan/proto";
import { expect, test } from "vitest";
import type { ClusterCalls } from "./cluster-calls.js";
import { checkLimits } from "./restore-limits.js";
import { RestoreTarget } from "./restore-target.js";

const refusal = (text: string) => ({
  code: "BACKUP_MISMATCH",
  outcome: "not-applied",
  message: expect.stringContaining(text),
});

test("a node needs disk space for its share of what remains to be written", async () => {
  async function* batches(): AsyncGenerator<RestoreEntriesRequest> {
    const entry = { key: Buffer.alloc(1), value: Buffer.alloc(999), revision: 0, ttlMs: undefined };
    for (const keyspace of ["a", "b"]) yield { keyspace, entries: [entry] };
  }
  const shards = [1, 2].map((nodeNumber) => ({ replicas: [{ nodeNumber }] }));
  const check = (diskFreeBytes: number, mayExist = 0) => {
    const store = { diskFreeBytes, keyMemoryBytes: 0, maxKeyMemoryBytes: 1024 };
    const status = { nodeId: "n1", store, cluster: { nodeNumber: 1, shards } };
    return checkLimits(batches(), mayExist, {
      status: status as unknown as GetStatusResponse,
      quotas: [],
    });
  };
  await expect(check(999)).rejects.toMatchObject(
    refusal("node n1 needs at least 1000 bytes of disk space and has 999"),
  );
  await expect(check(1000)).resolves.toBeUndefined();
  await expect(check(500, 1)).resolves.toBeUndefined();
});

test("existing, restored and progress keyspaces count once towards the maximum", async () => {
  const range = (from: number, length: number) =>
    Array.from({ length }, (_, at) => ({ id: at, name: `k${from + at}`, defaultTtlMs: 0 }));
  const calls = {
    read: async () => ({ keyspaces: range(0, 1000) }),
    client: { view: () => ({ keys: () => [] }) },
  };
  const check = (restored: number) =>
    new RestoreTarget(calls as unknown as ClusterCalls, {
      backupId: "b",
      keyspaces: range(990, restored),
      prefix: Buffer.alloc(0),
      isWholeCluster: true,
      ttl: "deadline",
    }).check(false);
  await expect(check(33)).resolves.toBeUndefined();
  await expect(check(34)).rejects.toMatchObject(refusal("needs 1025 keyspaces"));
});

import { createHash } from "node:crypto";
import type { GetStatusResponse, RestoreEntriesRequest } from "@titan/proto";
import { expect, test } from "vitest";
import type { ClusterCalls } from "../model/cluster-calls.js";
import { awaitHints } from "../model/hints.js";
import { checkLimits } from "./restore-limits.js";
import { RestoreTarget } from "./restore-target.js";

const refusal = (text: string) => ({
  code: "BACKUP_MISMATCH",
  outcome: "not-applied",
  message: expect.stringContaining(text),
});

test("a restore checks that each node has disk space for its share of the remaining data", async () => {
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
  await expect(check(1031)).rejects.toMatchObject(
    refusal("node n1 needs at least 1032 bytes of disk space and has 1031"),
  );
  expect(await check(1032)).toEqual([expect.stringContaining("may need up to 2064 bytes")]);
  expect(await check(1032, 1)).toEqual([]);
});

test("a restore's disk space check accounts for compression, and can be turned off", async () => {
  const store = { diskFreeBytes: 5_000, keyMemoryBytes: 0, maxKeyMemoryBytes: 1024 };
  const cluster = { nodeNumber: 1, shards: [{ replicas: [{ nodeNumber: 1 }] }] };
  const status = { nodeId: "n1", store, cluster } as unknown as GetStatusResponse;
  const check = (value: Buffer, compresses: boolean, spaceCheck?: boolean) => {
    async function* batches(): AsyncGenerator<RestoreEntriesRequest> {
      yield {
        keyspace: "a",
        entries: [{ key: Buffer.of(1), value, revision: 0, ttlMs: undefined }],
      };
    }
    const nodes = [{ node: 1, status, minFreeBytes: 0, compresses }];
    return checkLimits(batches(), 0, { status, quotas: [], nodes, spaceCheck });
  };
  const text = Buffer.alloc(10_000, "text");
  const noise = createHash("shake256", { outputLength: 10_000 }).digest();
  const warning = [expect.stringContaining("may need up to")];
  await expect(check(text, false)).rejects.toMatchObject(refusal("--no-space-check"));
  await expect(check(noise, true)).rejects.toMatchObject(refusal("needs about 10033 bytes"));
  expect(await check(text, true)).toEqual(warning);
  expect(await check(noise, false, false)).toEqual(warning);
});

test("a restore checks the limits of every node, and names a node that did not answer", async () => {
  async function* batches(): AsyncGenerator<RestoreEntriesRequest> {
    const entry = { key: Buffer.alloc(1), value: Buffer.alloc(99), revision: 0, ttlMs: undefined };
    yield { keyspace: "a", entries: [entry] };
  }
  const numbers = [1, 2, 3];
  const cluster = {
    nodeNumber: 1,
    nodes: numbers.map((number) => ({ node: { number, nodeId: `n${number}` } })),
    shards: [{ replicas: numbers.map((nodeNumber) => ({ nodeNumber })) }],
  };
  const capacity = (node: number, valueBytes: number, minFreeBytes: number) => {
    const store = { diskFreeBytes: 1000, keyMemoryBytes: 0, maxKeyMemoryBytes: 1024 };
    const status = { nodeId: `n${node}`, store, limits: { valueBytes }, cluster };
    return { node, minFreeBytes, status: status as unknown as GetStatusResponse };
  };
  const first = capacity(1, 99, 0);
  const check = (second: typeof first) =>
    checkLimits(batches(), 0, { status: first.status, quotas: [], nodes: [first, second] });
  await expect(check(capacity(2, 98, 0))).rejects.toMatchObject(refusal("value-bytes from 98"));
  await expect(check(capacity(2, 99, 900))).rejects.toMatchObject(
    refusal("n2 needs at least 132 bytes of disk space and has 100 above --min-free-bytes"),
  );
  expect(await check(capacity(2, 99, 0))).toEqual([expect.stringMatching(/not be checked: n3$/)]);
});

test("a restore counts existing and restored keyspaces once toward the keyspace limit", async () => {
  const range = (from: number, length: number) =>
    Array.from({ length }, (_, at) => ({ id: at, name: `k${from + at}`, defaultTtlMs: 0 }));
  const calls = {
    read: async () => ({ keyspaces: range(0, 1000) }),
    connection: { keys: () => [] },
  };
  const check = (restored: number) =>
    new RestoreTarget(calls as unknown as ClusterCalls, {
      backupId: "b",
      keyspaces: range(990, restored),
      prefix: Buffer.alloc(0),
      isWholeCluster: true,
      ttl: "deadline",
    }).check(false);
  await expect(check(34)).resolves.toBeUndefined();
  await expect(check(35)).rejects.toMatchObject(refusal("needs 1025 keyspaces"));
});

test.each([
  [(round: number) => [round % 2, (round + 1) % 2], true],
  [() => [0, 1], false],
])(
  "a backup waits until each node has once reported no pending hinted writes (%#)",
  async (hintsAt, expected) => {
    let round = 0;
    const nodeOf = (hints: number, at: number) => ({
      node: { nodeId: `n${at}` },
      reachable: true,
      quorum: { hints },
    });
    const calls = {
      clock: {
        monotonicMs: () => 250 * round,
        schedule(_delayMs: number, callback: () => void) {
          round += 1;
          callback();
        },
      },
      read: async () => ({ cluster: { nodes: hintsAt(round).map(nodeOf) } }),
    };
    expect(await awaitHints(calls as unknown as ClusterCalls)).toBe(expected);
  },
);

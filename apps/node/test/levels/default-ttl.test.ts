/** A put that skips the default TTL, in a cluster that may have nodes which ignore that. */
import { CommitRequest } from "@titan/proto";
import { expect, test } from "vitest";
import { toWriteId } from "../../src/calls/rpc/kv-codec.js";
import { LINEARIZABLE } from "../../src/routing/replication.js";
import { FakeCluster } from "../support/fake-cluster.js";

const key = Buffer.from("k");
const limits = { timeoutMs: 5_000 };

async function putAt(featureLevel: number) {
  const cluster = new FakeCluster({ shards: 1, defaultTtlMs: 500 });
  cluster.map = { ...cluster.map, featureLevel };
  const router = cluster.router(1);
  const keyspace = router.keyspace("short");
  const put = { type: "put", key, value: key, ttlMs: 0, skipDefaultTtl: true } as const;
  await router.batch([put], false, { keyspace, writeId: undefined, limits });
  return (await router.get(keyspace, key, LINEARIZABLE, limits)).entry;
}

test("it is refused below level 12", async () => {
  await expect(putAt(11)).rejects.toMatchObject({
    code: "CLUSTER_STATE",
    outcome: "not-applied",
    metadata: { default_ttl_ms: "500" },
  });
  expect(await putAt(12)).toMatchObject({ expiresAtMs: undefined });
});

test("its retry is recognized by a node that ignores the field", () => {
  const [flagged, plain] = [true, undefined].map((skipDefaultTtl) => {
    const value = { key, skipDefaultTtl };
    const request = CommitRequest.fromPartial({
      operations: [{ operation: { $case: "put", value } }, { putKeepingTtl: value }],
      writeId: { sessionId: key, sequence: 1 },
    });
    return toWriteId("commit", request, "default");
  });
  expect(flagged).toEqual(plain);
});

/** A put that skips the default TTL. */
import { CommitRequest } from "@titan/proto";
import { expect, test } from "vitest";
import { toWriteId } from "../../src/calls/rpc/kv-codec.js";
import { LINEARIZABLE } from "../../src/routing/replication.js";
import { FakeCluster } from "../support/fake-cluster.js";

const key = Buffer.from("k");
const limits = { timeoutMs: 5_000 };

test("it never expires", async () => {
  const cluster = new FakeCluster({ shards: 1, defaultTtlMs: 500 });
  const router = cluster.router(1);
  const keyspace = router.keyspace("short");
  const put = { type: "put", key, value: key, ttlMs: 0, skipDefaultTtl: true } as const;
  await router.batch([put], false, { keyspace, writeId: undefined, limits });
  const { entry } = await router.get(keyspace, key, LINEARIZABLE, limits);
  expect(entry).toMatchObject({ expiresAtMs: undefined });
});

test("the request hash that a session stores leaves the field out", () => {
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

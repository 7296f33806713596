import type { HostStatus } from "@titan/raft";
import { expect, test } from "vitest";
import { KvError, type KvErrorCode } from "../../model/kv/kv-error.js";
import type { OpenShardReplica } from "../../shard/running-replica.js";
import { encodeReport, reportSchema, troublesOf } from "./node-report.js";

test("the trouble of a replica has its kind, its shard and its reason", () => {
  const damaged = (shard: number, code: KvErrorCode) =>
    ({ shard, damage: new KvError({ code, message: "why" }) }) as OpenShardReplica;
  const replicas = {
    replicas: () => [damaged(0, "CORRUPT"), damaged(1, "STORE_FAILED")],
    unopened: () => new Map([[2, new Error("EIO")]]),
  };
  expect(troublesOf(undefined, replicas, { isFull: true })).toMatchObject([
    { kind: "full-key-memory" },
    { kind: "damaged-replica", shard: 0, reason: "why" },
    { kind: "stopped-replica", shard: 1, reason: "why" },
    { kind: "unopened-replica", shard: 2, reason: "EIO" },
  ]);
});

test("a report keeps a trouble of an unknown kind", () => {
  const meaning = "shard 0 is of a later kind";
  const troubles = [{ kind: "later", shard: 0, meaning }];
  const base = {
    version: "",
    wallMs: 0,
    featureLevel: 12,
    epoch: 0,
    hasAskerLeft: false,
    balancer: "",
  };
  const lists = { divergent: [], fullKeyspaces: [], shards: [], typedTroubles: [] };
  const empty = reportSchema.parse({ ...base, ...lists });
  const sent = JSON.parse(Buffer.from(encodeReport({ ...empty, troubles })).toString());
  expect(sent.typedTroubles).toEqual(troubles);
  expect(reportSchema.parse(sent).troubles).toEqual(troubles);
});

test("a node that cannot write reports a slow disk only if its log is slow", () => {
  const replicas = { replicas: () => [], unopened: () => new Map() };
  const unfit = { isFit: false } as HostStatus;
  const kinds = (blockedMs: number, isLogSlow: boolean) =>
    troublesOf(unfit, replicas, { isFull: false }, false, { blockedMs, isLogSlow }).map(
      ({ kind }) => kind,
    );
  expect(kinds(5_000, false)).toEqual(["cannot-write"]);
  expect(kinds(5_000, true)).toEqual(["cannot-write", "slow-disk"]);
  expect(kinds(0, true)).toEqual(["slow-disk"]);
});

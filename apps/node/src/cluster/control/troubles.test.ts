import type { HostStatus } from "@titan/raft";
import { expect, test } from "vitest";
import type { OpenShardReplica } from "../../shard/running-replica.js";
import { troublesOf } from "./node-report.js";

test("a replica's problem messages begin with its shard, so that titan doctor recognizes them", () => {
  const replicas = {
    replicas: () => [{ shard: 1, damage: new Error("a bad checksum") } as OpenShardReplica],
    unopened: () => new Map([[2, new Error("EIO")]]),
  };
  const troubles = troublesOf(undefined, replicas, { isFull: true });
  expect(troubles.map((one) => /^shard (\d+) /.exec(one)?.[1])).toEqual([undefined, "1", "2"]);
});

test("a node that cannot write reports a slow disk only if its log is slow", () => {
  const replicas = { replicas: () => [], unopened: () => new Map() };
  const unfit = { isFit: false } as HostStatus;
  const beginnings = (blockedMs: number, isLogSlow: boolean) =>
    troublesOf(unfit, replicas, { isFull: false }, false, { blockedMs, isLogSlow }).map(
      (trouble) => trouble.split(",")[0],
    );
  expect(beginnings(5_000, false)).toEqual(["it cannot write"]);
  expect(beginnings(5_000, true)).toEqual(["it cannot write", "its disk is slow"]);
  expect(beginnings(0, true)).toEqual(["its disk is slow"]);
});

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

import { ManualClock } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { KvError } from "../../model/kv/kv-error.js";
import type { WorkerDeps } from "../control/worker-deps.js";
import { ReplicaRepairer } from "./replica-repairer.js";

test("a leader that has lost its state keeps offering leadership to each other replica", async () => {
  const asked: number[] = [];
  const replica = {
    shard: 0,
    isLeader: true,
    hasState: false,
    damage: new KvError({ code: "CORRUPT", message: "its disk has lost something" }),
    group: { transferLeadership: (node: number) => void asked.push(node) },
  };
  const clock = new ManualClock();
  const repair = new ReplicaRepairer({
    self: 1,
    map: { current: { shards: [{ replicas: [1, 2, 3] }] } },
    replicas: { replicas: () => [replica] },
    calls: { call: () => Promise.reject(new Error("nobody answers")) },
    logger: { error: () => undefined },
    clock,
  } as unknown as WorkerDeps);
  repair.start();
  for (let look = 0; look < 200; look += 1) clock.advance(1_000);
  repair.stop();
  expect(asked.slice(0, 4)).toEqual([2, 3, 2, 3]);
  expect(asked).toHaveLength(200);
});

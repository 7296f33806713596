import { ManualClock } from "@titan/bitcask/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { SplitProgress } from "../../src/cluster/balancer/split-progress.js";
import type { WorkerDeps } from "../../src/cluster/control/worker-deps.js";
import { SplitDriver } from "../../src/cluster/split/split-driver.js";
import { KvError } from "../../src/model/kv/kv-error.js";
import type { MapCommand } from "../../src/model/map/map-command.js";
import type { RequestScope } from "../../src/model/request-scope.js";
import { sleep } from "../../src/model/waiting.js";
import { decodeCommand, encodeResult } from "../../src/shard/commands/command-codec.js";
import { wrongShard } from "../../src/shard/replica-errors.js";
import type { Seal } from "../../src/shard/state/layout-record.js";
import { SplittingCluster } from "../balancer/support/splitting-cluster.js";
import { FakeCluster } from "../support/fake-cluster.js";
import { ShardWorld } from "../support/shard-world.js";

interface Durations {
  readonly drainMs?: number;
  readonly ownCloneMs?: number;
  readonly peerCloneMs?: number;
}

/** Begins a split again whenever it is cancelled. @returns the reasons of the cancellations */
async function cancellations({ drainMs = 0, ownCloneMs = 0, peerCloneMs = 0 }: Durations) {
  const clock = new ManualClock();
  const cluster = new SplittingCluster(3, 1);
  const reasons: (string | undefined)[] = [];
  const layout: { seal?: Seal | undefined } = {};
  const since = { gate: 0, seal: 0 };
  const leftMs = (step: keyof typeof since, ms: number) => since[step] + ms - clock.monotonicMs();
  const cloned = (ms: number) => sleep(clock, Math.max(0, leftMs("seal", ms)));
  const propose = async (command: Uint8Array): Promise<Uint8Array> => {
    const { body } = decodeCommand(command);
    if (body.type === "seal") {
      since.seal = clock.monotonicMs();
      layout.seal = { ...body, index: body.epoch, revision: body.epoch, nowMs: 0 };
      return encodeResult({ type: "seal", isSealed: true });
    }
    if (body.type === "gate") since.gate = clock.monotonicMs();
    else await cloned(ownCloneMs);
    layout.seal = undefined;
    return encodeResult({ type: "unseal" });
  };
  const replica = {
    shard: 0,
    isLeader: true,
    hasState: true,
    layout,
    propose,
    lockStats: () => ({ prepared: Number(leftMs("gate", drainMs) > 0) }),
    get isSealed() {
      return layout.seal !== undefined;
    },
    split: {
      cloned: () => cloned(ownCloneMs),
      get isCloning() {
        return leftMs("seal", ownCloneMs) > 0;
      },
    },
  };
  const change = async (command: MapCommand): Promise<void> => {
    if (command.type === "cancel-split") reasons.push(command.failure);
    cluster.apply(command);
    if (command.type === "cancel-split") cluster.apply({ type: "begin-split", shard: 0 });
  };
  const call = async (to: number, _call: unknown, _request: unknown, scope: RequestScope) => {
    if (to === 1) return replica.split.cloned();
    await Promise.race([cloned(peerCloneMs), sleep(clock, scope.timeoutMs)]);
    if (leftMs("seal", peerCloneMs) > 0) throw new KvError({ code: "TIMED_OUT", message: "slow" });
  };
  const map = {
    onChange: () => () => undefined,
    get current() {
      return cluster.map;
    },
  };
  const driver = new SplitDriver({
    self: 1,
    clock,
    map,
    meta: { isLeader: true, change },
    replicas: { replicas: () => [replica] },
    calls: { call },
    logger: { info: () => undefined, warn: () => undefined },
  } as unknown as WorkerDeps);
  cluster.apply({ type: "begin-split", shard: 0 });
  driver.start();
  await clock.advanceAsync(600_000);
  expect(cluster.map.shards).toHaveLength(2);
  expect(replica.isSealed).toBe(false);
  await driver.stop();
  return reasons;
}

test("a split is not cancelled while the leader's own clone would prolong the pause", async () => {
  expect(await cancellations({ ownCloneMs: 40_000, peerCloneMs: 45_000 })).toEqual([]);
});

test("a split whose followers clone slowly gets more time at each attempt", async () => {
  const tooSlow = expect.stringMatching(/no majority could clone/);
  expect(await cancellations({ peerCloneMs: 40_000 })).toEqual([tooSlow, tooSlow]);
});

test("a split whose transactions finish slowly gets more time at the next attempt", async () => {
  expect(await cancellations({ drainMs: 3_000 })).toEqual(["prepared transactions did not finish"]);
});

test("the delay after a cancelled split begins when the shard resumes", () => {
  const cluster = new SplittingCluster(3, 1);
  const progress = new SplitProgress();
  const backoffAt = (nowMs: number) => progress.assess(cluster.facts(), nowMs).splitBackoff;
  cluster.grow(2);
  cluster.apply({ type: "begin-split", shard: 0 });
  progress.begun(0, 1);
  cluster.apply({ type: "cancel-split", shard: 0, epoch: cluster.map.epoch });
  cluster.statusOf = () => ({ isSealed: true });
  for (const nowMs of [0, 10_000]) expect(backoffAt(nowMs)).toMatch(/cancelled/);
  cluster.statusOf = () => ({});
  expect(backoffAt(11_999)).toMatch(/cancelled/);
  expect(backoffAt(12_000)).toBeUndefined();
});

test("a shard that is sealed for a split refuses a write long before the write's deadline", async () => {
  const world = new ShardWorld();
  onTestFinished(() => world.close());
  await world.found(1);
  await world.run1({ type: "seal", child: 1, epoch: 7, start: 0n, middle: 1n, end: 2n });
  const startMs = world.clock.monotonicMs();
  const refusal = { code: "WRONG_SHARD", outcome: "not-applied" };
  await expect(world.put("key", "value")).rejects.toMatchObject(refusal);
  expect(world.clock.monotonicMs() - startMs).toBeLessThan(1_100);
});

test("a write without an ID that times out while a split pauses the shard fails as not applied", async () => {
  const cluster = new FakeCluster({ shards: 1 });
  const answerMs = 150;
  vi.spyOn(cluster.replica(0, 1), "propose").mockImplementation(async (_command, { timeoutMs }) => {
    await sleep(cluster.clock, Math.min(answerMs, timeoutMs));
    if (timeoutMs > answerMs) throw wrongShard(0);
    throw new KvError({ code: "TIMED_OUT", message: "no answer", outcome: "unknown" });
  });
  const router = cluster.router(2);
  const call = { keyspace: router.keyspace(""), writeId: undefined, limits: { timeoutMs: 1_000 } };
  const put = router.put({ key: Buffer.from("a"), value: Buffer.from("b"), ttlMs: 0 }, call);
  await expect(cluster.settled(put)).rejects.toMatchObject({
    code: "TIMED_OUT",
    outcome: "not-applied",
  });
});

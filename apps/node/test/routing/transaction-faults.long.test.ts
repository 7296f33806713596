import { expect, onTestFinished, test } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import { LINEARIZABLE } from "../../src/routing/replication.js";
import { TestCluster, type TestClusterOptions } from "../../src/testing/index.js";
import { keyOn, preparePuts } from "../support/half-done.js";
import { useSteadyTime } from "../support/steady-time.js";
import { put, TransactionRig } from "../support/transaction-rig.js";

async function start(options: TestClusterOptions): Promise<TransactionRig> {
  const rig = new TransactionRig(await TestCluster.start(options));
  onTestFinished(() => rig.cluster.shutdown());
  await rig.cluster.settled();
  await rig.write(rig.keys(), "");
  return rig;
}

test.each(["the leader", "every node"])(
  "a transaction stays atomic when its coordinator crashes at any stage, together with %s",
  async (victim) => {
    const rig = await start({});
    const { cluster } = rig;
    rig.setRecovery(false);
    // Three prepares, the decision and three finishes.
    const cases = [1, 2, 3, 4, 5, 6].map((steps) => ({ steps, keys: rig.keys() }));
    await Promise.all(
      cases.map(({ steps, keys }) => rig.dieAfter(steps, (router) => rig.write(keys, "1", router))),
    );
    expect(rig.replicas.flatMap((replica) => replica.preparedParts())).not.toEqual([]);
    if (victim === "the leader") await cluster.crash(await cluster.leaderOf(3));
    if (victim === "every node") {
      await Promise.all(cluster.nodes.map((id) => cluster.crash(id)));
      await Promise.all(cluster.nodes.map((id) => cluster.start(id)));
    }
    rig.setRecovery(true);
    for (const { steps, keys } of cases) {
      expect(await rig.values(keys)).toEqual(keys.map(() => (steps >= 4 ? "1" : undefined)));
    }
    await rig.unlocked();
  },
);

test("a coordinator retries a transaction that recovery aborted, and a late prepare is discarded", async () => {
  const rig = await start({ nodes: 1 });
  const [a, b] = rig.keys();
  const prepares: (() => Promise<unknown>)[] = [];
  const router = rig.coordinator(async (step, send) => {
    if (step === "prepare 0") prepares.push(send);
    else if (prepares.length === 1) await rig.unlocked();
    return send();
  });
  await rig.write([a, b], "1", router);
  expect([prepares.length, await rig.values([a, b])]).toEqual([2, ["1", "1"]]);
  await rig.write([a, b], "2");
  await prepares[1]!();
  expect(await rig.values([a, b])).toEqual(["2", "2"]);
  expect(rig.router.transactionStats.recoveredAborts).toBe(2);
});

test("a committed transaction whose final phase keeps failing is not acknowledged, and recovery applies it", async () => {
  const rig = await start({ nodes: 1 });
  const [a, b] = rig.keys();
  const refusal = new KvError({ code: "OVERLOADED", message: "refused" });
  const router = rig.coordinator((step, send) =>
    step === "finish 0" ? Promise.reject(refusal) : send(),
  );
  const operations = [put(a, "1"), put(b, "1")];
  const committing = router.commit({ reads: [], ranges: [], operations }, rig.call(1_500));
  await expect(committing).rejects.toMatchObject({
    outcome: "unknown",
    message: expect.stringContaining("has committed, but shard 0"),
  });
  expect(await rig.values([a, b])).toEqual(["1", "1"]);
});

test.each(["recovery", "a finish whose response is lost", "a retry after a crash"])(
  "a batch reports the stored revision when it is applied by %s",
  async (cause) => {
    const rig = await start({ nodes: 1 });
    const [a, b] = rig.keys();
    const call = cause === "a retry after a crash" ? await rig.callWithId() : rig.call();
    if (call.writeId) await rig.dieAfter(2, (dying) => rig.write([a, b], "1", dying, call));
    let isDue = call.writeId === undefined;
    const router = rig.coordinator(async (step, send) => {
      if (step !== "finish 0" || !isDue) return send();
      isDue = false;
      await (cause === "recovery" ? rig.unlocked() : send());
      throw new KvError({ code: "PEER_UNREACHABLE", message: "lost", outcome: "unknown" });
    });
    const [position] = await rig.write([a, b], "1", router, call);
    expect(position).toEqual({ shard: 0, revision: (await rig.read(a)).revision });
  },
);

test("when a transaction's deciding shard loses its majority, only that transaction's keys are blocked", async () => {
  useSteadyTime();
  const rig = await start({ replicationFactor: 1 });
  const { cluster } = rig;
  const leaders = await Promise.all([0, 1, 2, 3].map((shard) => cluster.leaderOf(shard)));
  const home = leaders[3]!;
  const shard = leaders.findIndex((id) => id !== home);
  const [stuck, free] = [rig.keys(), rig.keys()].map((keys) => [keys[shard]!, keys[3]]) as [
    Uint8Array[],
    Uint8Array[],
  ];
  rig.setRecovery(false);
  await rig.dieAfter(2, (router) => rig.write(stuck, "1", router));
  await cluster.stop(home);
  rig.setRecovery(true);
  // One of these nodes has the shard, and the other forwards.
  const checks = cluster.running.map(async (id) => {
    const { router } = cluster.node(id);
    const call = rig.call(1_500);
    const get = (key: Uint8Array) => router.get(call.keyspace, key, LINEARIZABLE, call.limits);
    const locked = {
      reason: {
        code: "TIMED_OUT",
        outcome: "not-applied",
        message: expect.stringContaining("shard 3, which decides it"),
        metadata: { locked: "true" },
      },
    };
    const calls = [get(stuck[0]!), get(free[0]!), router.put(put(stuck[0]!, "2"), call)];
    expect(await Promise.allSettled(calls)).toMatchObject([
      locked,
      { status: "fulfilled" },
      locked,
    ]);
  });
  await Promise.all(checks);
  const applied = () => rig.replicas.find((replica) => replica.shard === shard)?.appliedIndex;
  const before = applied();
  await expect(rig.write(free, "1", rig.router, rig.call(300))).rejects.toMatchObject({
    outcome: "not-applied",
  });
  expect(applied(), "nothing was prepared").toBe(before);
  await cluster.start(home);
  for (const id of cluster.nodes)
    expect(await rig.values(stuck, cluster.node(id).router)).toEqual(["1", "1"]);
  await rig.unlocked();
});

test("100 callers on the same keys all succeed, and readers see whole transactions", async () => {
  const rig = await start({ leaderPlacement: "even" });
  const keys = rig.keys();
  const [counter] = rig.keys();
  const routers = rig.cluster.nodes.map((id) => rig.cluster.node(id).router);
  const callers = Array.from({ length: 100 }, async (_, at) => {
    const router = routers[at % routers.length]!;
    const then = (at % 2 ? keys : keys.toReversed()).map((key) => put(key, String(at)));
    await router.txn(
      { compares: [], then: [...then, { type: "get", key: counter }], otherwise: [] },
      rig.call(),
    );
    await router.increment({ key: counter, delta: 1, ttlMs: 0 }, rig.call());
    expect(new Set(await rig.values(keys, router)).size).toBe(1);
  });
  await Promise.all(callers);
  expect(await rig.values([counter])).toEqual(["100"]);
  await rig.unlocked();
});

test("the queued prepares of a dead coordinator take no locks", async () => {
  const rig = await start({});
  const { cluster } = rig;
  const [a, b] = rig.keys();
  const leader = await cluster.leaderOf(0);
  const victim = cluster.nodes.find((id) => id !== leader)!;
  rig.setRecovery(false);
  await rig.dieAfter(1, (dying) => rig.write([a, b], "1", dying));
  const replica = rig.replicas.find((one) => one.shard === 0 && one.isLeader)!;
  void rig.write([a, b], "2", cluster.node(victim).router).catch(() => undefined);
  await cluster.until("a prepare waits", () => replica.lockStats().waiting === 1);
  const { waitTimeouts } = replica.lockStats();
  await cluster.crash(victim);
  await cluster.until("it is cancelled", () => replica.lockStats().waiting === 0);
  expect(replica.lockStats().waitTimeouts).toBe(waitTimeouts);
});

test("a node that stops right after a commit leaves nothing to recover", async () => {
  const rig = await start({ nodes: 1 });
  const keys = rig.keys();
  await rig.router.commit(
    { reads: [], ranges: [], operations: keys.map((key) => put(key, "1")) },
    rig.call(),
  );
  await rig.cluster.stop("n1");
  await rig.cluster.start("n1");
  expect(await rig.values(keys)).toEqual(["1", "1", "1", "1"]);
  expect(rig.router.transactionStats.recoveredCommits).toBe(0);
});

test("a watch can start while a transaction is blocked, and reports its writes once they are applied", async () => {
  const rig = await start({ replicationFactor: 1 });
  const [[locked], [, , , home]] = [rig.keys("locked"), rig.keys()];
  rig.setRecovery(false);
  await rig.dieAfter(2, (router) => rig.write([locked, home], "1", router));
  const stop = new AbortController();
  const keyspace = rig.call().keyspace.number;
  const begin = (prefix: string, { router }: Pick<typeof rig, "router"> = rig) => {
    const bounds = { prefix: Buffer.from(prefix), start: Buffer.of(), end: Buffer.of() };
    const request = { ...bounds, keyspace, from: new Map(), progressIntervalMs: 0 };
    return router.watch(request, stop.signal);
  };
  const watches = rig.cluster.running.map((id) => begin("locked", rig.cluster.node(id)));
  for (const watch of watches) expect((await watch.next()).value?.type).toBe("progress");
  rig.setRecovery(true);
  for (const watch of watches) {
    for await (const event of watch) {
      if (event.type !== "changes") continue;
      expect(event.changes.map(({ key }) => Buffer.from(key))).toEqual([Buffer.from(locked)]);
      break;
    }
  }
  stop.abort();
});

test("a txn whose condition is false counts as no conflict", async () => {
  const rig = await start({});
  const [key, other] = rig.keys();
  const compares = [{ type: "revision", operator: "equal", key, revision: 1 }] as const;
  const writes = [put(other, "1")];
  await rig.router.txn({ compares, then: writes, otherwise: [] }, rig.call());
  expect(rig.router.transactionStats.conflicts).toBe(0);
  const reads = [{ key, revision: 1 }];
  await rig.router.commit({ operations: writes, reads, ranges: [] }, rig.call());
  expect(rig.router.transactionStats.conflicts).toBe(1);
});

test.each([
  ["jobs/", false],
  ["jobs/", true],
  ["{jobs}/", false],
])(
  "take() of %s (reverse: %s) returns the keys that precede a locked key",
  async (prefix, reverse) => {
    const rig = await start({ nodes: 1 });
    const client = rig.cluster.client();
    const keys = Array.from({ length: 9 }, (_, at) => `${prefix}${reverse ? 9 - at : at}`);
    const locked = keys[4]!;
    for (const key of keys) if (key !== locked) await client.put(key, "job");
    rig.setRecovery(false);
    const shard = rig.cluster.shardOf(locked);
    await preparePuts(rig.cluster, [locked, keyOn(rig.cluster, (shard + 1) % 4)], {
      patienceMs: 1,
    });
    await rig.cluster.until("the part is overdue", () =>
      rig.replicas.some((replica) => replica.preparedParts().some(({ ageMs }) => ageMs > 1)),
    );
    const take = (timeoutMs: number) => client.take({ prefix, reverse, limit: 100, timeoutMs });
    expect((await take(20_000)).map(({ key }) => key)).toEqual(keys.slice(0, 4));
    await expect(take(300)).rejects.toMatchObject({ code: "CLIENT_TIMEOUT" });
    const waiting = take(20_000);
    rig.setRecovery(true);
    expect((await waiting).map(({ key }) => key)).toEqual(keys.slice(5));
  },
);

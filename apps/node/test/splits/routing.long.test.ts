/** Single operations across splits, through routers with old maps and with repeated write ids. */

import { describe, expect, it, vi } from "vitest";
import { KvError } from "../../src/model/kv/kv-error.js";
import { LINEARIZABLE, type ReadLevel, type WriteCall } from "../../src/routing/replication.js";
import type { Router } from "../../src/routing/router.js";
import { text } from "../support/routed-shard.js";
import { put } from "../support/transaction-rig.js";
import { RoutingRig } from "./routing-rig.js";

vi.setConfig({ testTimeout: 300_000 });

const NOTHING = new Uint8Array(0);
const ALL = { prefix: NOTHING, start: NOTHING, end: NOTHING };
const SCAN = {
  ...ALL,
  keyspace: 1,
  cursor: NOTHING,
  reverse: false,
  limit: 0,
  keysOnly: false,
  pageSize: 4,
};
const STALE: ReadLevel = { consistency: "stale", maxStalenessMs: 0, atLeast: new Map() };
const ADD = { delta: 1, ttlMs: 0 };

/** Keys in key order, whose tokens alternate between the halves and the quarters. */
async function fill(rig: RoutingRig, count: number): Promise<Uint8Array[]> {
  const keys = Array.from({ length: count }, (_, at) => rig.keyIn([7, 0, 4, 3, 5, 1][at % 6]!));
  await rig.write(keys, "old");
  return keys;
}

const namesOf = (entries: readonly { key: Uint8Array }[]) => entries.map(({ key }) => text(key));
const sequel = (call: WriteCall): WriteCall => ({
  ...call,
  writeId: { ...call.writeId!, sequence: call.writeId!.sequence + 1 },
});

describe("a router whose cluster map predates a split", () => {
  it("serves writes, and reads at every consistency level", async () => {
    const rig = await RoutingRig.start();
    const [key] = (await fill(rig, 1)) as [Uint8Array];
    const levels = [LINEARIZABLE, STALE, { ...STALE, maxStalenessMs: 60_000 }];
    const [writer, ...readers] = [0, 1, 2, 3].map(() => rig.remote());
    await rig.split(0, 1);
    expect(await writer!.put(put(key, "new"), rig.call())).toMatchObject({ shard: 2 });
    for (const [at, level] of levels.entries()) {
      const { keyspace, limits: scope } = rig.call();
      const { entry, shard } = await readers[at]!.get(keyspace, key, level, scope);
      expect([text(entry?.value), shard]).toEqual(["new", 2]);
    }
  });

  it("learns of a new shard that a client names, or refuses the call temporarily", async () => {
    const rig = await RoutingRig.start();
    const { limits: scope } = rig.call();
    const router = rig.remote();
    const cutOff = rig.remote(() =>
      Promise.reject(new KvError({ code: "NO_LEADER", message: "" })),
    );
    await rig.split(0);
    await router.awaitShards([{ shard: 1 }, { shard: 2 }], scope);
    expect(() => router.checkShards("field", [1])).not.toThrow();
    expect(() => router.checkShards("field", [2])).toThrow("there is no shard 2");
    const refusal = { code: "NOT_SERVING", outcome: "not-applied" };
    await expect(cutOff.awaitShards([{ shard: 1 }], scope)).rejects.toMatchObject(refusal);
  });

  it("divides a batch, and keeps an atomic one atomic", async () => {
    const rig = await RoutingRig.start({ shards: 2 });
    const keys = await fill(rig, 6);
    const steps: string[] = [];
    const [loose, atomic] = [0, 1].map(() =>
      rig.remote((step, send) => send().finally(() => steps.push(step))),
    );
    await rig.split(0);
    const positions = await loose!.batch(
      keys.map((key) => put(key, "a")),
      true,
      rig.call(),
    );
    expect(positions.map(({ shard }) => shard)).toEqual([0, 1, 2]);
    expect(steps.filter((step) => step === "batch 1")).toHaveLength(1);
    expect(await rig.values(keys)).toEqual(keys.map(() => "a"));

    const lower = [keys[1]!, keys[3]!];
    await rig.write(lower, "b", atomic);
    expect(steps).toEqual(expect.arrayContaining(["prepare 0", "decide 2"]));
    expect(await rig.values(lower)).toEqual(["b", "b"]);
  });

  it("deletes a range, closes a session and raises revisions on the new shards too", async () => {
    const rig = await RoutingRig.start();
    const keys = await fill(rig, 12);
    const call = await rig.callWithId();
    const [deleter, closer, raiser] = [rig.remote(), rig.remote(), rig.remote()];
    await rig.split(0, 0);
    const step = await deleter.deleteRange({ ...ALL, cursor: NOTHING }, rig.call());
    expect([step.deleted, step.cursor.length]).toEqual([12, 0]);
    await closer.closeSession(call.writeId!.sessionId, call.limits);
    await raiser.raiseRevisions(1e9, call.limits);
    for (const key of keys.slice(0, 4)) {
      const write = rig.router.put(put(key, "v"), call);
      await expect(write).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
      expect((await rig.router.put(put(key, "v"), rig.call())).revision).toBeGreaterThan(1e9);
    }
  });

  it("opens and extends sessions on the new shards too", async () => {
    const rig = await RoutingRig.start({ shards: 2 });
    const { limits: scope } = rig.call();
    const opener = rig.remote();
    const withoutOne = rig.remote((step, send) =>
      step === "open-session 1"
        ? Promise.reject(new KvError({ code: "OVERLOADED", message: "" }))
        : send(),
    );
    const { sessionId, partial } = await withoutOne.openPartialSession(600_000, scope);
    expect(partial?.shards[1]).toEqual({ start: "8000000000000000", open: false });
    await rig.split(0, 1);
    const extended = await rig.router.extendSession(sessionId, 1, 600_000, scope, 2);
    expect(extended.sessionId).toEqual(sessionId);
    for (const id of [sessionId, await opener.openSession(600_000, scope)]) {
      const call = { ...rig.call(), writeId: { sessionId: id, sequence: 1, acknowledgedBelow: 0 } };
      expect(await rig.router.put(put(rig.keyIn(4), "v"), call)).toMatchObject({ shard: 1 });
      expect(await rig.router.put(put(rig.keyIn(7), "v"), call)).toMatchObject({ shard: 3 });
    }
    for (const [position, count] of [
      [0, 1],
      [0, 5],
      [2, 2],
    ] as const) {
      const extension = rig.router.extendSession(sessionId, position, 600_000, scope, count);
      await expect(extension).rejects.toMatchObject({ code: "FIELD_INVALID" });
    }
  });
});

describe("a scan", () => {
  it.each([false, true])(
    "gives each key once while shards split (reverse: %s)",
    async (reverse) => {
      const rig = await RoutingRig.start();
      const keys = await fill(rig, 90);
      const expected = (reverse ? keys.toReversed() : keys).slice(0, 85).map(text);
      const { limits: scope } = rig.call();
      const scans = [rig.router, rig.remote()].map((router) =>
        router.scan({ ...SCAN, reverse, limit: 85 }, LINEARIZABLE, scope),
      );
      const firsts = await Promise.all(scans.map(async (scan) => (await scan.next()).value!));
      await rig.split(0, 1);
      const { cursor } = firsts[0]!;
      scans.push(rig.router.scan({ ...SCAN, reverse, limit: 81, cursor }, STALE, scope));
      for (const [at, scan] of scans.entries()) {
        const found = namesOf(firsts[at % 2]!.entries);
        for await (const { entries } of scan) {
          found.push(...namesOf(entries));
          if (at === 0 && found.length === 40) await rig.split(0);
        }
        expect(found).toEqual(expected);
      }
    },
  );
});

describe("a count", () => {
  it("includes each key once while shards split", async () => {
    const rig = await RoutingRig.start();
    await fill(rig, 90);
    const request = { ...SCAN, keysOnly: true, countOnly: true, pageSize: 1 };
    const counts = [rig.router, rig.remote()].map((router) =>
      router.scan(request, LINEARIZABLE, rig.call().limits),
    );
    const firsts = await Promise.all(counts.map(async (steps) => (await steps.next()).value!));
    await rig.split(0, 1);
    for (const [at, steps] of counts.entries()) {
      let total = firsts[at]!.count!;
      expect(total).toBeLessThan(90);
      for await (const { count } of steps) total += count!;
      expect(total).toBe(90);
    }
  });
});

describe("a write retried with the same write ID after a split", () => {
  it("gets its original result from the shard that the split created", async () => {
    const rig = await RoutingRig.start();
    const key = rig.keyIn(7);
    const call = await rig.callWithId();
    const router = rig.losing("increment", () => rig.split(0, 1));
    expect(await router.increment({ key, ...ADD }, call)).toMatchObject({ value: 1, shard: 2 });
    expect(await rig.router.increment({ key, ...ADD }, call)).toMatchObject({ value: 1 });
    expect(await rig.router.increment({ key, ...ADD }, sequel(call))).toMatchObject({ value: 2 });
  });

  it("still reports an unknown outcome if the key's new shard refuses the retry", async () => {
    const rig = await RoutingRig.start();
    const [key, other] = [rig.keyIn(7), rig.keyIn(0)];
    const writes = [
      (router: Router, call: WriteCall) => router.put(put(key, "v"), call),
      (router: Router, call: WriteCall) => router.batch([put(key, "v")], true, call),
      (router: Router, call: WriteCall) => rig.write([key, other], "v", router, call),
    ];
    for (const [at, write] of writes.entries()) {
      const call = await rig.callWithId();
      const closeAndSplit = async () => {
        await rig.router.closeSession(call.writeId!.sessionId, call.limits);
        await rig.split(at);
      };
      const router = rig.losing(["put", "batch", "decide"][at]!, closeAndSplit);
      const failure = { code: "SESSION_EXPIRED", outcome: "unknown" };
      await expect(write(router, call)).rejects.toMatchObject(failure);
    }
    expect(await rig.values([key, other])).toEqual(["v", "v"]);
  });

  it("is not applied again when its single-shard batch or transaction now spans two shards", async () => {
    const rig = await RoutingRig.start();
    const keys = await fill(rig, 4);
    const call = await rig.callWithId();
    const txn = {
      compares: [{ type: "value", operator: "equal", key: keys[1]!, value: Buffer.from("a") }],
      then: [{ type: "get", key: keys[0]! }, put(keys[1]!, "b"), { type: "get", key: keys[3]! }],
      otherwise: [],
    } as const;
    const positions = await rig.write(keys, "a", rig.router, call);
    const answer = await rig.router.txn(txn, sequel(call));
    await rig.split(0, 0, 1);
    await rig.write(keys, "later");
    expect(await rig.write(keys, "a", rig.router, call)).toEqual(positions);
    await rig.router.batch(
      keys.map((key) => put(key, "a")),
      true,
      call,
    );
    expect(structuredClone(await rig.router.txn(txn, sequel(call)))).toMatchObject(
      structuredClone(answer),
    );
    expect(await rig.values(keys)).toEqual(keys.map(() => "later"));
    await rig.unlocked();
  });

  it.each([[[0]], [[1]], [[1, 0, 2, 3]]])(
    "finds the decision of a transaction after splits of %j",
    async (shards) => {
      const rig = await RoutingRig.start({ shards: 2 });
      const keys = await fill(rig, 6);
      const then = keys.flatMap((key) => [{ type: "get", key } as const, put(key, "a")]);
      const txn = { compares: [], then, otherwise: [] };
      const first = await rig.callWithId();
      const calls = [first];
      const answers = [await rig.router.txn(txn, first)];
      for (const shard of shards) {
        await rig.split(shard);
        calls.push(sequel(calls.at(-1)!));
        answers.push(await rig.router.txn(txn, calls.at(-1)!));
      }
      await rig.write(keys, "later");
      for (const [at, call] of calls.entries())
        expect(structuredClone(await rig.router.txn(txn, call))).toEqual(
          structuredClone(answers[at]),
        );
      expect(await rig.values(keys)).toEqual(keys.map(() => "later"));
      await rig.unlocked();
    },
  );
});

describe("a transaction", () => {
  it.each(["prepare", "decide"])(
    "commits even if its deciding shard splits before the %s",
    async (step) => {
      const rig = await RoutingRig.start({ shards: 2 });
      const keys = await fill(rig, 6);
      const reads = await Promise.all(keys.map((key) => rig.read(key)));
      const router = rig.before(step, () => rig.split(1));
      const commit = {
        reads,
        ranges: [{ ...ALL, entries: reads }],
        operations: keys.map((key) => put(key, "a")),
      };
      expect(await router.commit(commit, rig.call())).toMatchObject({ committed: true });
      expect(await rig.values(keys)).toEqual(keys.map(() => "a"));
      expect(router.transactionStats).toMatchObject({ committed: 1, failed: 0 });
      await rig.unlocked();
    },
  );

  it("is completed if its deciding shard splits between a lost decision and the retry", async () => {
    const rig = await RoutingRig.start({ shards: 2 });
    const keys = await fill(rig, 6);
    rig.setRecovery(false);
    await rig.write(
      keys,
      "a",
      rig.losing("decide", () => rig.split(1)),
      await rig.callWithId(),
    );
    expect(await rig.values(keys)).toEqual(keys.map(() => "a"));
    await rig.unlocked();
  });

  it.each([1, 2])(
    "is recovered across splits when its coordinator dies after step %i",
    async (steps) => {
      const rig = await RoutingRig.start({ shards: 2 });
      const keys = await fill(rig, 6);
      rig.setRecovery(false);
      await rig.dieAfter(steps, (router) => rig.write(keys, "a", router));
      await rig.split(1);
      const participant = rig.split(0);
      rig.setRecovery(true);
      await participant;
      expect(await rig.values(keys)).toEqual(keys.map(() => (steps === 1 ? "old" : "a")));
    },
  );

  it("takes locks in token order, and reads a consistent state across a split", async () => {
    const rig = await RoutingRig.start();
    const keys = await fill(rig, 6);
    const reader = rig.before("validate", async () => {
      await rig.split(0, 0);
      await rig.write([keys[0]!], "new");
    });
    expect(await rig.values(keys, reader)).toEqual(["new", "old", "old", "old", "old", "old"]);
    const steps: string[] = [];
    await rig.write(
      keys,
      "a",
      rig.remote((step, send) => (steps.push(step), send())),
    );
    expect(steps.filter((step) => /prepare|decide/.test(step)).slice(0, 2)).toEqual([
      "prepare 0",
      "prepare 2",
    ]);
    expect(steps).toContain("decide 1");
  });
});

describe.each([0, 600_000])("a take() that reserves keys for %i ms", (holdMs) => {
  const take = async (router: Router, limit: number, call: WriteCall) =>
    namesOf(await router.take({ ...ALL, reverse: false, limit, holdMs }, call));

  it.each([1, 2])(
    "returns the same entries when retried after %i shards have split",
    async (shards) => {
      const rig = await RoutingRig.start({ shards });
      const names = (await fill(rig, 18)).map(text);
      const call = await rig.callWithId();
      expect(await take(rig.router, 6, call)).toEqual(names.slice(0, 6));
      await rig.split(0);
      expect(await take(rig.router, 6, sequel(call))).toEqual(names.slice(6, 12));
      await rig.split(1, 0);
      expect(await take(rig.router, 6, call)).toEqual(names.slice(0, 6));
      expect(await take(rig.router, 6, sequel(call))).toEqual(names.slice(6, 12));
      expect(await take(rig.router, 99, rig.call())).toEqual(names.slice(12));
    },
  );

  it("returns the entries from one half of a shard that has just split if the other half refuses", async () => {
    const rig = await RoutingRig.start({ shards: 2 });
    const keys = await fill(rig, 6);
    let split: Promise<void> | undefined;
    const router = rig.remote(async (step, send) => {
      if (step === "take:share 1") await (split ??= rig.split(1));
      if (step === "take:share 2") throw new KvError({ code: "OVERLOADED", message: "" });
      return send();
    });
    const isLeft = (key: Uint8Array) => rig.router.shardOf(key) === 2;
    const taken = await take(router, 6, rig.call());
    expect(taken).toEqual(keys.filter((key) => !isLeft(key)).map(text));
    expect(await take(rig.router, 6, rig.call())).toEqual(keys.filter(isLeft).map(text));
  });

  it.each([true, false])(
    "keeps entries in order if a shard splits during the call (write ID: %s)",
    async (hasId) => {
      const rig = await RoutingRig.start({ shards: 2 });
      const names = (await fill(rig, 18)).map(text);
      const call = hasId ? await rig.callWithId() : rig.call();
      const router = rig.before("take:share 1", () => rig.split(1));
      expect(await take(router, 7, call)).toEqual(names.slice(0, 7));
      await rig.split(1, 2);
      if (hasId) expect(await take(rig.router, 7, call)).toEqual(names.slice(0, 7));
      expect(await take(rig.router, 99, rig.call())).toEqual(names.slice(7));
    },
  );
});

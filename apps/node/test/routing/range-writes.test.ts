import { beforeEach, describe, expect, test } from "vitest";
import { LINEARIZABLE, type WriteCall } from "../../src/routing/replication.js";
import { openMachineRouter } from "../support/machine-router.js";
import { namedId } from "../support/named-id.js";

const NOTHING = new Uint8Array(0);
let rig: Awaited<ReturnType<typeof openMachineRouter>>;

beforeEach(async () => {
  rig = await openMachineRouter();
});

const under = (prefix: string) => ({ prefix: Buffer.from(prefix), start: NOTHING, end: NOTHING });
const shardOf = (key: string): number => rig.router.shardOf(Buffer.from(key));

async function fill(prefix: string, count: number, { bytes = 1, ttlMs = 0 } = {}) {
  const keys = Array.from({ length: count }, (_, at) => `${prefix}${10_000 + at}`);
  const value = Buffer.alloc(bytes);
  const puts = keys.map((key) => ({ type: "put" as const, key: Buffer.from(key), value, ttlMs }));
  while (puts.length > 0) await rig.router.batch(puts.splice(0, 1000), true, rig.call);
  rig.controls.asked = [];
  return keys;
}

async function take(prefix: string, limit: number, call = rig.call, holdMs = 0) {
  const request = { ...under(prefix), reverse: false, limit, holdMs };
  return (await rig.router.take(request, call)).map(({ key }) => String(Buffer.from(key)));
}

/** A write of a new session. Its plan is recorded by shard `sequence % 4`. */
async function withWriteId(sequence = 1): Promise<WriteCall> {
  const sessionId = await rig.router.openSession(60_000, rig.call.limits);
  return { ...rig.call, writeId: { sessionId, sequence, acknowledgedBelow: 0 } };
}

describe("within one hash tag", () => {
  test("a scan, a transaction, a take and a range deletion each ask one shard once", async () => {
    const { router, call, controls } = rig;
    await fill("{q}", 5);
    const paging = { reverse: false, limit: 0, keysOnly: false, cursor: NOTHING, pageSize: 0 };
    const pages = router.scan(
      { ...under("{q}"), ...paging, keyspace: 1 },
      LINEARIZABLE,
      call.limits,
    );
    for await (const page of pages) expect(page.entries).toHaveLength(5);
    const then = ["{q}a", "{q}b"].map((key) => ({ type: "get" as const, key: Buffer.from(key) }));
    await router.txn({ compares: [], then, otherwise: [] }, call);
    await take("{q}", 2);
    const step = await router.deleteRange({ ...under("{q}"), cursor: NOTHING }, call);
    expect(step).toEqual({ deleted: 3, cursor: NOTHING });
    const asked = ["scan", "propose", "propose", "propose"];
    expect(controls.asked).toEqual(asked.map((what) => `${what} ${shardOf("{q}")}`));
  });

  test("concurrent take calls need only one shard command each", async () => {
    const keys = await fill("{q}", 20);
    expect((await Promise.all(keys.map(() => take("{q}", 1)))).flat()).toEqual(keys);
    expect(rig.controls.asked).toHaveLength(20);
  });

  test("a live key is found even behind more expired keys than one command can remove", async () => {
    const call = await withWriteId();
    await fill("{q}a", 1001, { ttlMs: 10 });
    const live = await fill("{q}b", 1);
    rig.controls.nowMs = 10;
    expect(await take("{q}", 1, call)).toEqual(live);
    expect(rig.controls.asked).toHaveLength(2);
  });
});

describe("take() across several shards", () => {
  test("gives the first free keys in order, however unevenly they are spread", async () => {
    const keys = [...(await fill("qa{tag}", 60)), ...(await fill("qb", 40))];
    expect(await take("q", 70, rig.call, 100)).toEqual(keys.slice(0, 70));
    expect(await take("q", 10)).toEqual(keys.slice(70, 80));
    rig.controls.nowMs = 100;
    expect(await take("q", 1000)).toEqual(keys.toSpliced(70, 10));
  });

  test("writes nothing when there is nothing to take", async () => {
    expect(await take("q", 1)).toEqual([]);
    expect(rig.controls.asked).toEqual(["scan 0", "scan 1", "scan 2", "scan 3"]);
  });

  test("gives each concurrent caller a key, and returns the same key to that caller's retries", async () => {
    const keys = await fill("q", 16);
    const calls = await Promise.all(keys.map((_, at) => withWriteId(at + 1)));
    const round = () => Promise.all(calls.map((call) => take("q", 1, call)));
    const [first, concurrent] = await Promise.all([round(), round()]);
    expect(first.flat().sort()).toEqual(keys);
    expect(concurrent).toEqual(first);
    const later = await fill("q0", 16);
    expect(await round()).toEqual(first);
    expect(await take("q", 100)).toEqual(later);
  });

  test("returns what it removed when one shard fails, and fails when it got nothing", async () => {
    const keys = await fill("q", 30);
    rig.controls.failing = 2;
    expect(await take("q", 30)).toEqual(keys.filter((key) => shardOf(key) !== 2));
    await expect(take("q", 30)).rejects.toMatchObject({ outcome: "not-applied" });
  });

  test("fails when a shard's response is lost, unless it reserves the keys instead of removing them", async () => {
    await fill("q", 30);
    const keys = await fill("r", 30);
    rig.controls.losing = 2;
    await expect(take("q", 30)).rejects.toMatchObject({ outcome: "unknown" });
    expect(await take("r", 30, rig.call, 100)).toEqual(keys.filter((key) => shardOf(key) !== 2));
  });

  test.each(["losing", "failing"] as const)(
    "fails on a %s shard if it has a write ID, and returns all entries when retried",
    async (fault) => {
      const keys = await fill("q", 30);
      const call = await withWriteId();
      rig.controls[fault] = 2;
      await expect(take("q", 30, call)).rejects.toMatchObject({ outcome: "unknown" });
      rig.controls[fault] = undefined;
      expect(await take("q", 30, call)).toEqual(keys);
    },
  );

  test("skips a shard that no longer knows the session, except in a retry", async () => {
    const keys = await fill("q", 30);
    const call = await withWriteId();
    rig.controls.failing = 2;
    rig.controls.refusal = "SESSION_EXPIRED";
    expect(await take("q", 30, call)).toEqual(keys.filter((key) => shardOf(key) !== 2));
    await expect(take("q", 30, call)).rejects.toMatchObject({ outcome: "unknown" });
  });

  test("fails a retry instead of returning a partial result when a shard is unavailable", async () => {
    const keys = await fill("q", 30);
    const call = await withWriteId();
    await take("q", 30, call);
    rig.controls.failing = 2;
    await expect(take("q", 30, call)).rejects.toMatchObject({ outcome: "unknown" });
    rig.controls.failing = undefined;
    expect(await take("q", 30, call)).toEqual(keys);
  });
});

test.each(["q", "{q}"])(
  "take() of %s returns at most 1 MiB or a single entry, even when retried",
  async (prefix) => {
    const huge = await fill(`${prefix}a`, 1, { bytes: 1 << 20 });
    const large = await fill(`${prefix}b`, 3, { bytes: 400_000 });
    for (const keys of [huge, large.slice(0, 2), large.slice(2)]) {
      const call = await withWriteId();
      expect([await take(prefix, 9, call), await take(prefix, 9, call)]).toEqual([keys, keys]);
    }
  },
);

describe("if one shard has forgotten a named session", () => {
  const LATER_MS = 10 * 60_000;
  const EXPIRED = { code: "SESSION_EXPIRED", metadata: { stamp: String(LATER_MS) } };
  const named = (stamp: number, sequence: number): WriteCall => ({
    ...rig.call,
    writeId: { sessionId: namedId(stamp), sequence, acknowledgedBelow: sequence, checksum: 7 },
  });
  const batch = (keys: readonly string[], call: WriteCall) =>
    rig.router.batch(
      keys.map((key) => ({ type: "delete", key: Buffer.from(key) })),
      true,
      call,
    );
  let keys: string[];

  beforeEach(async () => {
    keys = await fill("q", 30);
    const others = await fill("r", 30);
    await batch(others, named(1, 1));
    rig.controls.nowMs = LATER_MS;
    const ofOneShard = others.filter((key) => shardOf(key) === 2);
    await batch(ofOneShard, named(LATER_MS, 1));
  });

  test("no part of a batch is applied, so the client can send it in a new session", async () => {
    await expect(batch(keys, named(1, 4))).rejects.toMatchObject({
      ...EXPIRED,
      outcome: "not-applied",
    });
    expect(await take("q", 30)).toEqual(keys);
  });

  test("a take removes nothing, since its retry could not return it", async () => {
    for (const outcome of ["not-applied", "unknown"])
      await expect(take("q", 30, named(1, 4))).rejects.toMatchObject({ ...EXPIRED, outcome });
    expect(await take("q", 30, named(LATER_MS, 2))).toEqual(keys);
  });

  test("the session still serves the other shards", async () => {
    const elsewhere = keys.filter((key) => shardOf(key) !== 2);
    expect(await batch(elsewhere, named(1, 4))).toHaveLength(3);
  });
});

test("a range deletion that fails on one shard says that others may have deleted", async () => {
  await fill("q", 30);
  rig.controls.failing = 2;
  const step = rig.router.deleteRange({ ...under("q"), cursor: NOTHING }, rig.call);
  await expect(step).rejects.toMatchObject({ code: "OVERLOADED", outcome: "unknown" });
});

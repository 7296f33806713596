import assert from "node:assert/strict";
import { SeededRandom } from "@titan/bitcask/testing";
import { beforeEach, describe, expect, test } from "vitest";
import {
  type CommandBody,
  decodeResult,
  encodeCommand,
  mayAddKeys,
  writesNothing,
} from "../../src/shard/commands/command-codec.js";
import { readKeys } from "../../src/shard/shard-reads.js";
import { MAX_PREPARED } from "../../src/shard/state/prepared-table.js";
import { lastCommitOf } from "../../src/shard/state/transaction-records.js";
import { crashed, MachineFixture } from "../support/shard-machine.js";
import {
  decide,
  finish,
  get,
  hasRevision,
  part,
  prepare,
  put,
  range,
  remove,
} from "../support/transaction-commands.js";

const LOCKED = { code: "NOT_SERVING", outcome: "not-applied" };
const sessionId = Buffer.from("session");
const OPEN_SESSION = { type: "open-session", sessionId, idleTimeoutMs: 1e9 } as const;
const writeId = { sessionId, sequence: 1, acknowledgedBelow: 1 };
let fixture: MachineFixture;

beforeEach(async () => {
  fixture = await MachineFixture.open();
});

function valueOf(key: string): string | undefined {
  const [read] = readKeys(fixture.machine, 1, [Buffer.from(key)]);
  return read?.entry && Buffer.from(read.entry.value).toString();
}

function events({ machine }: MachineFixture, from = 0): string[] {
  const history = machine.changes(from, { changes: Infinity, bytes: Infinity });
  assert(history.type === "changes");
  return history.changes.map(
    ({ kind, key, value, revision }) =>
      `${kind} ${Buffer.from(key).toString()}=${Buffer.from(value).toString()} @${revision}`,
  );
}

describe("a shard that participates in a transaction", () => {
  test.each([
    ["then", "yes"],
    ["otherwise", "no"],
    ["abort", undefined],
  ] as const)(
    "applies the decision %s exactly once, even after a crash and a snapshot",
    async (verdict, value) => {
      const vote = await fixture.run(prepare([put("é", "yes")], { otherwise: [put("é", "no")] }));
      const { index, bytes } = await (await crashed(fixture)).snapshot();
      fixture = await MachineFixture.open();
      await fixture.restore(index, bytes);
      expect(valueOf("é")).toBeUndefined();
      await expect(fixture.put("é", "plain")).rejects.toMatchObject(LOCKED);
      await fixture.run(finish(vote, verdict));
      expect(valueOf("é")).toBe(value);
      await fixture.put("é", "plain");
      expect(await fixture.run(finish(vote))).toMatchObject({ applied: 0 });
      expect(valueOf("é")).toBe("plain");
      expect(fixture.machine.stats()?.keys).toBe(fixture.machine.ownRecords + 1);
    },
  );

  test.each([
    ["a write", prepare([put("k", "1")])],
    ["a comparison", prepare([], { compares: [hasRevision("k", 0)] })],
    ["a range", prepare([], { ranges: [range("j", "l"), range("b", "c"), range("j1", "j2")] })],
  ])("refuses every kind of write under the lock of %s", async (_, locking) => {
    await fixture.run(locking);
    const on = { keyspace: 1, key: Buffer.from("k"), ttlMs: 0 };
    const writes: CommandBody[] = [
      put("k", "2"),
      remove("k"),
      { type: "batch", keyspace: 1, operations: [put("z", "2"), remove("k")] },
      { type: "increment", ...on, delta: 1 },
      { type: "set-ttl", ...on },
      {
        type: "compare-and-set",
        ...on,
        expected: { type: "absent", absent: true },
        newValue: on.key,
      },
      { type: "txn", ...part([], { otherwise: [remove("k")] }) },
      decide([put("k", "2")]),
      { type: "delete-range", range: range("k", "") },
      {
        type: "take",
        range: range("", ""),
        limit: 1,
        maxBytes: 99,
        holdMs: 5,
        phase: "whole",
        plan: [],
      },
    ];
    for (const write of writes) await expect(fixture.run(write)).rejects.toMatchObject(LOCKED);
    expect(await fixture.run(prepare([remove("k")]))).toMatchObject({ status: "locked" });
    expect(events(fixture)).toEqual([]);
    const status = locking.then.length > 0 ? "locked" : "voted";
    expect(await fixture.run(prepare([get("k")]))).toMatchObject({ status });
    await fixture.put("l", "free");
    await fixture.run({ ...put("k", "free"), keyspace: 2 });
    await fixture.run({ type: "delete-range", range: range("c", "j") });
  });

  test("ignores a duplicate prepare that arrives after the transaction has finished", async () => {
    const body = prepare([put("a", "1")]);
    const vote = await fixture.run(body);
    await fixture.run(finish(vote));
    await fixture.put("a", "2");
    expect(await fixture.run(body)).toMatchObject({ ticket: 4, finishedThrough: 3 });
    expect(await fixture.run(finish(vote))).toMatchObject({ applied: 0 });
    expect(await fixture.run(prepare([]))).toMatchObject({ finishedThrough: 3 });
    expect(valueOf("a")).toBe("2");
  });

  test("defers the expiry of a locked key, and repeats its vote", async () => {
    await fixture.put("lease", "1", { ttlMs: 10 });
    await fixture.put("other", "1", { ttlMs: 11 });
    const body = prepare([put("work", "1", 50)], { compares: [hasRevision("lease", 1)] });
    const vote = await fixture.run(body);
    await fixture.run({ type: "expire" }, 100);
    expect(fixture.machine.earliestDueMs).toBe(Infinity);
    await expect(fixture.run(decide([get("lease")]))).rejects.toMatchObject(LOCKED);
    expect(await fixture.run(body)).toEqual(vote);
    await fixture.run(finish(vote));
    await fixture.run({ type: "expire" }, 149);
    expect(events(fixture, 2)).toEqual(["expire other= @4", "put work=1 @7", "expire lease= @8"]);
  });

  test("does not cache a lock error in a session, and finishes a transaction whatever its session's state", async () => {
    await fixture.run(OPEN_SESSION);
    const vote = await fixture.run(prepare([put("a", "1")]));
    await expect(fixture.run(put("a", "2"), 0, writeId)).rejects.toMatchObject(LOCKED);
    await fixture.run(finish(vote), 0, { ...writeId, sessionId: Buffer.from("expired") });
    await fixture.run(put("a", "2"), 0, writeId);
    const second = { ...writeId, sequence: 2 };
    const first = await fixture.run(finish(await fixture.run(prepare([put("b", "1")]))), 0, second);
    const retry = await fixture.run(prepare([put("b", "2")]));
    expect(await fixture.run(finish(retry, "abort"), 0, second)).toEqual(first);
    expect([valueOf("a"), valueOf("b"), fixture.machine.hasLocks]).toEqual(["2", "1", false]);
  });

  test("stores a prepared transaction that exceeds the maximum value size", async () => {
    fixture = await MachineFixture.open(undefined, { maxValueBytes: 800_000 });
    const value = "v".repeat(800_000);
    const vote = await fixture.run(prepare(["a", "b", "c", "d"].map((key) => put(key, value))));
    fixture = await crashed(fixture);
    await fixture.run(finish(vote));
    expect(valueOf("d") === value).toBe(true);
    expect((await crashed(fixture)).machine.hasLocks).toBe(false);
  });

  test("limits its prepared transactions, and takes no locks for an invalid or skipped one", async () => {
    await expect(fixture.run(prepare([put("", "1")]))).rejects.toMatchObject({ code: "KEY_EMPTY" });
    const failing = prepare([put("a", "1")], {
      compares: [hasRevision("a", 7)],
      skipIfFalse: true,
    });
    expect(await fixture.run(failing)).toMatchObject({ ticket: 0 });
    expect(fixture.machine.hasLocks).toBe(false);
    await fixture.runAll(
      Array.from({ length: MAX_PREPARED }, () => ({
        body: prepare([]),
        atMs: 0,
        writeId: undefined,
      })),
    );
    await expect(fixture.run(prepare([]))).rejects.toMatchObject({ code: "OVERLOADED" });
  });

  test("counts prepared writes for quotas, memory and disk", async () => {
    const { usage } = fixture.machine;
    usage?.track(new Set([1]));
    usage?.countSlice();
    for (const [verdict, keys] of [
      ["abort", 0],
      ["then", 1],
    ] as const) {
      const vote = await fixture.run(prepare([put("a", "123")]));
      expect(usage?.of(1)).toMatchObject({ keys: 1, bytes: 4 });
      await fixture.run(finish(vote, verdict));
      expect(usage?.of(1)).toMatchObject({ keys, bytes: 4 * keys });
    }
    for (const build of [prepare, decide]) {
      const head = { atMs: 0, writeId: undefined };
      expect(mayAddKeys(encodeCommand({ body: build([put("b", "")]), ...head }), () => false)).toBe(
        true,
      );
      expect(writesNothing(encodeCommand({ body: build([remove("b")]), ...head }))).toBe(true);
    }
  });

  test("refuses to prepare transactions while a backup blocks them, until that block expires", async () => {
    const gate = { type: "gate", id: Buffer.from("backup"), closeMs: 100 } as const;
    const vote = await fixture.run(prepare([put("a", "1")]));
    expect(await fixture.run(gate)).toMatchObject({ prepared: 1, lastCommit: 0 });
    fixture = await crashed(fixture);
    await fixture.run({ ...gate, id: Buffer.from("other"), closeMs: 0 });
    expect(await fixture.run(prepare([]))).toMatchObject({ status: "gated" });
    await fixture.run(finish(vote));
    await fixture.run(decide([put("alone", "1")]));
    expect(await fixture.run(gate)).toMatchObject({ prepared: 0, lastCommit: 5 });
    expect(lastCommitOf(fixture.machine.db)).toBe(5);
    expect(await fixture.run(prepare([]), 100)).toMatchObject({ status: "voted" });
  });
});

describe("the shard that decides a transaction", () => {
  const deciding = (ticket: number, finishedThrough = 0) =>
    decide([put("a", String(ticket))], { participants: [{ shard: 3, ticket, finishedThrough }] });
  const resolve = (...tickets: number[]) =>
    fixture.run({ type: "resolve", parts: tickets.map((ticket) => ({ shard: 3, ticket })) });

  test("gives each participant a single decision, even for a late duplicate request", async () => {
    await fixture.run(deciding(5));
    expect(await resolve(7, 5, 6)).toMatchObject({ verdicts: ["abort", "then", "abort"] });
    fixture = await crashed(fixture);
    expect(await fixture.run(deciding(7))).toMatchObject({ status: "aborted" });
    await expect(fixture.run(deciding(5))).rejects.toMatchObject({ outcome: "unknown" });
    await fixture.run(deciding(8, 4));
    expect(await resolve(5)).toMatchObject({ verdicts: ["then"] });
    await fixture.run(deciding(9, 8));
    await fixture.run(deciding(8, 4));
    expect(await resolve(8, 9)).toMatchObject({ verdicts: ["forgotten", "then"] });
    expect(valueOf("a")).toBe("9");
  });

  test("commits only one of several attempts with the same write ID", async () => {
    await fixture.run(OPEN_SESSION);
    await resolve(1);
    expect(await fixture.run(deciding(1), 0, writeId)).toMatchObject({ status: "aborted" });
    const first = await fixture.run(deciding(2), 0, writeId);
    expect(await fixture.run(deciding(3), 0, writeId)).toMatchObject({ revision: 4 });
    expect(first).toMatchObject({ status: "committed", revision: 4 });
    expect(await resolve(2, 3)).toMatchObject({ verdicts: ["then", "abort"] });
  });

  test("refuses a response that is too large only for the branch that it takes", async () => {
    const others = { hold: true, bytesIfTrue: 5000, bytesIfFalse: 0 };
    await expect(fixture.run({ ...deciding(1), others })).rejects.toMatchObject({
      code: "RESPONSE_TOO_LARGE",
    });
    await fixture.run({ ...deciding(2), others: { ...others, hold: false } });
    expect(await resolve(1, 2)).toMatchObject({ verdicts: ["abort", "otherwise"] });
    expect(valueOf("a")).toBeUndefined();
  });

  test.each([
    [range("a", "", { b: 1, d: 2 }), []],
    [range("b", "d", { b: 0 }), []],
    [range("z", "a"), []],
    [range("a", "", { d: 2 }), ["b"]],
    [range("a", "", { b: 1 }), ["d"]],
    [range("a", "", { b: 1, d: 1 }), ["d"]],
    [range("a", "", { b: 1, c: 3, d: 2 }), ["c"]],
    [range("a", "", { b: 1, d: 2, e: 3 }), ["e"]],
  ])("names the key by which range %# differs", async (condition, keys) => {
    for (const write of [put("b", ""), put("d", ""), put("c", "", 1)]) await fixture.run(write);
    expect(await fixture.run(decide([], { ranges: [condition] }), 5)).toMatchObject({
      succeeded: keys.length === 0,
      failedKeys: keys.map((key) => Buffer.from(key)),
    });
  });
});

function randomCommand(random: SeededRandom, tickets: number[], hasTtls: boolean): CommandBody {
  const key = () => `k${random.nextInt(8)}`;
  const write = () => put(key(), String(random.nextInt(100)), hasTtls ? random.nextInt(20) : 0);
  const steps = () =>
    Array.from(
      { length: random.nextInt(4) },
      () => [write(), remove(key()), get(key())][random.nextInt(3)]!,
    );
  const more = { otherwise: steps(), ranges: random.nextInt(3) === 0 ? [range(key(), key())] : [] };
  const kind = random.nextInt(hasTtls ? 6 : 5);
  if (kind === 0) return write();
  if (kind === 1) return decide(steps(), more);
  if (kind <= 3) return prepare(steps(), more);
  if (kind === 5) return { type: "expire" };
  const verdict = (["then", "otherwise", "abort"] as const)[random.nextInt(3)]!;
  return {
    type: "finish",
    parts: tickets
      .slice(-8)
      .filter(() => random.nextInt(4) > 0)
      .map((ticket) => ({ ticket, verdict })),
  };
}

const FIRST_SEED = Number(process.env["TITAN_SEED"] ?? 1);
const SEEDS = Array.from(
  { length: Number(process.env["TITAN_RUNS"] ?? 4) },
  (_, at) => FIRST_SEED + at,
);

test.each(SEEDS)(
  "crashes do not change transaction results, stored records or watch events (seed %i)",
  async (seed) => {
    const random = new SeededRandom(seed);
    const hasTtls = seed % 2 === 0;
    const tickets: number[] = [];
    let twin = await MachineFixture.open();
    for (let atMs = 1; atMs <= 180; atMs += 1) {
      const commands = [
        { body: randomCommand(random, tickets, hasTtls), atMs, writeId: undefined },
      ];
      const [result] = await fixture.runAll(commands);
      assert.deepEqual(await twin.runAll(commands), [result]);
      if (commands[0]?.body.type === "prepare" && "ticket" in decodeResult(result!))
        tickets.push(fixture.index);
      if (atMs % 60 !== 0) continue;
      // The replay is synchronous up to 63 commands.
      twin.log.splice(0, twin.log.length - 60);
      twin = await crashed(twin);
      assert.deepEqual(twin.records(), fixture.records());
      const from = atMs === 60 && !hasTtls ? 0 : twin.machine.history.floor;
      assert.deepEqual(events(twin, from), events(fixture, from));
    }
  },
);

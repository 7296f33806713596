import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import {
  decodeCommand,
  decodeResult,
  encodeCommand,
  mayAddKeys,
  type ShardAnswer,
  type ShardCommand,
  writesNothing,
} from "../../src/shard/commands/command-codec.js";
import type { ShardTake } from "../../src/shard/commands/range-commands.js";
import { HoldTable, MAX_HOLDS } from "../../src/shard/state/hold-table.js";
import { MachineFixture } from "../support/shard-machine.js";

type Body = ShardCommand["body"];

const NOTHING = Buffer.alloc(0);
const ALL = { keyspace: 1, from: NOTHING, afterFrom: false, to: NOTHING, reverse: false };
const DELETE_ALL: Body = { type: "delete-range", range: ALL };
const SET_TTL: Body = { type: "set-ttl", keyspace: 1, key: Buffer.from("c"), ttlMs: 500 };
const ROOMY = { dataFileMaxBytes: 1 << 24 };

function take(limit: number, holdMs = 0, reverse = false): ShardTake {
  const range = { ...ALL, reverse };
  return { type: "take", range, limit, holdMs, maxBytes: 1 << 20, phase: "whole", plan: [] };
}

function putAll(keys: readonly string[], value = NOTHING): Body {
  const put = (key: string) => ({ type: "put" as const, key: Buffer.from(key), value, ttlMs: 0 });
  return { type: "batch", keyspace: 1, operations: keys.map(put) };
}

const command = (body: Body, atMs = 0): ShardCommand => ({ body, atMs, writeId: undefined });
const keysOf = (answer: ShardAnswer): string[] =>
  answer.type === "take" ? answer.entries.map(({ key }) => String(Buffer.from(key))) : [];

async function filled(keys: readonly string[]): Promise<MachineFixture> {
  const fixture = await MachineFixture.open(undefined, ROOMY);
  await fixture.run(putAll(keys));
  return fixture;
}

test("keys reserved by take() stay reserved after a restart and a snapshot, and expire by the shard's clock", async () => {
  const fixture = await filled(["a", "b"]);
  await fixture.run(take(1, 100), 1000);
  const { index, bytes } = await fixture.snapshot();
  const restored = await MachineFixture.open();
  await restored.restore(index, bytes);
  for (const replica of [restored, await fixture.reopen()]) {
    expect(replica.machine.earliestDueMs).toBe(1100);
    expect(keysOf(await replica.run(take(9), 1099))).toEqual(["b"]);
    expect(keysOf(await replica.run(take(9), 1100))).toEqual(["a"]);
    expect(replica.machine.ownRecords).toBe(replica.records().length + 1);
  }
});

test("expired take() reservations are removed in bounded batches, and leave no record or change event", async () => {
  const fixture = await filled(Array.from({ length: 1001 }, (_, at) => `k${at}`));
  const before = fixture.records();
  await fixture.runAll([command(take(1000, 10)), command(take(1000, 10))]);
  expect(await fixture.run({ type: "expire" }, 10)).toMatchObject({ isMore: true });
  expect(await fixture.run({ type: "expire" }, 10)).toMatchObject({ isMore: false });
  expect(fixture.records()).toEqual(before);
  expect(fixture.machine).toMatchObject({ earliestDueMs: Infinity, latestChange: 1 });
});

test("a shard at its limit of take() reservations refuses new ones, but take() can still remove keys", async () => {
  const fixture = await filled(["a"]);
  using size = vi.spyOn(HoldTable.prototype, "size", "get");
  size.mockReturnValue(MAX_HOLDS);
  await expect(fixture.run(take(1, 10))).rejects.toMatchObject({ code: "INDEX_FULL" });
  expect(keysOf(await fixture.run(take(1)))).toEqual(["a"]);
});

test("take() commands mixed with other writes in one batch match a simple model", async () => {
  const step = fc.record({
    kind: fc.constantFrom("put", "delete", "take", "take", "expire"),
    key: fc.integer({ min: 100, max: 499 }).map(String),
    limit: fc.constantFrom(1, 2, 40),
    holdMs: fc.constantFrom(0, 5, 20, 1000),
    reverse: fc.boolean(),
  });
  const property = fc.property(fc.array(step, { minLength: 40, maxLength: 60 }), async (steps) => {
    const heldUntil = new Map(Array.from({ length: 200 }, (_, at) => [String(100 + 2 * at), 0]));
    const fixture = await filled([...heldUntil.keys()]);
    const expected: string[][] = steps.map(() => []);
    const bodies = steps.map(({ kind, key, limit, holdMs, reverse }, nowMs): Body => {
      if (kind === "expire") return { type: "expire" };
      if (kind === "put") {
        heldUntil.set(key, 0);
        return putAll([key]);
      }
      if (kind === "delete") {
        heldUntil.delete(key);
        return { type: "delete", keyspace: 1, key: Buffer.from(key) };
      }
      const free = [...heldUntil.keys()].filter((one) => heldUntil.get(one)! <= nowMs).sort();
      expected[nowMs] = (reverse ? free.reverse() : free).slice(0, limit);
      for (const one of expected[nowMs]) {
        if (holdMs > 0) heldUntil.set(one, nowMs + holdMs);
        else heldUntil.delete(one);
      }
      return take(limit, holdMs, reverse);
    });
    const answers = await fixture.runAll(bodies.map((body, nowMs) => command(body, nowMs)));
    expect(answers.map((answer) => keysOf(decodeResult(answer)))).toEqual(expected);
  });
  const { TITAN_RUNS: runs = 15 } = process.env;
  await fc.assert(property, { numRuns: Number(runs) });
});

test("the watch history rebuilt after a crash includes deletions and TTL changes, even of old keys", async () => {
  const fixture = await filled(["a", "b", "c"]);
  const deleteB: Body = { type: "delete-range", range: { ...ALL, to: Buffer.from("c") } };
  await fixture.runAll([take(1), take(1, 50), SET_TTL, deleteB].map((body) => command(body)));
  await fixture.machine.sync();
  const { machine } = await MachineFixture.open(fixture.fileSystem, ROOMY, fixture.log.slice(1));
  expect(machine.changes(1, { changes: 100, bytes: 10_000 })).toMatchObject({
    changes: [
      { kind: "delete", key: Buffer.from("a"), revision: 2 },
      { kind: "put", key: Buffer.from("c"), revision: 4, expiresAtMs: 500 },
      { kind: "delete", key: Buffer.from("b"), revision: 5 },
    ],
  });
});

test("the watch history rebuilt after a crash starts after a deletion that was too large to record", async () => {
  const fixture = await filled(["k".repeat(20_000)]);
  await fixture.run(DELETE_ALL);
  await fixture.machine.sync();
  expect((await fixture.reopen()).machine.history.floor).toBe(2);
});

test("a session frees large stored take() results once the client acknowledges them", async () => {
  const fixture = await MachineFixture.open(undefined, ROOMY);
  const sessionId = Buffer.from("s");
  await fixture.run({ type: "open-session", sessionId, idleTimeoutMs: 1000 });
  await fixture.run(putAll(["a", "b", "c"], Buffer.alloc(70_000)));
  for (const sequence of [1, 2, 3]) {
    await fixture.run(take(1), 0, { sessionId, sequence, acknowledgedBelow: sequence });
  }
  expect(fixture.records().filter((record) => record.length > 70_000)).toHaveLength(1);
});

test("a range command on the server's internal keyspace is rejected", async () => {
  const fixture = await filled(["a"]);
  const deleting = fixture.run({ type: "delete-range", range: { ...ALL, keyspace: 0 } });
  await expect(deleting).rejects.toMatchObject({ code: "FIELD_INVALID" });
});

test("take() and range deletions are accepted on a full disk, and do not count as adding keys", () => {
  const commands = [take(1), take(1, 10), DELETE_ALL, SET_TTL].map((body) => command(body));
  const encoded = commands.map((one) => Buffer.from(encodeCommand(one)));
  expect(encoded.map(decodeCommand)).toEqual(commands);
  expect(encoded.map(writesNothing)).toEqual([true, true, true, false]);
  expect(encoded.some((bytes) => mayAddKeys(bytes, () => false))).toBe(false);
});

test("take() returns nothing for a range within a cached span of reserved keys", async () => {
  const fixture = await filled(["a", "z", ...Array.from({ length: 40 }, (_, at) => `k${at}`)]);
  const within = (from: string, to: string, reverse = false): Body => ({
    ...take(99, 10),
    range: { ...ALL, from: Buffer.from(from), to: Buffer.from(to), reverse },
  });
  expect(keysOf(await fixture.run(within("k", "l")))).toHaveLength(40);
  for (const body of [within("k", "l"), within("k1", "k2"), within("k1", "k2", true)]) {
    expect(keysOf(await fixture.run(body))).toEqual([]);
  }
});

import { beforeEach, expect, test } from "vitest";
import { decodeResult } from "../../src/shard/commands/command-codec.js";
import type { WriteId } from "../../src/shard/commands/definition.js";
import type { ShardWrite } from "../../src/shard/commands/key-writes.js";
import {
  MAX_NAMED_ANSWERS,
  MAX_NAMED_SESSIONS,
  NAMED_WINDOW,
} from "../../src/shard/commands/named-sessions.js";
import { MAX_ANSWER_BYTES } from "../../src/shard/commands/session-verdict.js";
import { namedId } from "../support/named-id.js";
import { crashed, MachineFixture } from "../support/shard-machine.js";

const NOW = Date.UTC(2030, 0, 1);
const MINUTE = 60_000;
const KEY = Buffer.from("n");
const INCREMENT = { type: "increment", keyspace: 1, key: KEY, delta: 1, ttlMs: 0 } as const;
const READ: ShardWrite = {
  type: "txn",
  keyspace: 1,
  responseBytes: 1024 * 1024,
  compares: [],
  then: [{ type: "get", key: Buffer.from("large") }],
  otherwise: [],
};
let fixture: MachineFixture;

function id(sequence: number, acknowledgedBelow = 1, stamp = NOW, client = 0): WriteId {
  return { sessionId: namedId(stamp, client), sequence, acknowledgedBelow, checksum: 7 };
}

function write(writeId: WriteId, atMs = NOW, body: ShardWrite = INCREMENT) {
  return fixture.run(body, atMs, writeId);
}

/** The stored records of one type of system key. */
function recordsOf(type: number): readonly string[] {
  return fixture.records().filter((record) => record.startsWith(`00000${type.toString(16)}`));
}

beforeEach(async () => {
  fixture = await MachineFixture.open();
});

test("the first write opens its session, and a repetition returns the first result", async () => {
  const first = await write(id(1));
  expect(await write(id(1))).toEqual(first);
  expect(await write(id(1, 1, NOW, 1))).toMatchObject({ value: 2 });
});

test("writes may arrive in any order within the window", async () => {
  const order = [3, 1, NAMED_WINDOW, 2];
  for (const _round of ["first", "again"]) {
    for (const [at, sequence] of order.entries())
      expect(await write(id(sequence))).toMatchObject({ value: at + 1 });
  }
  await expect(write(id(NAMED_WINDOW + 1))).rejects.toMatchObject({ code: "OVERLOADED" });
});

test("an acknowledged write is refused, and so is another request with a used ID", async () => {
  await write(id(1));
  await write(id(2, 2));
  const answered = { code: "ALREADY_ANSWERED", outcome: "unknown" };
  await expect(write(id(1))).rejects.toMatchObject(answered);
  const reused = { code: "FIELD_INVALID", metadata: { field: "write_id" } };
  await expect(write({ ...id(2, 2), checksum: 8 })).rejects.toMatchObject(reused);
  expect(await write(id(3, 3))).toMatchObject({ value: 3 });
});

test("small and large answers survive a crash and a snapshot", async () => {
  await fixture.put("large", "x".repeat(1_000));
  const repeat = async () => [await write(id(1)), await write(id(2), NOW, READ)];
  const first = JSON.stringify(await repeat(), asText);
  await fixture.put("large", "changed");
  fixture = await crashed(fixture);
  expect(JSON.stringify(await repeat(), asText)).toBe(first);
  const { index, bytes } = await fixture.snapshot();
  fixture = await MachineFixture.open();
  await fixture.restore(index, bytes);
  expect(JSON.stringify(await repeat(), asText)).toBe(first);
});

function asText(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const given = this[name];
  return given instanceof Uint8Array ? Buffer.from(given).toString() : value;
}

test("a large answer leaves the store when it is acknowledged, and a huge one is not kept", async () => {
  await fixture.put("large", "x".repeat(1_000));
  await write(id(1), NOW, READ);
  expect(recordsOf(13)).toHaveLength(1);
  await fixture.put("large", "x".repeat(MAX_ANSWER_BYTES));
  await write(id(2, 2), NOW, READ);
  expect(recordsOf(13)).toEqual([]);
  await expect(write(id(2, 2), NOW, READ)).rejects.toMatchObject({ code: "ALREADY_ANSWERED" });
  expect(fixture.machine.stats()?.keys).toBe(fixture.machine.ownRecords + 1);
});

test("the record is the same whether it is buffered or stored, and has its documented form", async () => {
  await write(id(1));
  await write(id(3, 2));
  const buffered = recordsOf(12);
  fixture = await crashed(fixture);
  expect(recordsOf(12)).toEqual(buffered);
  expect(buffered).toMatchInlineSnapshot(`
    [
      "00000c01b8dac5b400000000000000000000=010280e896d68d370201070000000405000202",
    ]
  `);
  expect(Buffer.from(fixture.log[1]?.data ?? []).toString("hex")).toMatchInlineSnapshot(
    `"010500b4c5dab80100000801b8dac5b40000000000000000000002010700000001016e000100"`,
  );
});

test.each([
  ["over a minute ahead", NOW + MINUTE + 1, { stamp: String(NOW), ahead: "true" }],
  ["over nine minutes behind", NOW - 9 * MINUTE - 1, { stamp: String(NOW) }],
])("a stamp that is %s is refused with the shard's time", async (_, stamp, metadata) => {
  const refusal = { code: "SESSION_EXPIRED", outcome: "not-applied", metadata };
  await expect(write(id(1, 1, stamp))).rejects.toMatchObject(refusal);
  expect(recordsOf(12)).toEqual([]);
  expect(await write(id(1, 1, NOW + MINUTE))).toMatchObject({ value: 1 });
  expect(await write(id(1, 1, NOW - 9 * MINUTE))).toMatchObject({ value: 2 });
});

test("a new session ends those that were last used ten minutes ago", async () => {
  for (const client of [0, 1, 2]) await write(id(1, 1, NOW, client));
  await write(id(2, 1, NOW, 1), NOW + 1);
  const almost = NOW + 10 * MINUTE - 1;
  await write(id(1, 1, almost), almost);
  expect(await write(id(1), almost)).toMatchObject({ value: 1 });
  await write(id(1, 1, almost + 1), almost + 1);
  expect(recordsOf(12)).toHaveLength(3);
  expect(await write(id(2, 1, NOW, 1), almost + 1)).toMatchObject({ value: 4 });
  await expect(write(id(1), almost + 1)).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
});

test("20,000 clients fill a bounded table, and no forgotten session is opened again", async () => {
  const commands = Array.from({ length: 20_000 }, (_, client) => ({
    body: INCREMENT,
    atMs: NOW + client,
    writeId: id(1, 1, NOW + client, client),
  }));
  const forgotten = commands.length - MAX_NAMED_SESSIONS;
  await fixture.runAll(commands);
  await fixture.machine.sync();
  fixture = await MachineFixture.open(fixture.fileSystem.crash());
  expect(recordsOf(12)).toHaveLength(MAX_NAMED_SESSIONS);
  const [refused, repeated] = await fixture.runAll(commands.slice(forgotten - 1, forgotten + 1));
  expect(() => decodeResult(refused as Uint8Array)).toThrow("the session is too old");
  expect(decodeResult(repeated as Uint8Array)).toMatchObject({ value: forgotten + 1 });
  expect(await write(id(1, 1, NOW + 20_000))).toMatchObject({ value: 20_001 });
  // The restart has kept the order, so the oldest session has made room.
  const oldest = id(1, 1, NOW + forgotten, forgotten);
  await expect(write(oldest)).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
});

test("a session in use outlasts those that were opened after it, also across a restart", async () => {
  const others = Array.from({ length: MAX_NAMED_SESSIONS - 1 }, (_, at) => ({
    body: INCREMENT,
    atMs: NOW,
    writeId: id(1, 1, NOW + 1, at),
  }));
  await write(id(1));
  await fixture.runAll(others);
  const answer = await write(id(2, 2));
  await write(id(1, 1, NOW + 2));
  await fixture.machine.sync();
  fixture = await MachineFixture.open(fixture.fileSystem.crash());
  await write(id(1, 1, NOW + 3));
  expect(await write(id(2, 2))).toEqual(answer);
  expect(recordsOf(12)).toHaveLength(MAX_NAMED_SESSIONS);
});

test("too many unacknowledged answers end the least recently used session", async () => {
  await write(id(1, 1, NOW - 2));
  await write(id(1, 1, NOW - 1));
  const answer = await write(id(2, 2, NOW - 2));
  const others = Array.from({ length: MAX_NAMED_ANSWERS - 1 }, (_, at) => ({
    body: INCREMENT,
    atMs: NOW,
    writeId: id(1 + (at % NAMED_WINDOW), 1, NOW, Math.floor(at / NAMED_WINDOW)),
  }));
  while (others.length > 0) await fixture.runAll(others.splice(0, 10_000));
  await expect(write(id(1, 1, NOW - 1))).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
  expect(await write(id(2, 2, NOW - 2))).toEqual(answer);
});

test.each(["runs on", "restarts"])(
  "beyond 64 MiB, a shard that %s drops the oldest large results and keeps their sessions",
  async (how) => {
    const small = await write(id(1));
    await fixture.put("large", "x".repeat(60_000));
    const read = (at: number) => ({ body: READ, atMs: NOW, writeId: id(1, 1, NOW + at, at) });
    const reads = Array.from({ length: 1_200 }, (_, at) => read(at + 1));
    await write(id(2), NOW, READ);
    await fixture.runAll(reads.slice(0, 1_000));
    const recent = JSON.stringify(await write(id(3), NOW, READ), asText);
    await fixture.machine.sync();
    if (how === "restarts") fixture = await MachineFixture.open(fixture.fileSystem.crash());
    await fixture.runAll(reads.slice(1_000));
    const keptResults = fixture.machine.ownRecords - 1 - (reads.length + 1);
    expect(keptResults).toBe(Math.floor((64 * 1024 * 1024) / 60_010));
    await fixture.put("large", "changed");
    const dropped = { code: "ALREADY_ANSWERED", outcome: "unknown" };
    await expect(write(id(2), NOW, READ)).rejects.toMatchObject(dropped);
    expect(JSON.stringify(await write(id(3), NOW, READ), asText)).toBe(recent);
    expect(await write(id(1))).toEqual(small);
    await fixture.machine.sync();
    expect(fixture.machine.stats()?.keys).toBe(fixture.machine.ownRecords + 2);
  },
);

test("the watch history after a crash has each write once, although some were repeated", async () => {
  const put = (value: string) =>
    ({ type: "put", keyspace: 1, key: KEY, value: Buffer.from(value), ttlMs: 0 }) as const;
  for (const sequence of [1, 2, 1, 3, 2]) await write(id(sequence), NOW, put(`v${sequence}`));
  const history = () => fixture.machine.changes(0, { changes: 100, bytes: 10_000 });
  const before = JSON.stringify(history(), asText);
  expect(history()).toMatchObject({ changes: { length: 3 } });
  fixture = await crashed(fixture);
  expect(JSON.stringify(history(), asText)).toBe(before);
});

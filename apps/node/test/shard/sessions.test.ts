import { beforeEach, expect, test } from "vitest";
import { decodeResult } from "../../src/shard/commands/command-codec.js";
import type { WriteId } from "../../src/shard/commands/definition.js";
import type { ShardWrite } from "../../src/shard/commands/key-writes.js";
import { withStamp } from "../../src/shard/commands/session-id.js";
import { MAX_SESSIONS, MAX_UNCONFIRMED } from "../../src/shard/commands/session-table.js";
import { MAX_ANSWER_BYTES } from "../../src/shard/commands/session-verdict.js";
import { MachineFixture } from "../support/shard-machine.js";

const SESSION = Buffer.from("s1");
const IDLE_MS = 1000;
const INCREMENT = {
  type: "increment",
  keyspace: 1,
  key: Buffer.from("n"),
  delta: 1,
  ttlMs: 0,
} as const;
let fixture: MachineFixture;

function open(id: Buffer = SESSION, atMs = 0) {
  return fixture.run({ type: "open-session", sessionId: id, idleTimeoutMs: IDLE_MS }, atMs);
}

function id(sequence: number, acknowledgedBelow = 0, sessionId = SESSION): WriteId {
  return { sessionId, sequence, acknowledgedBelow };
}

function write(writeId: WriteId, atMs = 0, body: ShardWrite = INCREMENT) {
  return fixture.run(body, atMs, writeId);
}

beforeEach(async () => {
  fixture = await MachineFixture.open();
});

test("a write that is proposed twice is applied once, and returns its first result", async () => {
  await open();
  const first = await write(id(1));
  expect(await write(id(1))).toEqual(first);
  expect(await write(id(2))).toMatchObject({ value: 2 });
});

test("a write that is repeated within one batch is applied once", async () => {
  await open();
  const command = { body: INCREMENT, atMs: 0, writeId: id(1) };
  const [first, again, next] = await fixture.runAll([
    command,
    command,
    { ...command, writeId: id(2) },
  ]);
  expect(Buffer.from(again ?? [])).toEqual(Buffer.from(first ?? []));
  expect(decodeResult(next ?? new Uint8Array(0))).toMatchObject({ value: 2 });
});

test("a repeated write returns its first result even if that was a refusal", async () => {
  await open();
  await fixture.put("n", "no number");
  await expect(write(id(1))).rejects.toMatchObject({ code: "NOT_A_COUNTER" });
  await fixture.put("n", "5");
  await expect(write(id(1))).rejects.toMatchObject({ code: "NOT_A_COUNTER" });
  expect(await write(id(2))).toMatchObject({ value: 6 });
});

test("client sessions and their stored write results survive a restart and a snapshot", async () => {
  await open();
  const first = await write(id(1));
  await fixture.machine.close();
  fixture = await fixture.reopen();
  expect(await write(id(1))).toEqual(first);
  const { index, bytes } = await fixture.snapshot();
  fixture = await MachineFixture.open();
  await fixture.restore(index, bytes);
  expect(await write(id(1))).toEqual(first);
  expect(await write(id(2))).toMatchObject({ value: 2 });
});

test("a session's writes may start at any sequence number, and arrive in any order", async () => {
  await open();
  expect(await write(id(9))).toMatchObject({ value: 1 });
  expect(await write(id(3))).toMatchObject({ value: 2 });
  expect(await write(id(9))).toMatchObject({ value: 1 });
});

test("a session that was never opened, was closed, or was idle for too long is refused", async () => {
  await expect(write(id(1))).rejects.toMatchObject({
    code: "SESSION_EXPIRED",
    outcome: "not-applied",
  });
  await open();
  await fixture.run({ type: "close-session", sessionId: SESSION });
  await expect(write(id(1))).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
  await open(SESSION, 5000);
  expect(await write(id(1), 5000 + IDLE_MS - 1)).toMatchObject({ value: 1 });
  expect(await write(id(2), 5000 + 2 * IDLE_MS - 2)).toMatchObject({ value: 2 });
  await expect(write(id(3), 5000 + 3 * IDLE_MS)).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
});

test("an idle session expires together with its stored results", async () => {
  const before = fixture.records();
  await open();
  await write(id(1), 0, { type: "delete", keyspace: 1, key: Buffer.from("nothing") });
  expect(fixture.machine.earliestDueMs).toBe(IDLE_MS);
  await fixture.run({ type: "expire" }, IDLE_MS);
  expect(fixture.records()).toEqual(before);
  expect(fixture.machine.earliestDueMs).toBe(Number.POSITIVE_INFINITY);
});

test.each([false, true])(
  "the sessions that have been idle longest end first (reopened: %s)",
  async (isReopened) => {
    const ids = Array.from({ length: 20 }, (_, at) => Buffer.from([at]));
    for (const one of ids) await open(one);
    // One expiry ends 16 sessions.
    const usedLast = ids.slice(0, 4);
    for (const one of usedLast) await write(id(1, 0, one));
    if (isReopened) {
      await fixture.machine.close();
      fixture = await fixture.reopen();
    }
    await fixture.run({ type: "expire" }, IDLE_MS);
    for (const [at, one] of usedLast.entries()) {
      await open(one, IDLE_MS);
      expect(await write(id(1, 0, one), IDLE_MS)).toMatchObject({ value: at + 1 });
    }
  },
);

test("a closed session with a timestamped ID stays closed after a restart and a snapshot", async () => {
  const stamped = (stamp: number) => Buffer.from(withStamp(Buffer.alloc(16), stamp));
  await open(stamped(5));
  await fixture.run({ type: "close-session", sessionId: stamped(5) });
  await fixture.machine.close();
  fixture = await fixture.reopen();
  const { index, bytes } = await fixture.snapshot();
  fixture = await MachineFixture.open();
  await fixture.restore(index, bytes);
  await expect(open(stamped(5))).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
  await open(stamped(6));
  expect(await write(id(1, 0, stamped(6)))).toMatchObject({ value: 1 });
});

test("opening an existing session again keeps its stored results", async () => {
  await open();
  const first = await write(id(1));
  await open();
  expect(await write(id(1))).toEqual(first);
});

test("a retried write is rejected once the client has acknowledged its result", async () => {
  await open();
  await write(id(1));
  await write(id(2, 2));
  await expect(write(id(1, 1))).rejects.toMatchObject({
    code: "ALREADY_ANSWERED",
    outcome: "unknown",
  });
});

test("writes beyond the limit of unacknowledged results are refused until some are acknowledged", async () => {
  await open();
  for (let sequence = 1; sequence <= MAX_UNCONFIRMED; sequence += 1) await write(id(sequence));
  const next = MAX_UNCONFIRMED + 1;
  await expect(write(id(next))).rejects.toMatchObject({
    code: "OVERLOADED",
    outcome: "not-applied",
  });
  expect(await write(id(2))).toMatchObject({ value: 2 });
  expect(await write(id(next, 2))).toMatchObject({ value: next });
});

test("a write whose result is too large to keep is still not applied twice", async () => {
  await open();
  await fixture.put("large", "x".repeat(MAX_ANSWER_BYTES + 1));
  const write1 = (): Promise<unknown> =>
    write(id(1), 0, {
      type: "txn",
      keyspace: 1,
      responseBytes: 1 << 20,
      compares: [],
      then: [
        { type: "get", key: Buffer.from("large") },
        { type: "put", key: Buffer.from("n"), value: Buffer.from("7"), ttlMs: 0 },
      ],
      otherwise: [],
    });
  await write1();
  await fixture.put("n", "1");
  await expect(write1()).rejects.toMatchObject({ code: "ALREADY_ANSWERED", outcome: "unknown" });
  expect(await write(id(2))).toMatchObject({ value: 2 });
});

test("the least recently used session is evicted at the limit", async () => {
  const commands = Array.from({ length: MAX_SESSIONS }, (_, at) => ({
    body: {
      type: "open-session" as const,
      sessionId: Buffer.from(`s${at}`),
      idleTimeoutMs: IDLE_MS,
    },
    atMs: 0,
    writeId: undefined,
  }));
  await fixture.runAll(commands);
  await write(id(1, 0, Buffer.from("s0")));
  await open(Buffer.from("one more"));
  expect(await write(id(2, 0, Buffer.from("s0")))).toMatchObject({ value: 2 });
  const gone = write(id(1, 0, Buffer.from("s1")));
  await expect(gone).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
  await fixture.machine.close();
  fixture = await fixture.reopen();
  await open(Buffer.from("and one more"));
  expect(await write(id(3, 0, Buffer.from("s0")))).toMatchObject({ value: 3 });
  await expect(write(id(1, 0, Buffer.from("s2")))).rejects.toMatchObject({
    code: "SESSION_EXPIRED",
  });
});

function openMany(name: string, length: number, idleTimeoutMs: number, evictsByExpiry = true) {
  const opening = { type: "open-session", idleTimeoutMs, evictsByExpiry } as const;
  const bodies = Array.from({ length }, (_, at) => ({
    ...opening,
    sessionId: Buffer.from(`${name}${at}`),
  }));
  return fixture.runAll(bodies.map((body) => ({ body, atMs: 0, writeId: undefined })));
}

test("when sessions are evicted by expiry time, short-lived ones do not evict a long-lived one, even after a restart", async () => {
  await openMany("long", 1, 10 * IDLE_MS);
  const first = await write(id(1, 0, Buffer.from("long0")));
  await fixture.machine.close();
  fixture = await fixture.reopen();
  // A node that has yet to learn of the feature level does not bring the old rule back.
  await openMany("short", MAX_SESSIONS, IDLE_MS, false);
  expect(await write(id(1, 0, Buffer.from("long0")))).toEqual(first);
  const gone = write(id(1, 0, Buffer.from("short0")));
  await expect(gone).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
});

test("when sessions are evicted by expiry time, abandoned long-lived ones do not crowd out short-lived ones", async () => {
  await openMany("long", MAX_SESSIONS, 10 * IDLE_MS);
  await openMany("short", 3, IDLE_MS);
  expect(await write(id(1, 0, Buffer.from("short0")))).toMatchObject({ value: 1 });
  const gone = write(id(1, 0, Buffer.from("long2")));
  await expect(gone).rejects.toMatchObject({ code: "SESSION_EXPIRED" });
});

test.each([
  [0, 0],
  [3, 4],
])(
  "a write with sequence number %i that acknowledges all results below %i is invalid",
  async (sequence, below) => {
    await open();
    await expect(write(id(sequence, below))).rejects.toMatchObject({ code: "FIELD_INVALID" });
  },
);

test.each([0, 65])("a session id of %i bytes is refused", async (length) => {
  await expect(open(Buffer.alloc(length, 1))).rejects.toMatchObject({ code: "FIELD_INVALID" });
});

// Audits compare these records between releases, so rewording one makes replicas diverge.
test.each<[string, ShardWrite]>([
  ["keyspace: 0 is the server's own", { ...INCREMENT, keyspace: 0 }],
  [
    "adding 9007199254740991 would take the counter beyond ±(2^53 - 1)",
    { ...INCREMENT, delta: Number.MAX_SAFE_INTEGER },
  ],
])(
  "a session stores an error with the same message as earlier releases: %s",
  async (text, body) => {
    await open();
    await write(id(1));
    await expect(write(id(2), 0, body)).rejects.toHaveProperty("message", text);
    const values = [...fixture.machine.db.entriesSync({})].map(({ value }) => Buffer.from(value));
    expect(values.filter((value) => value.includes(text))).toHaveLength(1);
  },
);

test("session errors keep the messages of earlier releases, because they are replicated command results", async () => {
  await expect(write(id(1))).rejects.toThrow(
    "the session was closed, or not used for too long: this write was not done; earlier ones of it may have been",
  );
  await open();
  await write(id(2, 2));
  await expect(write(id(1))).rejects.toThrow(
    "the answer to this write has been acknowledged before, and is forgotten",
  );
});

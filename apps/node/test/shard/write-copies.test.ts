/** A leader replicates a write with an ID once, however often it arrives. */
import { describe, expect, test } from "vitest";
import { decodeResult, encodeCommand } from "../../src/shard/commands/command-codec.js";
import type { WriteId } from "../../src/shard/commands/definition.js";
import { namedId } from "../support/named-id.js";
import { failure, newWorld, nodeOf } from "../support/shard-calls.js";
import { LIMITS } from "../support/shard-world.js";

const KEY = Buffer.from("n");
const INCREMENT = { type: "increment", keyspace: 1, key: KEY, delta: 1, ttlMs: 0 } as const;

async function start(kind: "named" | "opened") {
  const world = newWorld();
  await world.found(3);
  const sessionId = namedId(world.clock.wallMs());
  await world.run1({ type: "open-session", sessionId, idleTimeoutMs: 600_000 });
  const leader = await world.leader();
  const idOf = (sequence: number): WriteId => {
    const checksum = kind === "named" ? 7 : undefined;
    return { sessionId, sequence, acknowledgedBelow: 1, checksum };
  };
  const send = (writeId: WriteId, timeoutMs: number = LIMITS.timeoutMs) =>
    leader
      .propose(encodeCommand({ body: INCREMENT, atMs: 0, writeId }), { timeoutMs })
      .then(decodeResult);
  const before = leader.group.status().lastIndex;
  const logged = (): number => leader.group.status().lastIndex - before;
  return { world, leader, idOf, send, logged };
}

describe.each(["named", "opened"] as const)("in a session that is %s", (kind) => {
  test("copies get the original's answer, before and after it is applied", async () => {
    const { world, idOf, send, logged } = await start(kind);
    const answers = await world.settled(Promise.all([1, 1, 2, 1].map((one) => send(idOf(one)))));
    expect(answers).toMatchObject([{ value: 1 }, { value: 1 }, { value: 2 }, { value: 1 }]);
    expect(await send(idOf(1))).toEqual(answers[0]);
    expect(logged()).toBe(2);
  });

  test("a copy waits for an original whose caller has timed out", async () => {
    const { world, leader, idOf, send, logged } = await start(kind);
    world.isolate(nodeOf(world, leader));
    for (const _try of ["original", "copy"]) {
      const error = await failure(world, send(idOf(1), 10));
      expect(error).toMatchObject({ code: "TIMED_OUT", outcome: "unknown" });
    }
    const copy = send(idOf(1));
    world.heal();
    expect(await world.settled(copy)).toMatchObject({ value: 1 });
    expect(logged()).toBe(1);
  });
});

test("a waiting copy is turned away when the leader steps down", async () => {
  const { world, leader, idOf, send } = await start("named");
  world.isolate(nodeOf(world, leader));
  await failure(world, send(idOf(1), 10));
  expect(await failure(world, send(idOf(1), 600_000))).toMatchObject({ code: "NO_LEADER" });
});

test("another request with a used ID does not get the original's answer", async () => {
  const { world, idOf, send } = await start("named");
  const original = send(idOf(1));
  const other = send({ ...idOf(1), checksum: 8 });
  expect(await failure(world, other)).toMatchObject({ code: "FIELD_INVALID" });
  expect(await original).toMatchObject({ value: 1 });
});

test("a run is proposed only if it has no copy", async () => {
  const { world, leader, idOf, logged } = await start("named");
  const put = { type: "put", keyspace: 1, key: KEY, value: KEY, ttlMs: 0 } as const;
  const propose = (...sequences: number[]) =>
    leader.proposePuts?.(
      sequences.map((sequence) => ({ ...put, writeId: idOf(sequence) })),
      0,
      LIMITS,
    );
  const first = propose(1, 2, 4) ?? [];
  for (const copy of [1, 2, 4]) expect(propose(5, copy)).toBeUndefined();
  const gap = propose(3) ?? [];
  await world.settled(Promise.all([...first, ...gap]));
  expect(propose(5, 2)).toBeUndefined();
  expect(logged()).toBe(4);
});

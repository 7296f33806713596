/** A lone read uses the time in which its ReadIndex travels, and is as strict as any other. */

import { expect, test, vi } from "vitest";
import type { StepName } from "../../src/model/call-trace.js";
import { MemoryBudget, Reservation } from "../../src/model/memory-budget.js";
import type { RequestScope } from "../../src/model/request-scope.js";
import type { OpenShardReplica } from "../../src/shard/running-replica.js";
import { failure, newWorld, nodeOf, others, putCommand } from "../support/shard-calls.js";
import { LIMITS, LINEARIZABLE } from "../support/shard-world.js";
import { finish, prepare, put } from "../support/transaction-commands.js";

async function open() {
  const world = newWorld();
  await world.found(3);
  await world.put("k", "old");
  return { world, leader: await world.leader() };
}

async function get(replica: OpenShardReplica, scope: Partial<RequestScope> = {}) {
  const [read] = await replica.read(1, [Buffer.from("k")], LINEARIZABLE, { ...LIMITS, ...scope });
  return Buffer.from(read!.entry!.value).toString();
}

test("a lone get reads once, before its leader is confirmed, and answers only afterwards", async () => {
  const { world, leader } = await open();
  const take = vi.fn<() => boolean>(() => true);
  const onAnswer = vi.fn<(value: string) => void>();
  const answered = get(leader, { memory: { take } }).then(onAnswer);
  await world.flush();
  expect([take.mock.calls.length, onAnswer.mock.calls]).toEqual([1, []]);
  await world.settled(answered);
  expect([take.mock.calls.length, onAnswer.mock.calls]).toEqual([1, [["old"]]]);
});

test("only the first of several waiting gets reads early", async () => {
  const { world, leader } = await open();
  const steps: StepName[][] = [[], []];
  const gets = steps.map((own) => {
    const begin = (name: StepName) => (own.push(name), { traceparent: undefined, end() {} });
    return get(leader, { trace: { begin } });
  });
  await world.settled(Promise.all(gets));
  expect(steps).toEqual([
    ["raft.read", "store.early", "store.read"],
    ["raft.read", "store.read"],
  ]);
});

test("a get that reads again after a write holds the memory of one value", async () => {
  const { world, leader } = await open();
  const [first, second] = ["a".repeat(1000), "b".repeat(1000)];
  await world.put("k", first);
  const memory = new Reservation(new MemoryBudget(1_000_000, world.clock), "client");
  const written = leader.propose(putCommand("k", second), LIMITS);
  const readIndex = leader.group.readIndex.bind(leader.group);
  vi.spyOn(leader.group, "readIndex").mockImplementationOnce((options) =>
    written.then(() => readIndex(options)),
  );
  expect(await world.settled(get(leader, { memory }))).toBe(second);
  expect(memory.bytes).toBe(1000);
});

test("a leader that is cut off does not answer with what it has read early", async () => {
  const { world, leader } = await open();
  world.isolate(nodeOf(world, leader));
  const error = await failure(world, get(leader, { timeoutMs: 500 }));
  expect(error).toMatchObject({ outcome: "not-applied" });
});

test("a follower that lags does not answer with what it has read early", async () => {
  const { world, leader } = await open();
  const follower = others(world, leader)[0]!;
  world.isolate(nodeOf(world, follower));
  await world.put("k", "new");
  world.heal();
  expect(await world.settled(get(follower))).toBe("new");
});

test("a follower that loses its state as it catches up does not answer with what it has read early", async () => {
  const world = newWorld({ shard: { flushBytes: 1 } });
  await world.found(3);
  await world.put("counter", "123456789");
  await world.put("k", "old");
  await world.run(500);
  const follower = others(world, await world.leader())[0]!;
  const { id, fileSystem } = world.node(nodeOf(world, follower));
  const path = fileSystem.paths().find((one) => one.endsWith(".data"))!;
  fileSystem.flipBit(path, Buffer.from(fileSystem.contents(path)).indexOf("123456789"), 0);
  world.isolate(id);
  const key = Buffer.from("counter");
  await world.run1({ type: "increment", keyspace: 1, key, delta: 1, ttlMs: 0 });
  await world.put("k", "new");
  world.heal();
  const answer = await world.settled(get(follower).catch((error: unknown) => error));
  expect(answer).toMatchObject({ code: "CORRUPT", outcome: "not-applied" });
});

test("a lone get waits for the lock on its key", async () => {
  const { world, leader } = await open();
  const vote = await world.run1(prepare([put("k", "new")]));
  const waiting = get(leader);
  await world.run(50);
  await world.run1(finish(vote));
  expect(await world.settled(waiting)).toBe("new");
});

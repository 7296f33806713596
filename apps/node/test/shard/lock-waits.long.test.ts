import { beforeEach, expect, test } from "vitest";
import type { RequestScope } from "../../src/model/request-scope.js";
import {
  type CommandBody,
  decodeResult,
  encodeCommand,
  type ShardAnswer,
} from "../../src/shard/commands/command-codec.js";
import { MAX_WAITING } from "../../src/shard/lock-waits.js";
import type { OpenShardReplica } from "../../src/shard/running-replica.js";
import { failure, newWorld, nodeOf, others, read } from "../support/shard-calls.js";
import { LIMITS, LINEARIZABLE, type ShardWorld } from "../support/shard-world.js";
import {
  finish,
  get,
  hasRevision,
  part,
  prepare,
  put,
  range,
  remove,
} from "../support/transaction-commands.js";

const GAVE_UP = { code: "TIMED_OUT", outcome: "not-applied", metadata: { locked: "true" } };
let world: ShardWorld;
let leader: OpenShardReplica;
let follower: OpenShardReplica;

beforeEach(async () => {
  world = newWorld();
  await world.found(3);
  leader = await world.leader();
  follower = others(world, leader)[0]!;
  await world.put("a", "old");
});

function send(body: CommandBody, scope: RequestScope = LIMITS): Promise<ShardAnswer> {
  return leader
    .propose(encodeCommand({ body, atMs: 0, writeId: undefined }), scope)
    .then(decodeResult);
}

test("writes to a key locked by a prepared transaction wait, keep their order and use one log entry each", async () => {
  const before = leader.appliedIndex;
  const preparing = send(prepare([put("a", "prepared")]));
  const writes = [send(put("a", "1"))];
  const vote = await world.settled(preparing);
  writes.push(send({ type: "batch", keyspace: 1, operations: [put("a", "2"), put("b", "2")] }));
  writes.push(send(put("b", "3")), send(finish(vote)), send(put("a", "3")));
  await world.settled(Promise.all(writes));
  expect([await world.get(leader, "a"), await world.get(leader, "b")]).toEqual(["3", "3"]);
  expect(leader.appliedIndex - before).toBe(6);
  expect(leader.lockStats()).toMatchObject({ prepared: 0, waiting: 0, waits: 4 });
});

test("a write that times out or is cancelled while it waits is never applied", async () => {
  const vote = await world.run1(prepare([get("a")]));
  expect(await failure(world, send(put("a", "late"), { timeoutMs: 50 }))).toMatchObject(GAVE_UP);
  const controller = new AbortController();
  const cancelled = send(remove("a"), { ...LIMITS, signal: controller.signal });
  controller.abort();
  expect(await failure(world, cancelled)).toMatchObject(GAVE_UP);
  expect(follower.preparedParts()[0]?.ageMs).toBeGreaterThan(30);
  await world.run1(finish(vote));
  expect(await world.get(leader, "a")).toBe("old");
});

test("new shared locks do not starve a waiting writer, but a repeated prepare may overtake it", async () => {
  const first = prepare([get("a")]);
  const vote = await world.run1(first);
  const writing = send(put("a", "new"));
  expect(await send(prepare([get("a")], { mayWait: false }))).toMatchObject({ status: "locked" });
  const second = send(prepare([get("a")]));
  expect(await world.run1(first)).toEqual(vote);
  await world.settled(Promise.all([send(finish(vote)), writing]));
  const results = [{ entry: { value: Buffer.from("new") } }];
  expect(await world.settled(second)).toMatchObject({ vote: { ifTrue: { results } } });
});

test("a waiting range deletion delays no write of an unlocked key", async () => {
  const vote = await world.run1(prepare([put("b", "1")]));
  const deleting = send({ type: "delete-range", range: range("", "") });
  await world.put("c", "1");
  await world.run1(finish(vote));
  expect(await world.settled(deleting)).toMatchObject({ deleted: 3 });
});

test("the 99 transactions that lose a conflict on one key fail together", async () => {
  const more = { compares: [hasRevision("a", leader.appliedIndex)], skipIfFalse: true };
  const [winner, ...losers] = Array.from({ length: 100 }, () =>
    send(prepare([put("a", "1")], more)),
  );
  await world.run1(finish(await world.settled(winner!)));
  expect(leader.lockStats().waiting).toBe(0);
  for (const loser of await world.settled(Promise.all(losers)))
    expect(loser).toMatchObject({ ticket: 0 });
});

test("the lock wait queue is bounded, and is emptied when leadership is lost, while the lock survives", async () => {
  const vote = await world.run1(prepare([put("a", "new")]));
  const waiting = Promise.all(Array.from({ length: MAX_WAITING }, () => send(remove("a"))));
  expect(await failure(world, send(remove("a")))).toMatchObject({ code: "OVERLOADED" });
  world.isolate(nodeOf(world, leader));
  expect(await failure(world, waiting)).toMatchObject({
    code: "NO_LEADER",
    outcome: "not-applied",
  });
  expect(leader.lockStats().waiting).toBe(0);
  leader = await world.leader();
  expect(leader.preparedParts()).toMatchObject([{ home: 9 }]);
  await world.run1(finish(vote));
  expect(await world.get(leader, "a")).toBe("new");
});

test("reads wait for a prepared write, but not for later ones", async () => {
  const vote = await world.run1(prepare([put("a", "new")]));
  const stale = { type: "stale", maxStalenessMs: 0, atLeast: 0 } as const;
  const holding = (value: string) => [{ entry: { value: Buffer.from(value) } }];
  const reads = [
    read(follower, "a", LINEARIZABLE),
    read(follower, "a", { ...stale, maxStalenessMs: 100 }),
    read(follower, "a", { ...stale, atLeast: leader.appliedIndex }),
  ];
  expect(await failure(world, read(follower, "a", LINEARIZABLE, 50))).toMatchObject(GAVE_UP);
  expect(await read(follower, "a", stale)).toMatchObject(holding("old"));
  await world.settled(Promise.all([send(prepare([remove("a")])), send(finish(vote))]));
  for (const one of reads) expect(await world.settled(one)).toMatchObject(holding("new"));
});

test("a scan page waits for a pending insert only if it falls within the page's key range", async () => {
  for (const key of ["b", "y", "z"]) await world.put(key, "1");
  const vote = await world.run1(prepare([put("m", "1")]));
  const scan = async (maxKeys: number, reverse: boolean) => {
    const size = { maxKeys, maxBytes: 4096, keysOnly: true };
    const page = await follower.scan({ ...range("", ""), reverse }, size, LINEARIZABLE, LIMITS);
    return Buffer.concat(page.entries.map(({ key }) => key)).toString();
  };
  const longer = Promise.all([scan(3, false), scan(3, true), scan(9, false)]);
  expect(await world.settled(Promise.all([scan(2, false), scan(2, true)]))).toEqual(["ab", "zy"]);
  await world.run1(finish(vote));
  expect(await world.settled(longer)).toEqual(["abm", "zym", "abmyz"]);
});

test("a reader does not see a key expire under a shared lock", async () => {
  await world.put("lease", "1", 40);
  const vote = await world.run1(prepare([get("lease")]));
  expect(await world.get(leader, "lease")).toBe("1");
  await world.run(80);
  expect(await failure(world, read(leader, "lease", LINEARIZABLE, 20))).toMatchObject(GAVE_UP);
  await world.run1(finish(vote));
  expect(await world.get(leader, "lease")).toBeUndefined();
});

test("the validation pass of a read detects changes, expiry and pending writes", async () => {
  const reading = part([get("a"), get("b")], { ranges: [range("m", "p")] });
  const isValidAfter = async (...bodies: CommandBody[]) => {
    const { revision } = await world.settled(leader.inspect(reading, LIMITS));
    for (const body of bodies) await world.run1(body);
    return world.settled(follower.validate(reading, revision, LIMITS));
  };
  expect(await isValidAfter(put("p", "1"), prepare([get("a")]))).toBe(true);
  expect(await isValidAfter(put("b", "1"), remove("b"))).toBe(false);
  expect(await isValidAfter(put("n", "1"), remove("n"))).toBe(false);
  await world.put("b", "1", 6);
  expect(await isValidAfter(put("z", "1"), put("z", "2"))).toBe(false);
  await world.run(50);
  expect(await isValidAfter()).toBe(true);
  expect(await isValidAfter(prepare([put("o", "1")]))).toBe(false);
});

test("a watch without a start position begins after the writes of prepared transactions", async () => {
  await world.run1(prepare([get("b")]));
  const vote = await world.run1(prepare([put("a", "new")]));
  const now = follower.changes("now", 0, LIMITS);
  await world.run(20);
  await world.run1(finish(vote));
  expect(await world.settled(now)).toMatchObject({ progress: leader.appliedIndex });
});

test("a batch that waits for an overdue transaction delays no write to its other keys", async () => {
  const stuck = await world.run1(prepare([put("b", "1")], { patienceMs: 50 }));
  const batch = send({ type: "batch", keyspace: 1, operations: [put("b", "2"), put("c", "2")] });
  await world.settled(send(put("c", "3"), { timeoutMs: 1_000 }));
  await world.run1(finish(stuck));
  await world.settled(batch);
  expect(await world.get(leader, "c")).toBe("2");
});

test("a command that waits for an overdue transaction delays no transaction on other keys", async () => {
  const stuck = await world.run1(prepare([put("b", "1")], { patienceMs: 50 }));
  const deleting = send({ type: "delete-range", range: range("", "") });
  await world.run1(finish(await world.run1(prepare([put("c", "1")]))));
  await world.run1(finish(stuck));
  expect(await world.settled(deleting)).toMatchObject({ deleted: 3 });
});

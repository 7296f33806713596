import { deserialize, serialize } from "node:v8";
import { describe, expect, test } from "vitest";
import { Cluster, type Shop } from "./cluster.js";

const EMPTY = { items: [], fields: {} };

describe("apply", () => {
  const BEHAVIOURS: Record<string, (state: Shop) => unknown> = {
    nothing: () => undefined,
    date: () => ({ at: new Date(0), zero: -0, omitted: undefined }),
    throws: () => {
      throw Object.assign(new RangeError("sold out"), { code: "SOLD_OUT" });
    },
    promise: () => Promise.reject(new Error("late")),
    set: () => new Set([1]),
    map: ({ fields }) => void (fields["seats"] = new Map()),
    huge: () => "x".repeat(17 * 1024 * 1024),
  };
  const apply = (state: Shop, name: unknown): unknown => {
    state.items.push(name);
    return BEHAVIOURS[name as string]?.(state);
  };

  test("gives the same results and errors on the leader and through a follower, and a failure changes nothing", async () => {
    const cluster = new Cluster({ apply });
    const [leader, follower] = await cluster.found(3);
    for (const id of [leader, follower]) {
      expect(await cluster.execute(id, "nothing")).toBeUndefined();
      expect(await cluster.execute(id, "date")).toStrictEqual({
        at: "1970-01-01T00:00:00.000Z",
        zero: -0,
      });
      await expect(cluster.execute(id, "throws")).rejects.toMatchObject({
        code: "RAFT_SERVICE_REJECTED",
        outcome: "not-applied",
        cause: { name: "RangeError", message: "sold out", code: "SOLD_OUT" },
      });
      await expect(cluster.execute(id, "promise")).rejects.toThrow("apply must be synchronous");
      await expect(cluster.execute(id, "set")).rejects.toThrow("result: JSON cannot represent Set");
      await expect(cluster.execute(id, "map")).rejects.toThrow(
        '"seats": JSON cannot represent Map',
      );
    }
    await cluster.open(follower);
    const items = ["nothing", "date", "nothing", "date"];
    for (const id of [1, 2, 3]) expect(await cluster.read(id)).toEqual({ items, fields: {} });
  });

  test("is rejected if its result is too large to forward", async () => {
    const cluster = new Cluster({ apply });
    await cluster.found(1);
    await expect(cluster.execute(1, "huge")).rejects.toThrow("more than 16 MiB");
    expect(await cluster.read(1)).toEqual(EMPTY);
  });
});

test("callers share no memory with the state", async () => {
  const cluster = new Cluster({ apply: ({ items }, item) => (items.push(item), items) });
  await cluster.found(1);
  const member = cluster.member(1);
  const command = { n: 1 };
  const result = member.execute(command);
  command.n = 2;
  ((await cluster.settled(result)) as unknown[]).pop();
  (await cluster.read(1)).items.pop();
  (await cluster.settled(member.read(({ items }) => ({ items })))).items.pop();
  await expect(cluster.settled(member.read(({ items }) => items.pop()))).rejects.toThrow(
    "read() cannot change",
  );
  expect((await cluster.read(1)).items).toEqual([{ n: 1 }]);
});

test("invalid arguments are refused at once", async () => {
  const cluster = new Cluster();
  await cluster.found(1);
  const member = cluster.member(1);
  await expect(member.execute({ n: [1n] })).rejects.toThrow(
    "command: n[0]: JSON cannot represent bigint",
  );
  await expect(member.execute(undefined)).rejects.toThrow(TypeError);
  await expect(member.execute("x".repeat(1023))).rejects.toThrow("maxCommandBytes is 1024");
  await expect(member.execute(1, { timeout: 5 } as never)).rejects.toThrow("use timeoutMs");
  await expect(member.execute(1, { timeoutMs: 0 })).rejects.toThrow("timeoutMs must be");
  await expect(member.read("items" as never)).rejects.toThrow("takes a function");
  expect(await cluster.execute(1, "x".repeat(1022))).toBe(1);
});

test("custom codecs preserve non-JSON values in results, rollbacks and snapshots", async () => {
  const v8 = { name: "v8", encode: serialize, decode: deserialize };
  const cluster = new Cluster({
    codecs: { state: v8, command: v8, result: v8 },
    compaction: { everyEntries: 2, keepEntries: 0 },
    apply: ({ items }, item) => {
      items.push(item);
      if (item === 0n) throw new Error("zero");
      return new Set(items);
    },
  });
  await cluster.found(1);
  await cluster.execute(1, 1n);
  await expect(cluster.execute(1, 0n)).rejects.toThrow("zero");
  await cluster.open(2);
  expect(await cluster.execute(2, 2n)).toEqual(new Set([1n, 2n]));
});

test("commands beyond a session's capacity are each applied once when the leader dies", async () => {
  const cluster = new Cluster();
  const [leader, follower] = await cluster.found(3);
  const numbers = Array.from({ length: 300 }, (_, at) => at);
  const results = Promise.all(numbers.map((number) => cluster.member(follower).execute(number)));
  const before = cluster.member(leader).status().appliedIndex;
  await cluster.until(() => cluster.member(leader).status().appliedIndex > before + 1);
  cluster.node(leader).crash(true);
  const positions = (await cluster.settled(results)) as number[];
  const { items } = await cluster.read(follower);
  expect(items).toHaveLength(300);
  expect(positions.map((position) => items[position - 1])).toEqual(numbers);
});

test("commands that time out in the queue are not sent", async () => {
  const cluster = new Cluster({ timeoutMs: 100 });
  for (const id of [1, 2]) cluster.peers[id] = cluster.node(id).address;
  for (const id of [1, 2]) await cluster.open(id);
  await cluster.settled(cluster.member(1).execute("first", { timeoutMs: 3000 }));
  cluster.node(2).process.pause();
  const calls = Array.from({ length: 300 }, (_, at) => cluster.member(1).execute(at));
  const errors = calls.map((call) => call.catch(({ outcome }: { outcome: string }) => outcome));
  expect(await cluster.settled(Promise.all(errors))).toEqual(
    calls.map((_, at) => (at < 256 ? "unknown" : "not-applied")),
  );
  cluster.node(2).process.resume();
  const last = cluster.member(1).execute("last", { timeoutMs: 3000 });
  expect(await cluster.settled(last)).toBeLessThanOrEqual(258);
});

test("without a majority, errors say whether the command may be applied, and waiting is bounded", async () => {
  const cluster = new Cluster({ maxPendingCalls: 2, timeoutMs: 1500 });
  const [leader, ...followers] = await cluster.found(3);
  await cluster.execute(leader, "first");
  for (const id of followers) cluster.node(id).crash(false);
  const code = "RAFT_SERVICE_TIMEOUT";
  await expect(cluster.execute(leader, "sent")).rejects.toMatchObject({ code, outcome: "unknown" });
  const calls = [1, 2, 3].map((item) => cluster.member(leader).execute(item));
  expect(await cluster.settled(Promise.allSettled(calls))).toMatchObject([
    { reason: { code, outcome: "not-applied", message: expect.stringContaining("majority") } },
    { reason: { code, outcome: "not-applied" } },
    { reason: { code: "RAFT_SERVICE_OVERLOADED", outcome: "not-applied" } },
  ]);
  await cluster.open(followers[0]);
  await cluster.execute(leader, "last");
  expect((await cluster.read(leader)).items).toEqual(["first", "sent", "last"]);
});

test("closing finishes the calls in flight if it can, and otherwise rejects them", async () => {
  const cluster = new Cluster();
  const [leader, second, third] = await cluster.found(3);
  const finished = cluster.member(leader).execute("a");
  await cluster.settled(cluster.member(leader).close());
  expect(await finished).toBe(1);
  const code = "RAFT_SERVICE_CLOSED";
  await expect(cluster.member(leader).read()).rejects.toMatchObject({ code });
  await cluster.execute(second, "b");
  cluster.node(third).crash(false);
  const stuck = cluster
    .member(second)
    .execute("c")
    .catch((error: unknown) => error);
  await cluster.settled(cluster.member(second).close());
  expect(await stuck).toMatchObject({ code, outcome: "unknown" });
  expect(cluster.member(second).status().state).toBe("closed");
});

test("listeners are notified of state changes, leader changes and a disk failure", async () => {
  const events: unknown[] = [];
  const cluster = new Cluster({
    onChange: () => events.push("change"),
    onLeaderChange: (leader) => events.push(leader),
    onFailure: ({ code }) => events.push(code),
  });
  await cluster.found(1);
  await cluster.execute(1, "a");
  await cluster.until(() => events.length === 2);
  cluster.node(1).disk.plant({ operation: "sync", code: "EIO" });
  const code = "RAFT_SERVICE_FAILED";
  await expect(cluster.execute(1, "b")).rejects.toMatchObject({ code, outcome: "unknown" });
  await cluster.until(() => events.length === 4);
  expect(events).toEqual([1, "change", undefined, code]);
});

import type { Command } from "@titan/raft";
import { beforeEach, describe, expect, test } from "vitest";
import { historyFromLog } from "../../src/shard/history/earlier-history.js";
import type { ShardHistory } from "../../src/shard/shard-replica.js";
import { RecentValues } from "../../src/shard/state/change-history.js";
import { commandOfEverySort } from "../support/shard-commands.js";
import { MachineFixture } from "../support/shard-machine.js";

const PAGE = { changes: 100, bytes: 1 << 20 };
const LIMITS = { changes: 6, bytes: 4096 };
let fixture: MachineFixture;

beforeEach(async () => {
  fixture = await MachineFixture.open(undefined, { history: LIMITS });
});

function read(from: number, page = PAGE): ShardHistory {
  return fixture.machine.changes(from, page);
}

/** In words, such as `put a=1 @3`. */
function words(history: ShardHistory): readonly string[] {
  if (history.type === "compacted") return [`compacted ${history.oldest}`];
  const changes = history.changes.map(({ kind, key, value, revision, isValueGone }) => {
    const shown = isValueGone ? "?" : Buffer.from(value).toString().slice(0, 3);
    const what = kind === "put" ? `=${shown}` : "";
    return `${kind} ${Buffer.from(key).toString()}${what} @${revision}`;
  });
  return [...changes, `to ${history.progress}`];
}

test("every change is reported in log order, and commands without an effect are not", async () => {
  await fixture.put("a", "1");
  await fixture.run({ type: "delete", keyspace: 1, key: Buffer.from("nothing") });
  await fixture.run({
    type: "batch",
    keyspace: 1,
    operations: [
      { type: "put", key: Buffer.from("b"), value: Buffer.from("2"), ttlMs: 5 },
      { type: "delete", key: Buffer.from("a") },
    ],
  });
  await fixture.run({ type: "expire" }, 100);
  expect(words(read(0))).toEqual([
    "put a=1 @1",
    "put b=2 @3",
    "delete a @3",
    "expire b @4",
    "to 4",
  ]);
  expect(words(read(3))).toEqual(["expire b @4", "to 4"]);
  expect(words(read(4))).toEqual(["to 4"]);
  expect(words(read(9))).toEqual(["to 9"]);
});

test("a change carries its expiry and its keyspace", async () => {
  await fixture.run(
    { type: "put", keyspace: 300, key: Buffer.from("a"), value: Buffer.from("1"), ttlMs: 7 },
    50,
  );
  expect(read(0)).toMatchObject({ changes: [{ keyspace: 300, expiresAtMs: 57 }] });
});

test("a page of changes never ends in the middle of a revision", async () => {
  await fixture.put("a", "1");
  const operations = ["b", "c"].map((key) => ({
    type: "put" as const,
    key: Buffer.from(key),
    value: Buffer.from("2"),
    ttlMs: 0,
  }));
  await fixture.run({ type: "batch", keyspace: 1, operations });
  await fixture.put("d", "3");
  expect(words(read(0, { changes: 2, bytes: 1 << 20 }))).toEqual([
    "put a=1 @1",
    "put b=2 @2",
    "put c=2 @2",
    "to 2",
  ]);
  expect(words(read(2, { changes: 1, bytes: 1 }))).toEqual(["put d=3 @3", "to 3"]);
});

test("changes beyond the limits are evicted oldest first, and the gap is reported", async () => {
  for (let at = 1; at <= 10; at += 1) await fixture.put("k", `${at}`);
  expect(words(read(3))).toEqual(["compacted 4"]);
  expect(words(read(4))).toHaveLength(LIMITS.changes + 1);
  await fixture.put("k", "x".repeat(LIMITS.bytes));
  expect(words(read(10))).toEqual(["compacted 11"]);
  expect(words(read(11))).toEqual(["to 11"]);
});

test("evicting many changes keeps the rest in order", async () => {
  for (let at = 1; at <= 3000; at += 50) {
    const put = {
      type: "put",
      keyspace: 1,
      key: Buffer.from("k"),
      value: Buffer.from("v"),
      ttlMs: 0,
    } as const;
    await fixture.runAll(
      Array.from({ length: 50 }, () => ({ body: put, atMs: 0, writeId: undefined })),
    );
  }
  const kept = Array.from({ length: LIMITS.changes }, (_, at) => `put k=v @${2995 + at}`);
  expect(words(read(2994))).toEqual([...kept, "to 3000"]);
});

test("the watch history survives a clean stop, and after a crash is rebuilt from the start of the log", async () => {
  await fixture.put("a", "1");
  await fixture.put("b", "2");
  await fixture.machine.close();
  fixture = await fixture.reopen();
  expect(words(read(0))).toEqual(["put a=1 @1", "put b=2 @2", "to 2"]);
  await fixture.put("c", "3");
  await fixture.machine.sync();
  const disk = fixture.fileSystem.crash();
  fixture = await MachineFixture.open(disk, {}, fixture.log.slice(1));
  expect(words(read(0))).toEqual(["compacted 1"]);
  expect(words(read(1))).toEqual(["put b=2 @2", "put c=3 @3", "to 3"]);
  fixture = await MachineFixture.open(disk.crash());
  expect(words(read(0))).toEqual(["compacted 3"]);
  expect(words(read(3))).toEqual(["to 3"]);
});

test("a saved history is ignored if it is damaged or does not match the state", async () => {
  await fixture.put("a", "1");
  await fixture.machine.close();
  const path = "/data/shards/0/history";
  const handle = await fixture.fileSystem.open(path, "read-write");
  await handle.write(Buffer.from("xx"), 10);
  await handle.close();
  fixture = await MachineFixture.open(fixture.fileSystem);
  expect(words(read(0))).toEqual(["compacted 1"]);
});

describe("the watch history after a crash", () => {
  const ROOMY = { history: { changes: 1000, bytes: 1 << 20 } };
  const key = Buffer.from("n");
  const increment = { type: "increment", keyspace: 1, key, delta: 2, ttlMs: 0 } as const;

  test("overwritten values are recovered from the log", async () => {
    for (const value of ["1", "2", "3"]) await fixture.put("n", value);
    await fixture.run(increment);
    await fixture.run({ type: "delete", keyspace: 1, key });
    const reported = words(read(0));
    expect(reported).toContain("put n=5 @4");
    await fixture.machine.sync();
    fixture = await fixture.reopen(ROOMY);
    expect(words(read(0))).toEqual(reported);
  });

  test.each([
    [true, ["put n=1 @3", "to 3"]],
    [false, ["compacted 2"]],
  ])(
    "a watch from the empty shard resumes if the log has all commands: %s",
    async (isAll, reported) => {
      fixture.index = 2;
      await fixture.put("n", "1");
      function* commands() {
        yield* fixture.log;
        return isAll;
      }
      await historyFromLog(fixture.machine.history, commands(), () => undefined, fixture.clock);
      expect(words(read(0))).toEqual(reported);
    },
  );

  test("the history begins after the last command whose effect cannot be reconstructed", async () => {
    await fixture.put("n", "1");
    await fixture.run({ type: "delete", keyspace: 1, key });
    await fixture.put("a", "1");
    await fixture.machine.sync();
    fixture = await MachineFixture.open(fixture.fileSystem, ROOMY, fixture.log.slice(1));
    expect(words(read(1))).toEqual(["compacted 2"]);
    expect(words(read(2))).toEqual(["put a=1 @3", "to 3"]);
  });

  test("a partly unreadable log does not prevent the store from opening", async () => {
    for (const value of ["1", "2", "3"]) await fixture.put("n", value);
    const damaged = {
      index: 1,
      get data(): Uint8Array {
        throw new Error("damaged");
      },
    } as Command;
    await fixture.machine.sync();
    fixture = await MachineFixture.open(fixture.fileSystem, ROOMY, [
      damaged,
      ...fixture.log.slice(1),
    ]);
    expect(words(read(0))).toEqual(["compacted 1"]);
    expect(words(read(1))).toEqual(["put n=2 @2", "put n=3 @3", "to 3"]);
  });

  test("the rebuilt history matches the original, wherever the log begins", async () => {
    fixture = await MachineFixture.open(undefined, ROOMY);
    const commands = Array.from({ length: 64 }, (_, number) => commandOfEverySort(number));
    for (const [at, command] of commands.entries()) {
      // Nothing before what has expired is known.
      if (command.body.type === "expire" && at > 20) continue;
      if (command.body.type === "drop-keyspace" && at > 20) continue;
      await fixture.runAll([at % 8 === 0 ? command : { ...command, writeId: undefined }]);
    }
    await fixture.machine.sync();
    let changes = 0;
    for (let from = 0; from < fixture.log.length; from += 1) {
      const disk = fixture.fileSystem;
      const later = await MachineFixture.open(disk, ROOMY, fixture.log.slice(from));
      const { floor } = later.machine.history;
      const reported = later.machine.changes(floor, PAGE);
      expect(words(reported)).toEqual(words(read(floor)));
      if (reported.type === "changes") changes += reported.changes.length;
    }
    expect(changes).toBeGreaterThan(20);
  });
});

test("a snapshot includes the watch history", async () => {
  await fixture.put("a", "1");
  await fixture.put("b", "2");
  const { index, bytes } = await fixture.snapshot();
  fixture = await MachineFixture.open();
  await fixture.restore(index, bytes);
  expect(words(read(0))).toEqual(["put a=1 @1", "put b=2 @2", "to 2"]);
  await fixture.put("c", "3");
  expect(words(read(1))).toEqual(["put b=2 @2", "put c=3 @3", "to 3"]);
});

describe("large values in the watch history", () => {
  const LARGE = 100_000;
  const large = (text: string): string => text.padEnd(LARGE, ".");
  /** Room for two of them. */
  const few = () => ({ history: LIMITS, recentValues: new RecentValues(2 * LARGE + 100) });

  beforeEach(async () => {
    fixture = await MachineFixture.open(undefined, { ...few(), dataFileMaxBytes: 1 << 20 });
  });

  test("do not evict other changes, and are read from the store", async () => {
    for (const key of ["a", "b", "c", "d"]) await fixture.put(key, large(key));
    expect(words(read(0))).toEqual([
      "put a=a.. @1",
      "put b=b.. @2",
      "put c=c.. @3",
      "put d=d.. @4",
      "to 4",
    ]);
    expect(words(read(0, { changes: 100, bytes: 150_000 }))).toHaveLength(3);
  });

  test("are kept for a while after an overwrite, and then only the value is dropped", async () => {
    for (const value of ["1", "2", "3"]) await fixture.put("k", large(value));
    expect(words(read(0))).toEqual(
      ["put k=?@1", "put k=2.. @2", "put k=3.. @3", "to 3"].map((line) =>
        line.replace("?@", "? @"),
      ),
    );
  });

  test("are not confused when one command writes several to one key", async () => {
    const put = (key: string, value: string) =>
      ({ type: "put", key: Buffer.from(key), value: Buffer.from(value), ttlMs: 0 }) as const;
    const operations = [put("k", large("1")), put("k", large("2"))];
    await fixture.run({ type: "batch", keyspace: 1, operations });
    for (const key of ["a", "b"]) await fixture.put(key, large(key));
    expect(words(read(0)).slice(0, 2)).toEqual(["put k=? @1", "put k=2.. @1"]);
  });

  test("survive a clean stop, and are included in a snapshot up to its limit", async () => {
    for (const key of ["a", "b", "c"]) await fixture.put(key, large(key));
    const all = words(read(0));
    await fixture.machine.close();
    fixture = await fixture.reopen(few());
    expect(words(read(0))).toEqual(all);
    await fixture.put("d", "1");
    const { index, bytes } = await fixture.snapshot();
    fixture = await MachineFixture.open(undefined, few());
    await fixture.restore(index, bytes);
    expect(words(read(3))).toEqual(["put d=1 @4", "to 4"]);
    expect(words(read(0))).toEqual(["compacted 3"]);
  });
});

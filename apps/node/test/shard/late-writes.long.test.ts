/** A shard answers from its buffer and writes its store later; the log covers the gap. */
import assert from "node:assert/strict";
import { MemoryFileSystem, SeededRandom } from "@titan/bitcask/testing";
import type { Command } from "@titan/raft";
import { expect, test } from "vitest";
import { toStoreKey } from "../../src/model/kv/keyspace.js";
import { groupOfShard } from "../../src/model/map/cluster-map.js";
import { newWorld, putCommand } from "../support/shard-calls.js";
import { commandOfEverySort } from "../support/shard-commands.js";
import { MachineFixture } from "../support/shard-machine.js";
import { LIMITS, LINEARIZABLE } from "../support/shard-world.js";

const COUNT = {
  type: "increment",
  keyspace: 1,
  key: Buffer.from("n"),
  delta: 1,
  ttlMs: 0,
} as const;
const CUT_OFTEN = { compaction: { checkpointEntries: 8, keepEntries: 0 } };
const storeKey = (name: string): Uint8Array => toStoreKey(1, Buffer.from(name));

test("puts are applied synchronously, and written to the store together a second later", async () => {
  const { machine, clock } = await MachineFixture.open();
  for (let index = 1; index <= 20; index += 1) {
    const command = { index, term: 1, data: putCommand(`k${index}`, "v") } as Command;
    expect(machine.apply([command])).toHaveLength(1);
  }
  expect(machine.stats()).toMatchObject({ keys: 21, writes: { groups: 0 } });
  clock.advance(1000);
  await expect.poll(() => machine.stats()).toMatchObject({ keys: 21, writes: { groups: 1 } });
});

test("scans and the count of keys are the same whether writes are buffered or stored", async () => {
  const random = new SeededRandom(7);
  const name = (): string => ["a", "ab", "b", "c", "é", "éa", "\u0000"][random.nextInt(7)]!;
  const [late, prompt] = [await MachineFixture.open(), await MachineFixture.open()];
  for (let step = 0; step < 150; step += 1) {
    const type = random.nextInt(3) === 0 ? "delete" : "put";
    const write = { keyspace: 1, key: Buffer.from(name()), value: Buffer.of(step), ttlMs: 0 };
    const bound = ["gt", "gte", "lt", "prefix"][random.nextInt(4)]!;
    const range = { gte: storeKey(""), [bound]: storeKey(name()), reverse: step % 2 === 0 };
    const look = ({ machine }: MachineFixture) => [
      [...machine.db.entriesSync(range)].map(({ key, value }) => Buffer.concat([key, value])),
      [...machine.db.keysSync(range)].map((key) => Buffer.from(key)),
      machine.stats()?.keys,
    ];
    for (const fixture of [late, prompt]) await fixture.run({ type, ...write });
    await prompt.machine.sync();
    assert.deepEqual(look(late), look(prompt));
    if (step % 7 === 6) await late.machine.sync();
  }
});

test("a scan sees a consistent state while the write buffer changes and is flushed", async () => {
  const fixture = await MachineFixture.open();
  await fixture.put("b", "1");
  await fixture.machine.sync();
  for (const key of ["a", "c"]) await fixture.put(key, "1");
  const seen: string[] = [];
  for (const { value } of fixture.machine.db.entriesSync({ gte: storeKey("") })) {
    seen.push(String.fromCodePoint(value.at(-1) ?? 0));
    for (const key of ["b", "c", "d"]) await fixture.put(key, "2");
    await fixture.machine.sync();
  }
  expect(seen).toEqual(["1", "1", "1"]);
});

test("a shard killed between its log write and its store write replays to the same results and records", async () => {
  const fixture = await MachineFixture.open();
  let again = await MachineFixture.open();
  const answers: Uint8Array[] = [];
  for (let number = 0; number < 48; number += 1) {
    if (number % 10 === 0) await again.machine.sync();
    answers.push(...(await fixture.runAll([commandOfEverySort(number)])));
    again = await MachineFixture.open(again.fileSystem.crash());
    const lost = fixture.log.slice(again.index);
    assert.deepEqual(await again.machine.apply(lost), answers.slice(again.index));
    assert.deepEqual(again.records(), fixture.records());
  }
});

test("each write is applied once when all replicas lose power during log compaction", async () => {
  const world = newWorld(CUT_OFTEN);
  await world.found(3);
  let total = 0;
  for (const writes of [3, 4, 7, 8, 9]) {
    for (let at = 0; at < writes; at += 1) await world.run1(COUNT);
    total += writes;
    const remains = await Promise.all([1, 2, 3].map((id) => world.kill(id)));
    for (const [at, left] of remains.entries()) await world.start(at + 1, undefined, left);
    for (const { replica } of world.nodes.values()) {
      expect(await world.get(replica, "n")).toBe(String(total));
    }
  }
  expect(world.node(1).log.storage(groupOfShard(0)).firstIndex()).toBeGreaterThan(16);
});

test.each([
  ["write", "ENOSPC"],
  ["write", "EIO"],
  ["sync", "EIO"],
] as const)("the log is not compacted when the store's %s fails with %s", async (kind, code) => {
  const world = newWorld(CUT_OFTEN);
  await world.found(1);
  const { fileSystem, log } = world.node(1);
  fileSystem.faults.add({ fault: { type: "error", code }, kind, path: /shards/u, times: 1000 });
  for (let at = 0; at < 7; at += 1) await world.run1(COUNT);
  await world.run(20);
  expect(log.storage(groupOfShard(0)).firstIndex()).toBe(2);
  const again = await world.start(1, undefined, await world.kill(1));
  expect(await world.get(again, "n")).toBe("7");
});

test("a store that is older than the start of its compacted log is refused", async () => {
  const world = newWorld(CUT_OFTEN);
  await world.found(1);
  const fileSystem = new MemoryFileSystem();
  for (let at = 0; at < 10; at += 1) await world.run1(COUNT);
  const { log } = await world.kill(1);
  await expect(world.start(1, undefined, { log, fileSystem })).rejects.toMatchObject({
    code: "RAFT_HOST_STATE_MISMATCH",
  });
});

test("a pinned snapshot includes buffered writes, even on a full disk", async () => {
  const world = newWorld();
  const [replica] = await world.found(1);
  await world.put("a", "1");
  const { view } = await world.settled(replica!.pin(LINEARIZABLE, LIMITS));
  await world.put("b", "x".repeat(20_000));
  expect([view.has(storeKey("a")), view.has(storeKey("b"))]).toEqual([true, false]);
  view.release();
  world.node(1).fileSystem.capacityBytes = 0;
  const late = await world.settled(replica!.pin(LINEARIZABLE, LIMITS));
  expect(late.view.has(storeKey("b"))).toBe(true);
  late.view.release();
  expect(await world.get(replica!, "b")).toHaveLength(20_000);
});

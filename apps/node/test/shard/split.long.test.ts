import { FakeMachine, ManualClock, MemoryFileSystem, SeededRandom } from "@titan/bitcask/testing";
import type { Command } from "@titan/raft";
import { tokenOf } from "@titan/ring";
import { describe, expect, test } from "vitest";
import {
  type CommandBody,
  decodeCommand,
  decodeResult,
  encodeCommand,
  type ShardCommand,
} from "../../src/shard/commands/command-codec.js";
import { ShardMachine, type ShardMachineDeps } from "../../src/shard/shard-machine.js";
import { resolveShardOptions } from "../../src/shard/shard-options.js";
import { storeRange } from "../../src/shard/state/buffered-store.js";
import { filterOf, ownedRows } from "../../src/shard/state/key-filter.js";
import { ShardDirectory } from "../../src/shard/store/shard-directory.js";

const END = 2n ** 64n;
const KEYS = Array.from({ length: 40 }, (_, at) => `k${100 + at}`);
const LOWER = KEYS.filter((key) => tokenOf(key) < END / 2n);
const UPPER = KEYS.filter((key) => tokenOf(key) >= END / 2n);
const NONE = new Uint8Array(0);
const ALL = { keyspace: 1, from: NONE, afterFrom: false, to: NONE, reverse: false };
const SESSION = Buffer.from("session");
const SEAL = { type: "seal", child: 1, epoch: 7, start: 0n, middle: END / 2n, end: END } as const;
const WRONG_SHARD = { code: "WRONG_SHARD", outcome: "not-applied" };
const take = (limit: number, holdMs: number) =>
  ({ type: "take", range: ALL, limit, maxBytes: 1e6, holdMs, phase: "whole", plan: [] }) as const;
const put = (key: string, ttlMs = 0) =>
  ({ type: "put", keyspace: 1, key: Buffer.from(key), value: Buffer.from(key), ttlMs }) as const;
const writeId = (sequence: number) => ({ sessionId: SESSION, sequence, acknowledgedBelow: 0 });

let nextPid = 1;

/** A replica without a group. Its clones go to the same disk. */
class Replica {
  readonly machine: ShardMachine;
  readonly #disk: MemoryFileSystem;
  readonly #index: "memory" | "disk";
  #applied = 0;
  canClone = true;

  private constructor(disk: MemoryFileSystem, shard: number, index: "memory" | "disk") {
    this.#disk = disk;
    this.#index = index;
    const ports = { clock: new ManualClock(), random: new SeededRandom(1), fileSystem: disk };
    const keepClone: ShardMachineDeps["keepClone"] = async ({ child }, copy) => {
      if (!this.canClone) throw new Error("no space");
      const directory = new ShardDirectory(disk, `/shards/${child}`);
      await directory.open();
      const { number, path } = await directory.begin();
      await copy(path);
      await directory.take(number);
    };
    this.machine = new ShardMachine({
      shard,
      isChild: shard > 0,
      directory: `/shards/${shard}`,
      ports: { ...ports, processes: new FakeMachine().start(nextPid++) },
      options: resolveShardOptions({ store: { index } }),
      keepClone,
    });
  }

  static async open(index: "memory" | "disk", disk = new MemoryFileSystem(), shard = 0) {
    const replica = new Replica(disk, shard, index);
    replica.#applied = await replica.machine.open();
    return replica;
  }

  openChild(shard: number): Promise<Replica> {
    return Replica.open(this.#index, this.#disk, shard);
  }

  async runAll(commands: readonly (Partial<ShardCommand> & { body: CommandBody })[]) {
    const { generation } = this.machine;
    const batch = commands.map((command) => {
      const data = encodeCommand({ atMs: 1_000, writeId: undefined, generation, ...command });
      this.#applied += 1;
      return { index: this.#applied, term: 1, data } as unknown as Command;
    });
    return this.machine.apply(batch);
  }

  async run(body: CommandBody, more: Partial<ShardCommand> = {}) {
    const [result] = await this.runAll([{ body, ...more }]);
    return decodeResult(result ?? NONE);
  }

  /** Seals and unseals in one batch, as a replica that is catching up does. */
  async split(seal: Extract<CommandBody, { type: "seal" }> = SEAL): Promise<Replica> {
    const revision = this.machine.revision + 1;
    await this.runAll([{ body: seal }, { body: { type: "unseal", revision, isPublished: true } }]);
    return this.openChild(seal.child);
  }

  async trim(): Promise<number> {
    let commands = 0;
    for (; this.machine.layout?.trim !== undefined; commands += 1) await this.run({ type: "trim" });
    return commands;
  }

  get keys(): string[] {
    const keys = this.machine.db.keysSync(storeRange(ALL));
    return Array.from(keys, (key) => Buffer.from(key.subarray(2)).toString());
  }

  get storedKeys(): number {
    return (this.machine.stats()?.keys ?? 0) - this.machine.ownRecords;
  }

  get hasFirstFile(): Promise<boolean> {
    return this.#disk.stat("/shards/0/store-1/0000000001.data").then(Boolean);
  }

  changesAfter(revision: number): string[] {
    const history = this.machine.changes(revision, { changes: 1e6, bytes: 1e9 });
    if (history.type !== "changes") throw new Error("the history is compacted");
    return history.changes.map(({ kind, key }) => `${kind} ${Buffer.from(key).toString()}`);
  }
}

async function filled(index: "memory" | "disk" = "memory", ttlMs = 0): Promise<Replica> {
  const replica = await Replica.open(index);
  await replica.run({ type: "open-session", sessionId: SESSION, idleTimeoutMs: 1e9 });
  await replica.runAll(KEYS.map((key) => ({ body: put(key, ttlMs) })));
  return replica;
}

describe.each(["memory", "disk"] as const)("with a %s index", (index) => {
  test("after a split, each shard immediately shows only its own keys, and removes the rest without events", async () => {
    const parent = await filled(index, 5_000);
    await parent.run(take(KEYS.length, 2_000));
    const sealedAt = parent.machine.revision + 1;
    const child = await parent.split();
    expect(child.machine.revision).toBe(sealedAt);
    expect(parent.machine.layout?.children).toEqual([{ shard: 1, revision: sealedAt }]);
    for (const [half, keys] of [
      [parent, LOWER],
      [child, UPPER],
    ] as const) {
      expect(half.machine.state.transactions.lastCommit).toBe(sealedAt);
      expect([half.keys, half.storedKeys]).toEqual([keys, KEYS.length]);
      await half.trim();
      expect([half.keys, half.storedKeys]).toEqual([keys, keys.length]);
      expect(half.machine.holds.size).toBe(keys.length);
      expect(half.machine.state.head.expiring).toBe(keys.length);
      expect(half.changesAfter(sealedAt)).toEqual([]);
    }
  });

  test("a shard can split again before the leftover keys of its last split are removed", async () => {
    const parent = await filled(index);
    const child = await parent.split();
    const upper = { start: END / 2n, middle: (3n * END) / 4n };
    const grandchild = await child.split({ ...SEAL, child: 2, ...upper });
    for (const one of [child, grandchild]) await one.trim();
    expect(grandchild.keys).toEqual(KEYS.filter((key) => tokenOf(key) >= upper.middle));
    expect([...child.keys, ...grandchild.keys].sort()).toEqual(UPPER);
    expect(child.storedKeys + grandchild.storedKeys).toBe(UPPER.length);
  });
});

test("range commands affect only the shard's own keys while a split's leftover keys are still stored", async () => {
  const commands = [
    ["expire", { type: "expire" }, 9_000],
    ["delete", { type: "drop-keyspace", keyspace: 1 }, 0],
    ["delete", { type: "delete-range", range: ALL }, 0],
    ["delete", take(KEYS.length, 0), 0],
  ] as const;
  for (const [kind, body, atMs] of commands) {
    const child = await (await filled("memory", 5_000)).split();
    const { revision } = child.machine;
    await child.run(body, { atMs });
    expect(child.changesAfter(revision)).toEqual(UPPER.map((key) => `${kind} ${key}`));
    await child.trim();
    expect([child.storedKeys, child.machine.state.head.expiring]).toEqual([0, 0]);
  }
});

test("usage counts only the shard's own keys, before and after a split's leftover keys are removed", async () => {
  const parent = await filled();
  const keysOf = () => {
    while (parent.machine.usage?.countSlice());
    return parent.machine.usage?.of(1)?.keys;
  };
  parent.machine.usage?.track(new Set([1]));
  expect(keysOf()).toBe(KEYS.length);
  await parent.split();
  expect(keysOf()).toBe(LOWER.length);
  await parent.trim();
  expect(keysOf()).toBe(LOWER.length);
});

test("a write is refused without using up its ID if the shard is sealed for a split or has split since", async () => {
  const parent = await filled();
  const write = (generation: number) =>
    parent.run(put(LOWER[0] as string), { writeId: writeId(1), generation });
  await parent.run(SEAL);
  const { revision } = parent.machine;
  await expect(write(0)).rejects.toMatchObject(WRONG_SHARD);
  await expect(parent.run({ type: "expire" })).rejects.toMatchObject(WRONG_SHARD);
  await parent.run({ type: "unseal", revision: revision - 1, isPublished: true });
  expect(parent.machine.isSealed).toBe(true);
  await parent.run({ type: "unseal", revision, isPublished: true });
  await expect(write(0)).rejects.toMatchObject({ ...WRONG_SHARD, metadata: { generation: "1" } });
  await expect(parent.run(SEAL, { generation: 0 })).rejects.toMatchObject(WRONG_SHARD);
  expect(await write(1)).toEqual({ type: "put", revision: parent.machine.revision });
});

test("a cancelled split leaves the shard as it was", async () => {
  const parent = await filled();
  await parent.run(SEAL);
  await parent.run({ type: "unseal", revision: parent.machine.revision, isPublished: false });
  await parent.run(put(UPPER[0] as string), { generation: 0 });
  expect([parent.keys, await parent.trim()]).toEqual([KEYS, 0]);
});

test("a shard cannot be sealed for a split while a transaction is prepared", async () => {
  const parent = await filled();
  const part = { keyspace: 1, responseBytes: 100, compares: [], otherwise: [], ranges: [] };
  const head = { id: SESSION, home: 9, mayWait: false, skipIfFalse: false, patienceMs: 100 };
  await parent.run({ type: "prepare", ...head, ...part, then: [put("x")], credit: undefined });
  expect(await parent.run(SEAL)).toEqual({ type: "seal", isSealed: false });
  expect(parent.machine.isSealed).toBe(false);
});

test("a new shard returns its parent's results for retried writes, and keeps acknowledgements on restart", async () => {
  const parent = await filled();
  const write = put(UPPER[0] as string);
  const first = await parent.run(write, { writeId: writeId(1) });
  const child = await parent.split();
  expect(await child.run(write, { writeId: writeId(1) })).toEqual(first);
  await child.run(write, { writeId: { ...writeId(2), acknowledgedBelow: 2 } });
  await child.machine.close();
  const again = (await parent.openChild(1)).run(write, { writeId: writeId(1) });
  await expect(again).rejects.toMatchObject({ code: "ALREADY_ANSWERED" });
});

test("cloning a sealed shard at different log indexes gives the same new shard", async () => {
  const recordsOfChild = async (refused: number): Promise<string[]> => {
    const parent = await filled();
    parent.canClone = false;
    await parent.run(SEAL);
    for (let at = 0; at < refused; at += 1) await parent.runAll([{ body: put("x"), atMs: 5_000 }]);
    await parent.machine.clone().catch(() => undefined);
    parent.canClone = true;
    await parent.machine.clone();
    const records = (await parent.openChild(1)).machine.db.entriesSync({});
    return Array.from(records, ({ key, value }) => Buffer.concat([key, value]).toString("hex"));
  };
  expect(await recordsOfChild(3)).toEqual(await recordsOfChild(0));
});

test("a new shard whose cloned store is missing counts as lost instead of replaying its log", async () => {
  const child = await Replica.open("memory", new MemoryFileSystem(), 1);
  await child.runAll([{ body: put("x") }]);
  expect(child.machine.loss).toMatchObject({ code: "CORRUPT" });
});

test("a replica audit does not retain the data files of keys that were removed after a split", async () => {
  const parent = await Replica.open("memory");
  const keys = Array.from({ length: 600 }, (_, at) => `${at}`.padEnd(8_000, "k"));
  await parent.runAll(keys.map((key) => ({ body: put(key) })));
  await parent.split();
  // The clock stands still, so a digest never gets past its first pause.
  await parent.run({ type: "checksum" });
  await parent.trim();
  expect(await parent.hasFirstFile).toBe(true);
  await parent.machine.reclaim();
  await expect.poll(() => parent.hasFirstFile).toBe(false);
});

test("each cleanup command after a split does bounded work, whether or not it finds leftover keys", async () => {
  const parent = await Replica.open("memory");
  const keys = Array.from({ length: 4_200 }, (_, at) => `{${UPPER[0]}}${at}`);
  await parent.runAll(keys.map((key) => ({ body: put(key) })));
  const child = await parent.split();
  expect([await parent.trim(), await child.trim()]).toEqual([5, 2]);
  expect([parent.storedKeys, child.storedKeys]).toEqual([0, keys.length]);
});

test.each([false, true])(
  "a scan seeks past a hash tag that belongs to another shard (reverse: %s)",
  async (reverse) => {
    const parent = await Replica.open("memory");
    const own = ["a", "q", "r"].map((prefix) => `${prefix}{${LOWER[0]}}`);
    const foreign = Array.from({ length: 500 }, (_, at) => `q0{${UPPER[0]}}${at}`);
    await parent.runAll([...own, ...foreign].map((key) => ({ body: put(key) })));
    await parent.split();
    let examined = 0;
    const owns = (key: Uint8Array) =>
      ++examined > 0 && filterOf(parent.machine.layout)?.(key) === true;
    const rows = ownedRows(owns, storeRange({ ...ALL, reverse }), (part) =>
      parent.machine.state.allKeys(part),
    );
    const found = Array.from(rows, (key) => Buffer.from(key.subarray(2)).toString());
    expect(found).toEqual(reverse ? own.toReversed() : own);
    expect(examined).toBeLessThan(40);
  },
);

test("a split generation of 0 adds no bytes to an encoded command", () => {
  const command = { body: put("x"), atMs: 1, writeId: writeId(1) };
  expect(encodeCommand({ ...command, generation: 0 })).toEqual(encodeCommand(command));
  expect(decodeCommand(encodeCommand({ ...command, generation: 300 }))).toMatchObject({
    generation: 300,
    writeId: { sequence: 1 },
  });
});

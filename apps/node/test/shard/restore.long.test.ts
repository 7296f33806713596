import { isChange, MemoryFileSystem } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { StoreFailure } from "../../src/cluster/control/store-failure.js";
import { silentLogger } from "../../src/model/logger.js";
import { removeShardDirectory, ShardDirectory } from "../../src/shard/store/shard-directory.js";
import { MachineFixture } from "../support/shard-machine.js";

async function filled(count: number, prefix: string): Promise<MachineFixture> {
  const fixture = await MachineFixture.open();
  for (let at = 0; at < count; at += 1) await fixture.put(`${prefix}${at}`, "v".repeat(100));
  return fixture;
}

async function names(fileSystem: MemoryFileSystem): Promise<readonly string[]> {
  return [...(await fileSystem.list("/data/shards/0"))].sort();
}

test("a restored state has the snapshot's index, and the old store is deleted", async () => {
  const source = await filled(30, "s");
  const { index, bytes } = await source.snapshot();
  const target = await filled(3, "t");
  await target.restore(index + 5, bytes);
  expect(target.machine.appliedIndex).toBe(index + 5);
  expect(target.records()).toEqual(source.records());
  expect(await names(target.fileSystem)).toEqual(["current", "store-2"]);
});

test("reading a snapshot leaves no files behind, whether it completes or is aborted", async () => {
  const source = await filled(30, "s");
  await source.snapshot();
  const { chunks } = await source.machine.snapshot();
  for await (const _ of chunks) break;
  expect(await names(source.fileSystem)).toEqual(["current", "store-1"]);
});

test("a partial snapshot left by a crash is removed at the next open", async () => {
  const source = await filled(30, "s");
  await source.machine.snapshot();
  expect(await names(source.fileSystem)).toContain("checkpoint-2");
  await source.machine.sync();
  const again = await MachineFixture.open(source.fileSystem.crash());
  expect(await names(again.fileSystem)).toEqual(["current", "store-1"]);
});

test("a snapshot with any corrupt byte is refused, and the state is unchanged", async () => {
  const source = await filled(3, "s");
  const { index, bytes } = await source.snapshot();
  const target = await filled(3, "t");
  const before = target.records();
  // Every byte of what frames it, and some of what is in the files.
  for (let at = 0; at < bytes.length; at += at < 300 || at > bytes.length - 100 ? 1 : 7) {
    const wrong = Buffer.from(bytes);
    wrong[at] = (wrong[at] ?? 0) ^ 0x5a;
    await expect(target.restore(index, wrong)).rejects.toThrow("damaged");
  }
  for (const cut of [0, 3, 20, bytes.length - 1]) {
    await expect(target.restore(index, bytes.subarray(0, cut))).rejects.toThrow("damaged");
  }
  const more = Buffer.concat([bytes, Buffer.from("x")]);
  await expect(target.restore(index, more)).rejects.toThrow("trailing bytes");
  expect(target.records()).toEqual(before);
  expect(await names(target.fileSystem)).toEqual(["current", "store-1"]);
  await target.put("t9", "still works");
});

test("a snapshot with a file name that points outside the directory is refused", async () => {
  const source = await filled(1, "s");
  const { index, bytes } = await source.snapshot();
  const at = bytes.indexOf(".data");
  expect(at).toBeGreaterThan(0);
  const wrong = Buffer.from(bytes);
  wrong.write("/", at, "latin1");
  const target = await filled(1, "t");
  await expect(target.restore(index, wrong)).rejects.toThrow("invalid file name");
});

test("a power cut at any point of a restore leaves the old state or the new one", async () => {
  const source = await filled(12, "s");
  const { index, bytes } = await source.snapshot();
  const seen = new Set<string>();
  let isDone = false;
  for (let cutAt = 1; !isDone; cutAt += 1) {
    const target = await filled(4, "t");
    await target.machine.sync();
    const old = target.records();
    let changes = 0;
    target.fileSystem.onOperation = (operation) => {
      changes += isChange(operation) ? 1 : 0;
      if (changes === cutAt) target.fileSystem.cutPower();
    };
    isDone = await target.restore(index, bytes).then(
      () => true,
      () => false,
    );
    const decisions = target.fileSystem.crashDecisions();
    const disk = target.fileSystem.snapshot();
    for (const choice of [[], decisions.map(({ options }) => options - 1)]) {
      const again = await MachineFixture.open(new MemoryFileSystem({}, disk.clone()).crash(choice));
      const isNew = again.machine.appliedIndex === index;
      expect(again.records()).toEqual(isNew ? source.records() : old);
      seen.add(isNew ? "new" : "old");
    }
  }
  expect([...seen].sort()).toEqual(["new", "old"]);
});

test("any failed sync during a restore stops the node, with the old state or the new one", async () => {
  const source = await filled(12, "s");
  const { index, bytes } = await source.snapshot();
  for (let skip = 0; ; skip += 1) {
    const target = await filled(4, "t");
    await target.machine.sync();
    const old = target.records();
    const fault = { type: "error", code: "EIO" } as const;
    target.fileSystem.faults.add({ kind: ["sync", "sync-directory"], skip, fault });
    const failure = new StoreFailure(silentLogger);
    const isDone = await target.restore(index, bytes).then(
      () => true,
      (error: unknown) => failure.failBy(error),
    );
    if (isDone === true) return expect(skip).toBeGreaterThan(3);
    expect(failure.hasFailed, `sync ${skip}`).toBe(true);
    const again = await MachineFixture.open(new MemoryFileSystem({}, target.fileSystem.snapshot()));
    expect(again.records()).toEqual(again.machine.appliedIndex === index ? source.records() : old);
  }
});

test("a removed replica directory opens as empty, even if the removal was interrupted", async () => {
  const fixture = await filled(4, "s");
  await fixture.machine.close();
  const half = fixture.fileSystem;
  await removeShardDirectory(half, "/data/shards/0");
  expect(await half.stat("/data/shards/0")).toBeUndefined();
  await removeShardDirectory(half, "/data/shards/0");
  const again = await MachineFixture.open(half);
  expect(again.machine.appliedIndex).toBe(0);
  expect(again.records()).toEqual([]);
});

test("a retried removal deletes no store until the deletion of the file `current` is durable", async () => {
  const { machine, fileSystem } = await filled(4, "s");
  await machine.close();
  const fault = { type: "error", code: "EMFILE" } as const;
  for (let attempt = 0; attempt < 2; attempt++) {
    fileSystem.faults.add({ kind: "sync-directory", path: /shards\/0$/, fault });
    await expect(removeShardDirectory(fileSystem, "/data/shards/0")).rejects.toThrow("EMFILE");
    expect(await names(fileSystem)).toContain("store-1");
  }
});

test("opening a replica deletes no leftover store until the file `current` is durable", async () => {
  const { machine, fileSystem } = await filled(4, "s");
  await machine.close();
  await fileSystem.makeDirectory("/data/shards/0/store-7");
  const fault = { type: "error", code: "EMFILE" } as const;
  fileSystem.faults.add({ kind: "sync-directory", path: /shards\/0$/, fault });
  const directory = new ShardDirectory(fileSystem, "/data/shards/0");
  await expect(directory.open()).rejects.toThrow("EMFILE");
  expect(await names(fileSystem)).toContain("store-7");
  await directory.open();
  expect(await names(fileSystem)).not.toContain("store-7");
});

test("a damaged lock in a shard's store does not keep the replica from opening", async () => {
  const fixture = await filled(3, "k");
  await fixture.machine.sync();
  const disk = new MemoryFileSystem({}, fixture.fileSystem.snapshot());
  disk.flipBit("/data/shards/0/store-1/lock", 20, 0);
  expect((await MachineFixture.open(disk)).records()).toEqual(fixture.records());
});

test("running out of descriptors during a restore does not count as a failed sync or stop the node", async () => {
  const { index, bytes } = await (await filled(12, "s")).snapshot();
  const target = await filled(4, "t");
  const fault = { type: "error", code: "EMFILE" } as const;
  target.fileSystem.faults.add({ kind: "sync-directory", path: /shards\/0$/, fault });
  const error = await target.restore(index, bytes).catch((failure) => failure);
  expect(error).toMatchObject({ code: "EMFILE" });
  const failure = new StoreFailure(silentLogger);
  failure.failBy(error);
  expect(failure.hasFailed).toBe(false);
});

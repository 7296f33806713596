import type { ProcessTable } from "@titan/bitcask";
import { FakeMachine, MemoryFileSystem } from "@titan/bitcask/testing";
import { KvExtensionServiceDefinition } from "@titan/proto";
import { freeAddresses } from "@titan/testkit";
import { createClient } from "nice-grpc";
import { HealthDefinition } from "nice-grpc-server-health";
import { expect, onTestFinished, test, vi } from "vitest";
import { MetaMachine } from "../src/cluster/control/meta-group.js";
import { startNode } from "../src/index.js";
import { nodePorts } from "../src/model/store-ports.js";
import { type ProcessIo, runCommand } from "../src/wiring/command.js";
import { partsOf } from "../src/wiring/running-node.js";
import { failureOf, refusalOf } from "./support/rich-error.js";
import { bytes, connect, type TestClient } from "./support/test-node.js";

/** Runs `body` with a node whose disk is `fileSystem`. */
async function withDisk(
  fileSystem: MemoryFileSystem,
  body: (client: TestClient & { node: Awaited<ReturnType<typeof startNode>> }) => Promise<void>,
  processes: ProcessTable = nodePorts().processes,
): Promise<void> {
  const node = await startNode({
    grpcAddr: "127.0.0.1:0",
    dataDir: "/data",
    shards: 16,
    shutdownTimeout: "2s",
    ports: { fileSystem, processes },
  });
  const client = connect(node.address);
  try {
    await body({ ...client, node });
  } finally {
    client.channel.close();
    await node.close().catch(() => undefined);
  }
}

/** Waits until a shard has written a value from its buffer to its store. */
async function untilStored(disk: MemoryFileSystem, stored: Buffer): Promise<void> {
  const holds = (path: string): boolean =>
    path.endsWith(".data") && Buffer.from(disk.contents(path)).includes(stored);
  await expect.poll(() => disk.paths().some(holds)).toBe(true);
}

/** A process that hears no signal and prints nothing. */
const silentIo: ProcessIo = {
  environment: {},
  stdout: { write: () => true },
  stderr: { write: () => true },
  onSignal: () => undefined,
  onReload: () => undefined,
  onParentGone: () => undefined,
  sendToParent: () => undefined,
  exit: (code) => {
    throw new Error(`exit ${code}`);
  },
};
const key = bytes("k");
const value = bytes("v");

test("acknowledged writes survive a power cut, and revisions keep increasing", async () => {
  const disk = new MemoryFileSystem();
  let after = disk;
  let last = 0;
  const machine = new FakeMachine();
  const write = async ({ kv }: TestClient) => {
    last = (await kv.put({ key, value })).revision;
    after = disk.crash();
  };
  await withDisk(disk, write, machine.start(1));
  machine.kill(1);
  const check = async ({ kv }: TestClient) => {
    expect(await kv.get({ key })).toMatchObject({ found: true, revision: last });
    expect((await kv.put({ key, value })).revision).toBeGreaterThan(last);
  };
  await withDisk(after, check, machine.start(2));
});

test("after a failed sync, the node acknowledges nothing more and reports its failure", async () => {
  const disk = new MemoryFileSystem();
  await withDisk(disk, async ({ kv, channel, node }) => {
    await kv.put({ key, value });
    disk.faults.add({ kind: "sync", fault: { type: "error", code: "EIO" } });
    expect(await failureOf(kv.put({ key, value: bytes("2") }))).toMatchObject({
      status: "UNAVAILABLE",
      reason: "STORE_FAILED",
      metadata: { outcome: "unknown" },
    });
    // Later syncs of this disk would succeed, but nobody asks for one.
    expect(await failureOf(kv.put({ key, value: bytes("3") }))).toMatchObject({
      reason: "STORE_FAILED",
      metadata: { outcome: "not-applied" },
    });
    expect(await failureOf(kv.get({ key }))).toMatchObject({ reason: "STORE_FAILED" });
    const health = createClient(HealthDefinition, channel);
    expect(await health.check({ service: "titan.v1.KvService" })).toEqual({ status: 2 });
    expect(await node.storeFailed).toMatchObject({ code: "NODE_STORE_FAILED" });
  });
});

test("a failed read in the meta group stops the node, and is not reported as a failed write", async () => {
  await withDisk(new MemoryFileSystem(), async ({ kv, node }) => {
    const apply = vi.spyOn(MetaMachine.prototype, "apply").mockImplementation(() => {
      throw Object.assign(new Error("EIO: i/o error, read"), { code: "EIO" });
    });
    onTestFinished(() => apply.mockRestore());
    const change = { type: "pause-balancer", isPaused: true } as const;
    await expect(
      partsOf(node).cluster.meta.change(change, { timeoutMs: 5_000 }),
    ).rejects.toMatchObject({ code: "STORE_FAILED" });
    const { code, message } = await node.storeFailed;
    expect(code).toBe("NODE_STORE_FAILED");
    expect(message).toMatch(/^a disk error stopped the group that stores the cluster map/);
    await expect(kv.get({ key })).rejects.toMatchObject({ details: message });
  });
});

test("on a nearly full disk, writes are refused with a retry hint until space is freed, but reads and deletes work", async () => {
  const disk = new MemoryFileSystem();
  await withDisk(disk, async ({ kv, channel }) => {
    await kv.put({ key, value });
    for (const name of ["gone", "job1", "job2"]) await kv.put({ key: bytes(name), value });
    const { revision } = await kv.get({ key });
    disk.capacityBytes = 200 * 1024 * 1024;
    // The node looks once in a while.
    await expect
      .poll(() => refusalOf(kv.put({ key, value })))
      .toMatchObject({
        status: "RESOURCE_EXHAUSTED",
        reason: "DISK_FULL",
        retryMs: 5000,
        metadata: { outcome: "not-applied" },
      });
    expect((await kv.get({ key })).revision).toBeGreaterThanOrEqual(revision);
    expect(await kv.delete({ key: bytes("gone") })).toMatchObject({ existed: true });
    const ranges = createClient(KvExtensionServiceDefinition, channel);
    const range = { prefix: bytes("job") };
    expect((await ranges.take({ range })).entries).toHaveLength(1);
    expect(await ranges.deleteRange({ range })).toMatchObject({ deleted: 1 });
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    await expect.poll(() => refusalOf(kv.put({ key, value: bytes("3") }))).toBeUndefined();
    expect(Buffer.from((await kv.get({ key })).value).toString()).toBe("3");
  });
});

test("a full store blocks its shard, without losing or duplicating a write", async () => {
  const disk = new MemoryFileSystem();
  await withDisk(disk, async ({ kv }) => {
    await kv.put({ key, value: bytes("0") });
    const full = { type: "error", code: "ENOSPC" } as const;
    disk.faults.add({ kind: "write", path: /shards/, fault: full });
    // This fills the shard's buffer, so the next write has to wait for the store.
    await kv.put({ key, value: Buffer.alloc(70_000) });
    await kv.put({ key, value: bytes("0") });
    const calls = Array.from({ length: 20 }, (_, i) =>
      kv.compareAndSet({
        key,
        expected: { $case: "value", value: bytes(`${i}`) },
        update: { $case: "newValue", value: bytes(`${i + 1}`) },
      }),
    );
    const results = await Promise.allSettled(calls);
    const applied = results.filter(
      (result) => result.status === "fulfilled" && result.value.applied,
    ).length;
    const now = Number(Buffer.from((await kv.get({ key })).value).toString());
    expect(now).toBe(applied);
  });
});

test("a damaged record is reported, and the others are served", async () => {
  const disk = new MemoryFileSystem();
  await withDisk(disk, async ({ kv }) => {
    const damaged = Buffer.from("the damaged value");
    await kv.put({ key: bytes("bad"), value: damaged });
    await kv.put({ key, value });
    await untilStored(disk, damaged);
    for (const path of disk.paths()) {
      const handle = await disk.open(path, "read");
      const content = Buffer.alloc(await handle.size());
      await handle.read(content, 0);
      await handle.close();
      const at = content.indexOf(damaged);
      if (at >= 0) disk.flipBit(path, at, 0);
    }
    expect(await failureOf(kv.get({ key: bytes("bad") }))).toMatchObject({
      status: "DATA_LOSS",
      reason: "CORRUPT",
      metadata: { file: expect.stringMatching(/^[^/]+$/), offset: expect.stringMatching(/^\d+$/) },
    });
    expect(await kv.get({ key })).toMatchObject({ found: true });
  });
});

test("a failed read is reported, and the next one may succeed", async () => {
  const disk = new MemoryFileSystem();
  await withDisk(disk, async ({ kv }) => {
    const stored = Buffer.from("the stored value");
    await kv.put({ key, value: stored });
    await untilStored(disk, stored);
    disk.faults.add({ kind: "read", fault: { type: "error", code: "EIO" } });
    expect(await failureOf(kv.get({ key }))).toMatchObject({
      status: "UNAVAILABLE",
      reason: "READ_FAILED",
      retryMs: 1000,
    });
    expect(await kv.get({ key })).toMatchObject({ found: true });
  });
});

test("the process exits with code 8 when the disk fails while serving", async () => {
  const fileSystem = new MemoryFileSystem();
  let listening: (address: string) => void = () => undefined;
  const address = new Promise<string>((resolve) => {
    listening = resolve;
  });
  const io: ProcessIo = {
    ...silentIo,
    sendToParent: (message) => listening((message as { address: string }).address),
  };
  const args = ["--grpc-addr", "127.0.0.1:0", "--data-dir", "/data"];
  const ended = runCommand(args, io, { ...nodePorts(), fileSystem });
  const { kv, channel } = connect(await address);
  fileSystem.faults.add({ kind: "sync", fault: { type: "error", code: "EIO" } });
  expect(await failureOf(kv.put({ key, value }))).toMatchObject({ reason: "STORE_FAILED" });
  channel.close();
  expect(await ended).toBe(8);
});

test("a node serves on a file system that cannot sync directories, and warns at startup", async () => {
  const warnings: string[] = [];
  const nothing = () => undefined;
  const warn = (_fields: object, message: string) => void warnings.push(message);
  const node = await startNode({
    grpcAddr: "127.0.0.1:0",
    dataDir: "/data",
    ports: { fileSystem: new MemoryFileSystem({ refuses: { "sync-directory": "EINVAL" } }) },
    logger: { debug: nothing, info: nothing, warn, error: nothing },
  });
  const { kv, channel } = connect(node.address);
  try {
    await kv.put({ key, value });
    expect(await kv.get({ key })).toMatchObject({ found: true });
    expect(warnings).toContainEqual(
      expect.stringContaining("does not support syncing directories"),
    );
  } finally {
    channel.close();
    await node.close();
  }
});

test.each(["sync", "sync-directory"] as const)(
  "a failed %s while a replica opens aborts the start, without a retry",
  async (kind) => {
    const fileSystem = new MemoryFileSystem();
    fileSystem.faults.add({ kind, path: /shards\/0/, fault: { type: "error", code: "EIO" } });
    const addresses = await freeAddresses(4);
    const places = [0, 1].map((at) => ({
      nodeId: `n${at + 1}`,
      grpcAddr: addresses[2 * at]!,
      raftAddr: addresses[2 * at + 1]!,
    }));
    const peers = places.map((place) => Object.values(place).join("@")).join();
    const over = new AbortController();
    const [failing, other] = [fileSystem, new MemoryFileSystem()].map((disk, at) => {
      const options = { ...places[at], peers, dataDir: "/data", shards: 1, signal: over.signal };
      return startNode({ ...options, ports: { fileSystem: disk } });
    });
    onTestFinished(async () => {
      over.abort();
      await (await other!.catch(() => undefined))?.close();
    });
    await expect(failing).rejects.toMatchObject({ code: "NODE_STORE_FAILED" });
    expect(fileSystem.paths()).not.toContain("/data/shards/0/current");
  },
);

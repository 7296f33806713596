import { FakeMachine, MemoryFileSystem } from "@titan/bitcask/testing";
import { freeAddresses } from "@titan/testkit";
import { expect, onTestFinished, test, vi } from "vitest";
import { startNode } from "../src/index.js";
import { bytes, connect } from "./support/test-node.js";

test("a restarted node serves a shard while another is still opening", async () => {
  const [grpcAddr = ""] = await freeAddresses(1);
  const machine = new FakeMachine();
  const start = (fileSystem: MemoryFileSystem, pid: number) => {
    const ports = { fileSystem, processes: machine.start(pid) };
    return startNode({ grpcAddr, raftAddr: "127.0.0.1:0", dataDir: "/data", shards: 2, ports });
  };
  const { kv, channel } = connect(grpcAddr);
  onTestFinished(() => channel.close());
  const entry = { key: bytes("k"), value: bytes("v") };
  const before = new MemoryFileSystem();
  const first = await start(before, 1);
  const { shard, revision } = await kv.put(entry);
  const disk = new MemoryFileSystem({}, before.snapshot());
  await first.close();
  machine.kill(1);

  const list = disk.list.bind(disk);
  let resume: (() => void) | undefined;
  disk.list = async (path) => {
    const isHeld = resume === undefined && path.endsWith(`shards/${1 - shard}`);
    if (isHeld) await new Promise<void>((resolve) => (resume = resolve));
    return list(path);
  };
  const starting = start(disk, 2);
  onTestFinished(async () => {
    resume?.();
    await (await starting).close();
  });
  await vi.waitUntil(() => resume !== undefined, 20_000);
  expect((await kv.put(entry)).revision).toBeGreaterThan(revision);
});

/** A host reaches its snapshots through the directory that it opened. On a real disk. */

import { mkdirSync, mkdtempSync, readdirSync, readlinkSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { freeAddresses } from "@titan/platform";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { nodeHostPorts } from "../../src/host/ports.js";
import { openHost, RaftHost } from "../../src/index.js";
import { openService } from "../../src/service/index.js";
import { MemoryNetwork } from "../../src/transport/memory-network.js";
import { nodePorts, RaftWal } from "../../src/wal/index.js";
import { bytes, JournalMachine } from "../host/support/journal-machine.js";

const compaction = { everyEntries: 10, keepEntries: 1 };
const PATIENCE = { timeout: 60_000 };

async function memberOn(host: RaftHost, close: () => Promise<void>) {
  const stateMachine = new JournalMachine();
  const founders = { voters: [1] };
  const group = await host.openGroup({ group: 1, stateMachine, founders, options: { compaction } });
  await expect.poll(() => host.status().leads, PATIENCE).toBe(1);
  return { write: () => group.propose(bytes("command")), close };
}

/** Each opens a group with one member. */
const OPENERS = {
  async openService(directory: string, address: string, onSnapshotFailed: () => void) {
    const service = await openService({
      nodeId: 1,
      peers: { 1: address },
      directory,
      initial: { count: 0 },
      apply: (state) => ++state.count,
      compaction,
      timeoutMs: PATIENCE.timeout,
      host: { tickMs: 10, minFreeBytes: 1, observer: { onSnapshotFailed } },
    });
    return { write: () => service.execute({}), close: () => service.close() };
  },
  async openHost(directory: string, address: string, onSnapshotFailed: () => void) {
    const { host, close } = await openHost(
      { nodeId: 1, cluster: "test", directory, peers: { 1: address } },
      { host: { tickMs: 10, minFreeBytes: 1, observer: { onSnapshotFailed } } },
    );
    return memberOn(host, close);
  },
  async "RaftHost.start"(directory: string, _address: string, onSnapshotFailed: () => void) {
    const ports = nodePorts();
    const log = await RaftWal.open(join(directory, "log"), ports);
    const snapshots = { fileSystem: ports.fileSystem, directory: join(directory, "snapshots") };
    const transport = new MemoryNetwork().transport(1);
    const host = await RaftHost.start(
      { nodeId: 1, log, transport, ports: nodeHostPorts(), snapshots },
      { tickMs: 10, observer: { onSnapshotFailed } },
    );
    return memberOn(host, async () => {
      await host.close();
      await log.close();
    });
  },
};

const startDirectory = process.cwd();
let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "raft-host-moved-"));
});
afterEach(() => {
  process.chdir(startDirectory);
  rmSync(folder, { recursive: true, force: true });
});

describe.each(Object.entries(OPENERS))("%s", (_, open) => {
  /** Opens `member`, calls `disturb`, and expects snapshots in `home`, from which it restarts. */
  async function expectSnapshotsIn(home: string, disturb: () => void) {
    const [address = ""] = await freeAddresses(1);
    let failures = 0;
    const countFailure = () => {
      failures += 1;
    };
    process.chdir(folder);
    const member = await open("member", address, countFailure);
    try {
      disturb();
      for (let count = 0; count < 30; count += 1) await member.write();
      await expect.poll(() => readdirSync(join(home, "snapshots")), PATIENCE).not.toEqual([]);
    } finally {
      await member.close();
    }
    const restarted = await open(home, address, countFailure);
    await restarted.write();
    await restarted.close();
    expect(failures).toBe(0);
  }

  test("writes snapshots after the program has changed its directory", async () => {
    const elsewhere = join(folder, "elsewhere");
    mkdirSync(elsewhere);
    await expectSnapshotsIn(join(folder, "member"), () => process.chdir(elsewhere));
    expect(readdirSync(elsewhere)).toEqual([]);
  });

  // Only Linux has a path that keeps leading to a moved directory.
  test.runIf(process.platform === "linux")(
    "writes snapshots into its renamed directory, and releases it on closing",
    async () => {
      const moved = join(folder, "moved");
      const stranger = join(folder, "member", "snapshots");
      await expectSnapshotsIn(moved, () => {
        renameSync(join(folder, "member"), moved);
        mkdirSync(stranger, { recursive: true });
      });
      expect(readdirSync(stranger)).toEqual([]);
      expect(openPaths().filter((path) => path.startsWith(moved))).toEqual([]);
    },
  );
});

test("a host closes only once it has removed the snapshots that were replaced", async () => {
  const ports = nodePorts();
  const unlinked: string[] = [];
  const allowed = Promise.withResolvers<void>();
  const unlink = async (path: string) => {
    unlinked.push(path);
    await allowed.promise;
    await ports.fileSystem.unlink(path);
  };
  const fileSystem = new Proxy(ports.fileSystem, {
    get: (target, name) => (name === "unlink" ? unlink : Reflect.get(target, name)?.bind(target)),
  });
  const log = await RaftWal.open(join(folder, "log"), ports);
  const snapshots = { fileSystem, directory: join(folder, "snapshots") };
  const transport = new MemoryNetwork().transport(1);
  const host = await RaftHost.start(
    { nodeId: 1, log, transport, ports: nodeHostPorts(), snapshots },
    { tickMs: 10 },
  );
  const member = await memberOn(host, () => host.close());
  for (let count = 0; count < 10_000 && unlinked.length === 0; count += 1) await member.write();
  const closing = member.close().then(() => "closed");
  expect(await Promise.race([closing, setTimeout(200, "waiting")])).toBe("waiting");
  allowed.resolve();
  await closing;
  await log.close();
});

function openPaths(): string[] {
  return readdirSync("/proc/self/fd").flatMap((descriptor) => {
    try {
      return [readlinkSync(`/proc/self/fd/${descriptor}`)];
    } catch {
      // The descriptor of the listing itself is closed by now.
      return [];
    }
  });
}

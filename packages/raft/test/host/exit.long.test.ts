/** A real process stays alive while it awaits a call of a host that has a time limit, and no longer. */

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";

const DIST = new URL("../../dist", import.meta.url).href;

/** Hosts whose transport has no socket. It delivers frames in this process, unless `isCut`. */
const HOSTS = `
  import { MemoryGroupLogs, nodeHostPorts, RaftHost } from "${DIST}/index.js";
  import { NodeFileSystem } from "${DIST}/wal/index.js";
  const handlers = new Map();
  let isCut = false;
  let onChunk = () => {};
  const transportOf = (id) => ({
    maxFrameBytes: 2 ** 25,
    async start(handler) {
      for (const [other, its] of handlers) {
        setImmediate(() => [its.onPeerState(id, "up"), handler.onPeerState(other, "up")]);
      }
      handlers.set(id, handler);
    },
    send(to, frame) {
      const copy = frame.slice();
      if (!isCut) setImmediate(() => handlers.get(to)?.onFrame(id, copy));
      return true;
    },
    openStream: async () => ({ write: async () => onChunk(), end: async () => {}, abort() {} }),
    setPeer() {},
    removePeer() {},
    queuedBytes: () => 0,
    close: async () => {},
  });
  const stateMachine = {
    kind: "in-memory",
    apply: (commands) => commands.map(() => undefined),
    snapshot: () => [new Uint8Array(2 ** 22)],
    restore: async (chunks) => { for await (const _ of chunks); },
  };
  async function start(nodeId, voters) {
    const snapshots = { fileSystem: new NodeFileSystem(), directory: "snapshots-" + nodeId };
    const deps = { nodeId, log: new MemoryGroupLogs(), transport: transportOf(nodeId), snapshots };
    const options = { tickMs: 20, electionTicks: 100, maxSnapshotBytesPerSecond: 2 ** 21 };
    const host = await RaftHost.start({ ...deps, ports: nodeHostPorts() }, options);
    const compaction = { everyEntries: 2, keepEntries: 0 };
    const founders = voters && { voters };
    return { host, group: await host.openGroup({ group: 1, stateMachine, founders, options: { compaction } }) };
  }
  const { host, group } = await start(1, [1]);
  await group.waitForLeader();
  const second = await start(2);
  const limit = { timeoutMs: 200 };
  const outcomeOf = (call) => call.then(() => "done", ({ code }) => code);`;

/** @returns what the program prints. It fails with exit code 13 if its process ends too early. */
async function run(steps: string): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), "titan-raft-exit-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const args = ["--input-type=module", "-e", `${HOSTS}\n${steps}`];
  return (await promisify(execFile)(process.execPath, args, { cwd })).stdout.trim();
}

test.each([
  ["second.group.waitForLeader(limit)", "RAFT_NO_LEADER"],
  ["group.verifyHistory(3, limit)", "RAFT_HOST_TIMEOUT"],
  ["group.addMember(3, limit)", "RAFT_HOST_TIMEOUT"],
])("%s ends with %s, and the process then exits", async (call, code) => {
  expect(await run(`console.log(await outcomeOf(${call}));`)).toBe(code);
});

test.each([
  ["group.propose(new Uint8Array(1), limit)", "RAFT_HOST_TIMEOUT"],
  ["group.proposeAll([new Uint8Array(1)], limit)[0]", "RAFT_HOST_TIMEOUT"],
  ["group.readIndex(limit)", "RAFT_HOST_TIMEOUT"],
  ['group.changeConfig({ transition: "auto", changes }, limit)', "RAFT_HOST_TIMEOUT"],
  ["group.removeMember(2, limit)", "RAFT_HOST_TIMEOUT"],
  ["host.resign(200)", "done"],
])("without a majority, %s ends with %s", async (call, code) => {
  const steps = `
    const change = (operation, node) => [{ operation, node }];
    await group.changeConfig({ transition: "auto", changes: change("add-voter", 2) }, { force: true });
    isCut = true;
    const changes = change("add-learner", 3);
    console.log(await outcomeOf(${call}));`;
  expect(await run(steps)).toBe(code);
});

test.each([
  "second.group.waitForLeader(endless)",
  "group.propose(new Uint8Array(1), endless)",
  "group.readIndex(endless)",
  "group.verifyHistory(3, endless)",
  "group.addMember(3, endless)",
  "host.resign(Infinity)",
])("the process exits although %s is pending", async (call) => {
  const steps = `
    const endless = { timeoutMs: Infinity };
    if (${!call.startsWith("second")}) {
      await group.changeConfig({ transition: "auto", changes: [{ operation: "add-voter", node: 2 }] }, { force: true });
    }
    isCut = true;
    await new Promise((resolve) => setTimeout(resolve, 100));
    void outcomeOf(${call}).then(console.log);
    console.log(await outcomeOf(second.group.readIndex(limit)));`;
  expect(await run(steps)).toMatch(/^RAFT_(HOST_TIMEOUT|NO_LEADER)$/);
});

test("close() ends during a paced snapshot transfer", async () => {
  const steps = `
    const alive = setInterval(() => {}, 1_000);
    while (group.termAt(1) !== undefined) await group.propose(new Uint8Array(1));
    const isSending = new Promise((resolve) => (onChunk = resolve));
    await group.changeConfig({ transition: "auto", changes: [{ operation: "add-learner", node: 2 }] });
    await isSending;
    await new Promise((resolve) => setTimeout(resolve, 50));
    clearInterval(alive);
    console.log(await outcomeOf(host.close()));`;
  expect(await run(steps)).toBe("done");
});

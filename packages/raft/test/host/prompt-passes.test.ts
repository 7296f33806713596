import { ManualClock, MemoryFileSystem } from "@titan/bitcask/testing";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { PassScheduler } from "../../src/host/pass-scheduler.js";
import {
  type GroupLogs,
  MemoryGroupLogs,
  nodeHostPorts,
  type RaftGroup,
  RaftHost,
} from "../../src/index.js";
import { MemoryNetwork } from "../../src/transport/index.js";

const COMMAND = Uint8Array.of(1);
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Lets promises run, but not the event loop. */
async function microtasks(): Promise<void> {
  for (let count = 0; count < 200; count += 1) await Promise.resolve();
}

async function startHost(log: GroupLogs, clock: ManualClock): Promise<RaftHost> {
  const host = await RaftHost.start({
    nodeId: 1,
    log,
    transport: new MemoryNetwork().transport(1),
    ports: { ...nodeHostPorts(), clock },
    snapshots: { fileSystem: new MemoryFileSystem(), directory: "/snapshots" },
  });
  onTestFinished(() => host.close());
  return host;
}

/** @param batches gets the size of each batch that is applied */
function openGroup(host: RaftHost, group: number, batches: number[]): Promise<RaftGroup> {
  return host.openGroup({
    group,
    founders: { voters: [1] },
    stateMachine: {
      kind: "in-memory",
      apply: (commands) => {
        batches.push(commands.length);
        return commands.map(() => undefined);
      },
      snapshot: () => [],
      restore: () => Promise.resolve(),
    },
  });
}

/** A sole voter in memory, whose calls need nothing but promises and passes. */
async function startAlone(groupCount = 1) {
  const batches: number[] = [];
  const clock = new ManualClock();
  const log: GroupLogs = new MemoryGroupLogs();
  const host = await startHost(log, clock);
  const groups = [];
  for (let id = 1; id <= groupCount; id += 1) {
    const group = await openGroup(host, id, batches);
    clock.advance(1);
    await group.propose(COMMAND);
    groups.push(group);
  }
  await turn();
  await turn();
  batches.length = 0;
  return { host, log, clock, groups, group: groups[0]!, batches };
}

describe("a host", () => {
  test("answers a lone read within the turn", async () => {
    const { group } = await startAlone();
    let isAnswered = false;
    void group.readIndex().then(() => (isAnswered = true));
    await microtasks();
    expect(isAnswered).toBe(true);
  });

  test("waits for the end of the turn if calls wait in two groups", async () => {
    const { groups } = await startAlone(2);
    let answers = 0;
    const reads = groups.map((group) => group.readIndex().then(() => (answers += 1)));
    await microtasks();
    expect(answers).toBe(0);
    await Promise.all(reads);
  });

  test("lets the event loop turn while a caller makes one call after another", async () => {
    const { group } = await startAlone();
    let calls = 0;
    const callsAtTurn = turn().then(() => calls);
    for (; calls < 50; calls += 1) await group.readIndex();
    expect(await callsAtTurn).toBe(1);
  });

  test("batches the proposals that come in separate callbacks of one turn", async () => {
    const { group, log, batches } = await startAlone();
    const append = vi.spyOn(log, "append");
    await Promise.all(Array.from({ length: 50 }, () => turn().then(() => group.propose(COMMAND))));
    expect(batches).toEqual([50]);
    expect(append.mock.calls.filter(([, options]) => options?.sync)).toHaveLength(1);
  });

  test("does not append a proposal before the end of the turn, when followers get all together", async () => {
    const { group } = await startAlone();
    const { lastIndex } = group.status();
    const applied = group.propose(COMMAND);
    await microtasks();
    expect(group.status().lastIndex).toBe(lastIndex);
    expect((await applied).index).toBe(lastIndex + 1);
  });

  test("replays the log only after `openGroup` has resolved", async () => {
    const { host, log, clock } = await startAlone();
    await host.close();
    const batches: number[] = [];
    await openGroup(await startHost(log, clock), 1, batches);
    await microtasks();
    expect(batches).toEqual([]);
    await expect.poll(() => batches).toEqual([1]);
  });
});

test("a follower's passes are prompt only while its frames come one at a time", async () => {
  const passes: string[] = [];
  let when = "";
  const scheduler = new PassScheduler(nodeHostPorts(), {
    runPass: () => passes.push(when),
    writeLog: () => undefined,
  });
  const receive = async (frames: number): Promise<string[]> => {
    when = "prompt";
    for (let count = 0; count < frames; count += 1) {
      scheduler.noteFrame();
      scheduler.request();
      await microtasks();
    }
    when = "deferred";
    await turn();
    return passes.splice(0);
  };
  expect(await receive(1)).toEqual(["prompt"]);
  expect(await receive(5)).toEqual(["prompt", "deferred"]);
  expect(await receive(5)).toEqual(["deferred"]);
  expect(await receive(1)).toEqual(["deferred"]);
  expect(await receive(1)).toEqual(["prompt"]);
});

test("the log is written once per turn, after all of its passes", async () => {
  const steps: string[] = [];
  const scheduler = new PassScheduler(nodeHostPorts(), {
    runPass: () => steps.push("pass"),
    writeLog: () => steps.push("write"),
  });
  scheduler.request();
  await microtasks();
  scheduler.request();
  await turn();
  expect(steps).toEqual(["pass", "pass", "write"]);
});

import { ManualClock, MemoryFileSystem } from "@titan/bitcask/testing";
import { describe, expect, onTestFinished, test } from "vitest";
import { PassScheduler } from "../../src/host/pass-scheduler.js";
import { MemoryGroupLogs, nodeHostPorts, RaftHost } from "../../src/index.js";
import { MemoryNetwork } from "../../src/transport/index.js";

const COMMAND = Uint8Array.of(1);
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Lets promises run, but not the event loop. */
async function microtasks(): Promise<void> {
  for (let count = 0; count < 200; count += 1) await Promise.resolve();
}

/** A sole voter in memory, whose calls need nothing but promises and passes. */
async function startAlone(groupCount = 1) {
  const batches: number[] = [];
  const clock = new ManualClock();
  const host = await RaftHost.start({
    nodeId: 1,
    log: new MemoryGroupLogs(),
    transport: new MemoryNetwork().transport(1),
    ports: { ...nodeHostPorts(), clock },
    snapshots: { fileSystem: new MemoryFileSystem(), directory: "/snapshots" },
  });
  onTestFinished(() => host.close());
  const groups = [];
  for (let id = 1; id <= groupCount; id += 1) {
    const group = await host.openGroup({
      group: id,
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
    clock.advance(1);
    await group.propose(COMMAND);
    groups.push(group);
  }
  await turn();
  await turn();
  batches.length = 0;
  return { groups, group: groups[0]!, batches };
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
    const { group, batches } = await startAlone();
    await Promise.all(Array.from({ length: 50 }, () => turn().then(() => group.propose(COMMAND))));
    expect(batches.length).toBeLessThanOrEqual(2);
    expect(batches.at(-1)).toBeGreaterThanOrEqual(49);
  });
});

test("a follower's passes are prompt only while its frames come one at a time", async () => {
  const passes: string[] = [];
  let when = "";
  const scheduler = new PassScheduler(nodeHostPorts(), () => passes.push(when));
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

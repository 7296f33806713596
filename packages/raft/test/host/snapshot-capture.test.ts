/** A snapshot holds the state at its index however `snapshot` is written, and closing ends it. */

import { afterEach, expect, test } from "vitest";
import type { StateMachine } from "../../src/index.js";
import { HostWorld } from "./support/host-world.js";
import { bytes, DiskJournalMachine, JournalMachine } from "./support/journal-machine.js";

let world = new HostWorld();

afterEach(async () => {
  await world.close();
});

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => world.clock.schedule(ms, resolve));
}

interface Journal {
  lines: string[];
}

function* live(journal: Journal): Generator<Uint8Array> {
  yield bytes("[");
  for (const [at, line] of journal.lines.entries()) yield bytes(`${at > 0 ? "," : ""}"${line}"`);
  yield bytes("]");
}

async function* slowly(chunks: Iterable<Uint8Array>, ms = 2): AsyncGenerator<Uint8Array> {
  await pause(ms);
  for (const chunk of chunks) {
    yield chunk;
    await pause(ms);
  }
}

/** Starts a sole voter, whose disk takes a while to create a snapshot file. */
async function start(members: object, everyEntries = 5) {
  const failures: unknown[] = [];
  const compactedAt: number[] = [];
  const observer = {
    onSnapshotFailed: (_: number, error: unknown) => failures.push(error),
    onCompacted: (_: number, index: number) => compactedAt.push(index),
  };
  world = new HostWorld({ host: { tickMs: 10, observer } });
  const { fileSystem } = await world.start(1);
  const open = fileSystem.open.bind(fileSystem);
  fileSystem.open = async (path, mode) => {
    if (path.endsWith(".partial")) await pause(3);
    return open(path, mode);
  };
  const machine = Object.assign(new JournalMachine(), members) as StateMachine;
  const options = { compaction: { everyEntries, keepEntries: 0 } };
  const group = await world.open(1, machine, { founders: { voters: [1] }, options });
  return { group, failures, compactedAt, fileSystem };
}

const STYLES: Record<string, object> = {
  "a generator": {
    *snapshot(this: Journal) {
      yield* live(this);
    },
  },
  "an async generator": {
    async *snapshot(this: Journal) {
      yield* slowly(live(this));
    },
  },
  "an async function": {
    async snapshot(this: Journal) {
      await pause(3);
      return live(this);
    },
  },
  "a function that returns a generator": {
    snapshot(this: Journal) {
      return slowly(live(this));
    },
  },
  "a generator that starts with a copy": {
    snapshotIsCopy: true,
    async *snapshot(this: Journal) {
      await pause(3);
      yield* slowly(live({ lines: [...this.lines] }));
    },
  },
  "a function whose buffer changes later": {
    snapshot(this: Journal) {
      const chunk = bytes(JSON.stringify(this.lines));
      void pause(1).then(() => chunk.fill(0));
      return [chunk];
    },
  },
};

test.each(Object.entries(STYLES))(
  "a snapshot from %s contains the state at the snapshot's index",
  async (_, members) => {
    const { group, failures, compactedAt } = await start(members);
    const calls: Promise<unknown>[] = [];
    const lines: string[] = [];
    while (compactedAt.length === 0 && lines.length < 100) {
      lines.push(`line ${lines.length}`);
      calls.push(group.propose(bytes(lines.at(-1)!)));
      await world.run(1);
    }
    await world.settled(Promise.all(calls));
    await world.settled(world.host(1).closeGroup(1));
    const again = new JournalMachine();
    await world.settled((await world.open(1, again)).readIndex());
    expect({ lines: again.lines, restores: again.restores }).toEqual({ lines, restores: 1 });
    expect(failures).toEqual([]);
  },
);

test("a new member gets a consistent snapshot when an on-disk state machine streams its live state", async () => {
  world = new HostWorld({ host: { tickMs: 10 } });
  const machine = new DiskJournalMachine();
  machine.snapshot = () => ({ index: machine.index, chunks: slowly(live(machine)) });
  const options = { compaction: { everyEntries: 3, keepEntries: 0 } };
  const [group] = await world.startGroup(1, () => machine, { options });
  await world.start(2);
  const joiner = new DiskJournalMachine();
  const joined = await world.open(2, joiner);
  const calls: Promise<unknown>[] = [];
  for (let at = 0; at < 30; at += 1) {
    calls.push(group!.propose(bytes(`line ${at}`)));
    if (at === 5) calls.push(group!.addMember(2));
    await world.run(1);
  }
  await world.settled(Promise.all(calls));
  await world.settled(joined.readIndex());
  expect(joiner.restores).toBeGreaterThan(0);
  expect(joiner.lines).toEqual(machine.lines);
});

test("a new member catches up from a second snapshot after the first was discarded as too slow", async () => {
  const failures: unknown[] = [];
  const observer = { onSnapshotFailed: (_: number, error: unknown) => failures.push(error) };
  world = new HostWorld({ host: { tickMs: 10, observer } });
  const machine = new DiskJournalMachine();
  machine.snapshot = () => ({ index: machine.index, chunks: late.call(machine) });
  const options = { compaction: { everyEntries: 2, keepEntries: 0 } };
  const [group] = await world.startGroup(1, () => machine, { options });
  for (const line of "abc") await world.settled(group!.propose(bytes(line)));
  await world.start(2);
  const joiner = new DiskJournalMachine();
  const joined = await world.open(2, joiner);
  const calls: Promise<unknown>[] = [group!.addMember(2)];
  for (let at = 0; at < 30; at += 1) {
    calls.push(group!.propose(bytes(`line ${at}`)));
    await world.run(10);
  }
  await world.settled(Promise.all(calls));
  await world.settled(joined.readIndex());
  expect(failures.map(String)).toEqual([expect.stringContaining("discarded")]);
  expect(joiner.lines).toEqual(machine.lines);
});

test.each([
  [true, 0, 0],
  [undefined, 2010, 1],
  [false, 2400, 0],
])(
  "with snapshotIsCopy set to %s, a slow snapshot delays commands by %d ms",
  async (snapshotIsCopy, delayMs, discarded) => {
    const snapshot = () => slowly([bytes("[]")], 1200);
    const { group, failures } = await start({ snapshot, snapshotIsCopy }, 2);
    await world.settled(group.propose(bytes("a")));
    const startMs = world.clock.monotonicMs();
    await world.settled(group.propose(bytes("b")));
    expect(Math.abs(world.clock.monotonicMs() - startMs - delayMs)).toBeLessThan(20);
    expect(failures).toHaveLength(discarded);
  },
);

async function* late(this: Journal): AsyncGenerator<Uint8Array> {
  await pause(2100);
  yield* live(this);
}

function returnsLate(this: Journal): AsyncGenerator<Uint8Array> {
  return late.call(this);
}

test.each([late, returnsLate])(
  "a slow snapshot is discarded, and the next gets more time (%#)",
  async (snapshot) => {
    const { group, failures, compactedAt } = await start({ snapshot }, 1);
    await world.settled(group.waitForLeader());
    await world.settled(group.propose(bytes("a")));
    expect(compactedAt).toEqual([]);
    for (const line of "bc") await world.settled(group.propose(bytes(line)));
    await world.run(5);
    expect(compactedAt).toHaveLength(1);
    expect(failures.map(String)).toEqual([expect.stringMatching(/waited 2000 ms.*discarded/)]);
  },
);

test.each(["slow", "stuck", "stuck function"])(
  "closing a Raft group promptly cancels a snapshot in progress (%s)",
  async (kind) => {
    let isCleanedUp = false;
    const never = new Promise<never>(() => {});
    async function* chunks(): AsyncGenerator<Uint8Array> {
      try {
        for (;;) yield await (kind === "slow" ? pause(5) : never).then(() => bytes("x"));
      } finally {
        isCleanedUp = true;
      }
    }
    const snapshot = kind === "stuck function" ? async () => never : chunks;
    const { group, failures, fileSystem } = await start({ snapshot }, 2);
    await world.settled(group.propose(bytes("a")));
    await world.run(20);
    const startMs = world.clock.monotonicMs();
    await world.settled(world.host(1).closeGroup(1));
    expect(world.clock.monotonicMs() - startMs).toBeLessThanOrEqual(10);
    expect(isCleanedUp).toBe(kind === "slow");
    expect(await fileSystem.list("/data/snapshots")).toEqual([]);
    expect(failures).toEqual([]);
  },
);

test.each([
  [bytes("[]"), /result of stateMachine.snapshot\(\).*\[bytes\], not a Uint8Array/],
  ["[]", /result of stateMachine.snapshot\(\).*not the string/],
  [undefined, /result of stateMachine.snapshot\(\).*not undefined/],
  [["[]"], /each chunk of stateMachine.snapshot\(\) must be a Uint8Array/],
])(
  "if snapshot() returns the invalid value %j, an error is reported and the log is not compacted",
  async (result, message) => {
    const { group, failures, compactedAt } = await start({ snapshot: () => result }, 2);
    await world.settled(group.propose(bytes("a")));
    await world.run(10);
    await world.settled(group.propose(bytes("b")));
    expect(String(failures[0])).toMatch(message);
    expect(compactedAt).toEqual([]);
  },
);

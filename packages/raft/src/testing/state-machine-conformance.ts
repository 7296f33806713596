/**
 * The conformance suite for state machines. A host relies on all of it, and some mistakes would
 * otherwise show only after a restart, or as members that silently differ.
 */

import assert from "node:assert/strict";
import type { RegisterTest } from "@titan/platform/testing";
import { toLogIndex, toTerm } from "../core/ids.js";
import { pauseOf } from "../host/group/state-capture.js";
import type {
  Command,
  OnDiskStateMachine,
  SnapshotChunks,
  StateMachine,
} from "../host/state-machine.js";
import { gather } from "./gather.js";

/** A kind of state machine to examine. */
export interface StateMachineSubject<Machine extends StateMachine> {
  /** Creates an empty state machine. */
  create(): Machine | Promise<Machine>;
  /**
   * The command with this number, from 0. It must be deterministic, and should cover every kind.
   */
  command(number: number): Uint8Array;
  /** The whole state, as a value that is deeply equal for equal states. */
  look(machine: Machine): unknown;
  /**
   * Only for state machines on disk: creates another one, not yet opened, on the files that
   * `machine` would leave after a kill or, better, a power cut.
   */
  reopen?(machine: Machine): Machine | Promise<Machine>;
}

const COMMANDS = 40;
const BATCHES = [1, 7, 2, 13];
const FIRST_INDEX = 2;
/** Commands skip an index after this many, as in a log that also has other entries. */
const GAP_EVERY = 5;

type OnDiskSubject = StateMachineSubject<OnDiskStateMachine>;

/** Test bodies by title. */
type Cases<Machine extends StateMachine> = Record<
  string,
  (subject: StateMachineSubject<Machine>) => Promise<void>
>;

const cases: Cases<StateMachine> = {
  "the same commands produce the same state and results, regardless of batching": async (
    subject,
  ) => {
    const [one, other] = [await started(subject), await started(subject)];
    const commands = commandsOf(subject, 0, COMMANDS);
    const answers = await applyAll(one, commands);
    assert.deepEqual(await applyAll(other, commands, [1]), answers);
    assert.deepEqual(await lookAt(subject, other), await lookAt(subject, one));
  },
  "commands are not modified": async (subject) => {
    const machine = await started(subject);
    const commands = commandsOf(subject, 0, COMMANDS);
    await applyAll(machine, commands);
    assert.deepEqual(commands, commandsOf(subject, 0, COMMANDS));
  },
  "a snapshot restores the same state, with chunks of any size": async (subject) => {
    const commands = commandsOf(subject, 0, COMMANDS);
    const more = commandsOf(subject, COMMANDS, 2 * COMMANDS);
    const machine = await started(subject);
    await applyAll(machine, commands);
    const bytes = await gather(await takeSnapshot(machine));
    const state = await lookAt(subject, machine);
    const answers = await applyAll(machine, more);
    for (const pieceBytes of [1, 7, bytes.length + 1]) {
      const copy = await started(subject);
      await restore(copy, commands.at(-1)?.index ?? 0, inPieces(bytes, pieceBytes));
      assert.deepEqual(await lookAt(subject, copy), state);
      assert.deepEqual(await applyAll(copy, more), answers, "after further commands");
    }
  },
  "an empty snapshot can be restored": async (subject) => {
    const [empty, copy] = [await started(subject), await started(subject)];
    const bytes = await gather(await takeSnapshot(empty));
    await restore(copy, 1, inPieces(bytes, 16));
    assert.deepEqual(await lookAt(subject, copy), await lookAt(subject, empty));
  },
  "a snapshot is not affected by later commands": async (subject) => {
    const machine = await started(subject);
    const commands = commandsOf(subject, 0, COMMANDS);
    await applyAll(machine, commands);
    const state = await lookAt(subject, machine);
    const chunks = await readAsHost(machine);
    await applyAll(machine, commandsOf(subject, COMMANDS, 2 * COMMANDS));
    const copy = await started(subject);
    await restore(copy, commands.at(-1)?.index ?? 0, inPieces(await gather(chunks), 64));
    const advice =
      "copy the state in snapshot(), or set snapshotIsCopy to false if it reads live state";
    assert.deepEqual(await lookAt(subject, copy), state, advice);
  },
  "restoring replaces all previous state": async (subject) => {
    const [source, machine] = [await started(subject), await started(subject)];
    const commands = commandsOf(subject, 0, COMMANDS);
    await applyAll(source, commands.slice(0, 3));
    await applyAll(machine, commands);
    const bytes = await gather(await takeSnapshot(source));
    await restore(machine, (commands.at(-1)?.index ?? 0) + 1, inPieces(bytes, 64));
    assert.deepEqual(await lookAt(subject, machine), await lookAt(subject, source));
  },
  "restoring from a snapshot that turns out to be damaged rejects": async (subject) => {
    const [source, machine] = [await started(subject), await started(subject)];
    await applyAll(source, commandsOf(subject, 0, COMMANDS));
    const bytes = await gather(await takeSnapshot(source));
    await assert.rejects(restore(machine, 100, brokenOff(bytes)));
  },
};

const onDiskCases: Cases<OnDiskStateMachine> = {
  "sync returns the last index, and synced commands survive a crash": async (subject) => {
    const machine = await applied(subject, COMMANDS);
    const last = commandsOf(subject, 0, COMMANDS).at(-1)?.index;
    const state = await lookAt(subject, machine);
    assert.equal(await machine.sync(), last);
    const { machine: again, index } = await reopened(subject, machine);
    assert.equal(index, last);
    assert.deepEqual(await lookAt(subject, again), state);
  },
  "a crash loses only a suffix of unsynced commands, and the reported index reflects it": async (
    subject,
  ) => {
    const machine = await applied(subject, COMMANDS);
    const synced = await machine.sync();
    await applyAll(machine, commandsOf(subject, COMMANDS, 2 * COMMANDS));
    const state = await lookAt(subject, machine);
    const { machine: again, index } = await reopened(subject, machine);
    assert.ok(index >= synced, `opened at ${index}, though ${synced} was synced`);
    const missing = commandsOf(subject, 0, 2 * COMMANDS).filter((one) => one.index > index);
    const twin = await applied(subject, 2 * COMMANDS - missing.length);
    assert.deepEqual(await lookAt(subject, again), await lookAt(subject, twin), `as of ${index}`);
    await applyAll(again, missing);
    assert.deepEqual(await lookAt(subject, again), state, "and caught up");
  },
  "a snapshot reports the index of its last command": async (subject) => {
    const machine = await applied(subject, COMMANDS);
    const { index } = await machine.snapshot();
    assert.equal(index, commandsOf(subject, 0, COMMANDS).at(-1)?.index);
  },
  "restored state survives an immediate crash, at the snapshot's index": async (subject) => {
    const source = await applied(subject, COMMANDS);
    const bytes = await gather((await source.snapshot()).chunks);
    const machine = await applied(subject, 3);
    // The host's snapshot may be of a later index than the last command.
    const at = 2 * COMMANDS;
    await machine.restore({ index: at, chunks: inPieces(bytes, 64) });
    const { machine: again, index } = await reopened(subject, machine);
    assert.equal(index, at);
    assert.deepEqual(await lookAt(subject, again), await lookAt(subject, source));
  },
  "after a crash during a restore it opens below the snapshot, and can be restored again": async (
    subject,
  ) => {
    const source = await applied(subject, COMMANDS);
    const bytes = await gather((await source.snapshot()).chunks);
    const machine = await applied(subject, 3);
    const at = 2 * COMMANDS;
    await assert.rejects(machine.restore({ index: at, chunks: brokenOff(bytes) }));
    const { machine: again, index } = await reopened(subject, machine);
    assert.ok(index < at, `opened at ${index}, during a restore to ${at}`);
    await again.restore({ index: at, chunks: inPieces(bytes, 64) });
    assert.deepEqual(await lookAt(subject, again), await lookAt(subject, source));
  },
};

/** Registers the suite for {@link StateMachine}. `open` is called for each test. */
export function stateMachineConformance<Machine extends StateMachine>(suite: {
  readonly test: RegisterTest;
  readonly open: () => StateMachineSubject<Machine> | Promise<StateMachineSubject<Machine>>;
}): void {
  for (const [title, body] of Object.entries(cases)) {
    suite.test(title, async () => body(await suite.open()));
  }
  for (const [title, body] of Object.entries(onDiskCases)) {
    suite.test(title, async () => {
      const subject = await suite.open();
      const machine = await subject.create();
      if (machine.kind === "on-disk") {
        await body(subject as unknown as OnDiskSubject);
        return;
      }
      assert.ok(!("reopen" in subject), "an in-memory state machine cannot be reopened");
    });
  }
}

/** The commands of numbers `[from, to)`, as a log would hold them. */
function commandsOf(
  subject: Pick<StateMachineSubject<StateMachine>, "command">,
  from: number,
  to: number,
): Command[] {
  const commands: Command[] = [];
  for (let number = from; number < to; number += 1) {
    const index = FIRST_INDEX + number + Math.floor(number / GAP_EVERY);
    const data = Uint8Array.from(subject.command(number));
    commands.push({ index: toLogIndex(index), term: toTerm(1 + Math.floor(number / 10)), data });
  }
  return commands;
}

/** Copies the state, because what `look` returns may change with the machine. */
async function lookAt<Machine extends StateMachine>(
  subject: StateMachineSubject<Machine>,
  machine: Machine,
): Promise<unknown> {
  return structuredClone(await subject.look(machine));
}

/** Creates a state machine, and opens it if it is on disk. */
async function started<Machine extends StateMachine>(
  subject: StateMachineSubject<Machine>,
): Promise<Machine> {
  const machine = await subject.create();
  if (machine.kind === "on-disk")
    assert.equal(await machine.open(), 0, "an empty state machine opens at index 0");
  return machine;
}

/** Applies commands in batches of the given sizes, over and over. @returns all answers, as text */
async function applyAll(
  machine: StateMachine,
  commands: readonly Command[],
  batches: readonly number[] = BATCHES,
): Promise<string[]> {
  const answers: string[] = [];
  for (let at = 0, turn = 0; at < commands.length; turn += 1) {
    const batch = commands.slice(at, at + (batches[turn % batches.length] ?? 1));
    const results = await machine.apply(batch);
    assert.equal(results.length, batch.length, "one result per command");
    answers.push(...results.map((result) => Buffer.from(result ?? []).toString("hex")));
    at += batch.length;
  }
  return answers;
}

async function takeSnapshot(machine: StateMachine): Promise<SnapshotChunks> {
  const taken = await machine.snapshot();
  return "chunks" in taken ? taken.chunks : taken;
}

/** Takes a snapshot, and reads as much of it as `snapshotIsCopy` asks for before the next command. */
async function readAsHost(machine: StateMachine): Promise<SnapshotChunks> {
  const chunks = await takeSnapshot(machine);
  if (machine.snapshotIsCopy === false) return [await gather(chunks)];
  if (pauseOf(machine) !== "first-chunk") return chunks;
  const rest = chunks as AsyncGenerator<Uint8Array>;
  const first = await rest.next();
  return (async function* () {
    if (first.done !== true) yield first.value;
    yield* rest;
  })();
}

/** Bytes in pieces of `pieceBytes`, as a file or a network may cut them. */
async function* inPieces(bytes: Uint8Array, pieceBytes: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes);
}

/** Yields half of the bytes, and then throws. */
async function* brokenOff(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes.subarray(0, Math.floor(bytes.length / 2));
  throw new Error("the snapshot is damaged from here on");
}

function restore(
  machine: StateMachine,
  index: number,
  chunks: AsyncIterable<Uint8Array>,
): Promise<void> {
  return machine.kind === "on-disk" ? machine.restore({ index, chunks }) : machine.restore(chunks);
}

async function reopened(
  subject: OnDiskSubject,
  machine: OnDiskStateMachine,
): Promise<{ readonly machine: OnDiskStateMachine; readonly index: number }> {
  assert.ok(subject.reopen !== undefined, "an on-disk subject must provide reopen");
  const again = await subject.reopen(machine);
  return { machine: again, index: await again.open() };
}

/** Creates a state machine that has applied the first `count` commands. */
async function applied(subject: OnDiskSubject, count: number): Promise<OnDiskStateMachine> {
  const machine = await started(subject);
  await applyAll(machine, commandsOf(subject, 0, count));
  return machine;
}

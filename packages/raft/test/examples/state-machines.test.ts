/** The state machines of the guide pass the suite that users have for theirs. */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Change, KeyValue } from "../../examples/key-value.js";
import { Ledger, type Transfer } from "../../examples/ledger.js";
import { stateMachineConformance } from "../../src/testing/index.js";
import { DiskJournalMachine, JournalMachine } from "../host/support/journal-machine.js";

const json = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));

describe("the in-memory key-value state machine example", () => {
  stateMachineConformance({
    test,
    open: () => ({
      create: () => new KeyValue(),
      command: (number): Uint8Array => {
        const key = `k${number % 7}`;
        const change: Change =
          number % 4 === 3 ? { remove: key } : { put: key, value: `v${number}` };
        return json(change);
      },
      look: (machine) => machine.entries(),
    }),
  });
});

describe("the on-disk ledger state machine example", () => {
  let directory = "";
  let ledgers = 0;

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), "titan-ledger-"));
  });
  afterAll(() => rm(directory, { recursive: true }));

  stateMachineConformance({
    test,
    open: () => ({
      create: () => new Ledger(join(directory, `${(ledgers += 1)}`, "ledger.json")),
      command: (number): Uint8Array => {
        const transfer: Transfer = {
          from: `a${number % 3}`,
          to: `a${number % 5}`,
          amount: number,
        };
        return json(transfer);
      },
      look: (machine) => machine.balances(),
      reopen: (machine) => new Ledger(machine.path),
    }),
  });
});

describe("the conformance suite rejects a state machine", () => {
  /** Titles of the tests that fail. */
  async function failures(suite: Omit<Parameters<typeof stateMachineConformance>[0], "test">) {
    const tests: [string, () => Promise<void>][] = [];
    stateMachineConformance({ ...suite, test: (title, body) => tests.push([title, body]) });
    const failed: string[] = [];
    for (const [title, body] of tests) await body().catch(() => failed.push(title));
    return failed;
  }

  const command = (number: number): Uint8Array => Buffer.from(`command ${number}`);

  test("whose results depend on how commands are batched", async () => {
    class ByBatch extends JournalMachine {
      override apply(commands: Parameters<JournalMachine["apply"]>[0]) {
        void super.apply(commands);
        return commands.map(() => Buffer.from(`${commands.length}`));
      }
    }
    const failed = await failures({
      open: () => ({
        create: () => new ByBatch(),
        command,
        look: (machine) => (machine as ByBatch).lines,
      }),
    });
    expect(failed).toContain(
      "the same commands produce the same state and results, regardless of batching",
    );
  });

  test("whose snapshot includes commands applied after it was taken", async () => {
    class Late extends JournalMachine {
      override *snapshot(): Generator<Uint8Array> {
        yield Buffer.from(JSON.stringify(this.lines));
      }
    }
    const failed = await failures({
      open: () => ({
        create: () => new Late(),
        command,
        look: (machine) => (machine as Late).lines,
      }),
    });
    expect(failed).toEqual(["a snapshot is not affected by later commands"]);
    for (const snapshotIsCopy of [false, true]) {
      const create = () => Object.assign(new Late(), { snapshotIsCopy });
      const look = (machine: unknown) => (machine as Late).lines;
      expect(await failures({ open: () => ({ create, command, look }) })).toEqual([]);
    }
  });

  test("that reports an applied index beyond what it has synced", async () => {
    class Boaster extends DiskJournalMachine {
      override sync(): Promise<number> {
        return Promise.resolve(this.index);
      }
    }
    const failed = await failures({
      open: () => ({
        create: () => new Boaster(),
        command,
        look: (machine) => (machine as Boaster).lines,
        reopen: (machine) => new Boaster((machine as Boaster).disk),
      }),
    });
    expect(failed).toContain("sync returns the last index, and synced commands survive a crash");
  });
});

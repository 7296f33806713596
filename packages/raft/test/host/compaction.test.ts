/** When a group's state may be kept as a snapshot of the point that it has reached. */

import { MemoryFileSystem, SeededRandom } from "@titan/bitcask/testing";
import { expect, test } from "vitest";
import { toLogIndex, toTerm } from "../../src/core/ids.js";
import { type ConfigState, foundingConfig } from "../../src/core/membership.js";
import { MemoryStorage } from "../../src/core/memory-storage.js";
import type { PipelineJob } from "../../src/host/group/apply-pipeline.js";
import { Compaction } from "../../src/host/group/compaction.js";
import type { HostedGroup } from "../../src/host/group/hosted-group.js";
import type { WriteJob } from "../../src/host/log-writer.js";
import { SessionTable } from "../../src/host/session/session-table.js";
import { SnapshotFiles } from "../../src/host/snapshot/snapshot-files.js";
import type { GroupUpdate } from "../../src/wal/group-update.js";
import { bytes, DiskJournalMachine } from "./support/journal-machine.js";

/** A group whose log ends at 20, compacted at every entry. */
async function openCompaction() {
  const machine = new DiskJournalMachine();
  await machine.apply([{ index: toLogIndex(11), term: toTerm(1), data: bytes("x") }]);
  const random = new SeededRandom(1);
  const written: GroupUpdate[] = [];
  const jobs: unknown[] = [];
  const fail = (error: unknown): never => {
    throw error;
  };
  const group = {
    id: 1,
    machine,
    sessions: new SessionTable(),
    applied: { index: toLogIndex(11), term: toTerm(1) },
    config: FOUNDED,
    core: { status: () => ({ firstIndex: toLogIndex(1), members: [] }) },
    pipeline: { lastCommand: 11, run: (job: PipelineJob) => jobs.push(job()) },
    fail,
    host: {
      files: await SnapshotFiles.open(new MemoryFileSystem(), "/snapshots", random),
      writer: { add: ({ update }: WriteJob) => written.push(update) },
      sender: { oldestOf: () => undefined },
      observer: { onSnapshotFailed: (_: number, error: unknown) => fail(error) },
      wake: () => undefined,
    },
  };
  const options = {
    everyBytes: 1,
    everyEntries: 1,
    keepEntries: 0,
    keepBytes: Infinity,
    raiseLimits: () => ({}),
    checkpointEntries: Infinity,
    checkpointBytes: Infinity,
  };
  const compaction = new Compaction(group as unknown as HostedGroup, new MemoryStorage(), options);
  const consider = async (config: ConfigState): Promise<void> => {
    group.config = config;
    compaction.count({ index: toLogIndex(11), term: toTerm(1), type: "normal", data: bytes("x") });
    compaction.consider();
    await Promise.all(jobs);
  };
  return { consider, written };
}

const FOUNDED = foundingConfig({ voters: [1, 2, 3] });

test("compaction saves a snapshot if the configuration at its index is known", async () => {
  const { consider, written } = await openCompaction();
  const config = { ...FOUNDED, changedAt: toLogIndex(11) };
  await consider(config);
  expect(written).toMatchObject([{ saveSnapshot: { meta: { index: 11, config } } }]);
});

// A snapshot from the leader is on its way to the state machine, and the core has its configuration already.
test("compaction saves no snapshot if the configuration changed after the snapshot's index", async () => {
  const { consider, written } = await openCompaction();
  await consider({ ...FOUNDED, changedAt: toLogIndex(14) });
  expect(written).toEqual([]);
  await consider(FOUNDED);
  expect(written).toHaveLength(1);
});

/** The host of `@titan/raft` without a network: three hosts in one process. */
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { fixed, table, withGoal } from "../../figures.js";
import { startWorker } from "../servers/processes.js";
import type { Cell, Part } from "../stage.js";
import type { Phase, startPhases } from "../workers/raft-core.js";

const SNAPSHOT_MIB = 1024;

export const raftCore: Part = async (stage) => {
  const { checkout, directory } = stage.settings;
  const cell = (phase: Phase, size: number): Cell => [
    `${phase} ${size}`,
    async () => {
      const setup = { checkout, directory: await mkdtemp(join(directory, "trio-")) };
      const worker = await startWorker<typeof startPhases>("raft-core", setup);
      const figures = await stage.use(worker).ask({ phase, size });
      await worker.close();
      return figures;
    },
  ];
  const calls = [cell("memory", 4096), cell("reads", 4096), cell("disk", 64), cell("disk", 1024)];
  await stage.interleave([...calls, cell("groups", 1_000), cell("groups", 10_000)]);
  await stage.interleave([cell("snapshot", SNAPSHOT_MIB)], 1);
  const snapshot = `snapshot ${SNAPSHOT_MIB}`;
  const atMost = (label: string, field: string, digits: number, goal?: number): string =>
    withGoal(stage.median(label, field), digits, "≤", goal);
  const perCpuSecond = stage.median("memory 4096", "perCpuSecond");
  const rows = [
    ["proposals of 16 B, log in memory, 4,096 callers", stage.describe("memory 4096")],
    ["the same per second of processor time", withGoal(perCpuSecond, 0, "≥", 150_000)],
    ["ReadIndex, 4,096 callers", stage.describe("reads 4096")],
    [
      "the same by the proposals",
      withGoal(stage.median("reads 4096") / stage.median("memory 4096"), 1, "≥", 5),
    ],
    ["proposals of 128 B, logs on disk, 64 callers", stage.describe("disk 64")],
    ["the same, 1,024 callers", stage.describe("disk 1024")],
    ["1,000 idle groups, awake: % of a core", atMost("groups 1000", "awakePercent", 2)],
    ["the same, asleep", atMost("groups 1000", "asleepPercent", 2, 1)],
    ["10,000 groups: ms until all are led", atMost("groups 10000", "ms", 0, 10_000)],
    ["bytes of heap for each", atMost("groups 10000", "heapPerGroup", 0, 16_384)],
    [`a snapshot of ${fixed(SNAPSHOT_MIB)} MiB, cut 20 times: ms`, atMost(snapshot, "ms", 0)],
    ["bytes sent by its size", atMost(snapshot, "sentShare", 3, 1.1)],
    ["p99 of another group meanwhile, by that before", atMost(snapshot, "slowdown", 2, 2)],
  ];
  return `## @titan/raft in one process

One thread does the work of three hosts and of the callers. The snapshot is measured once.

${table(["work", "figure"], rows)}`;
};

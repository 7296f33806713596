/** The host of `@titan/raft` without a network: three hosts in one process. */
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { fixed, table } from "../../figures.js";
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
  const figure = (label: string, field: string, digits = 0): string =>
    fixed(stage.median(label, field), digits);
  const perCpuSecond = stage.median("memory 4096", "perCpuSecond");
  const rows = [
    ["proposals of 16 B, log in memory, 4,096 callers", stage.describe("memory 4096")],
    ["the same per second of CPU time", fixed(perCpuSecond)],
    ["ReadIndex, 4,096 callers", stage.describe("reads 4096")],
    [
      "ReadIndex rate ÷ proposal rate",
      fixed(stage.median("reads 4096") / stage.median("memory 4096"), 1),
    ],
    ["proposals of 128 B, logs on disk, 64 callers", stage.describe("disk 64")],
    ["the same, 1,024 callers", stage.describe("disk 1024")],
    ["1,000 idle groups, awake: % of a core", figure("groups 1000", "awakePercent", 2)],
    ["the same, asleep", figure("groups 1000", "asleepPercent", 2)],
    ["10,000 groups: ms until all have a leader", figure("groups 10000", "ms", 0)],
    ["bytes of heap per group", figure("groups 10000", "heapPerGroup", 0)],
    [`a snapshot of ${fixed(SNAPSHOT_MIB)} MiB, interrupted 20 times: ms`, figure(snapshot, "ms")],
    ["bytes sent ÷ snapshot size", figure(snapshot, "sentShare", 3)],
    ["p99 of another group during the snapshot ÷ baseline", figure(snapshot, "slowdown", 2)],
  ];
  return table(["Workload", "Figure"], rows);
};

/** What a cluster costs that nobody asks for anything. */
import { setTimeout as sleep } from "node:timers/promises";
import { fixed, table } from "../../figures.js";
import { cpuMicros, residentBytes } from "../servers/process-cost.js";
import { Titan } from "../servers/titan.js";
import type { Part } from "../stage.js";

const SHARDS = 64;
const SETTLE_MS = 20_000;
/** The interval of audits, each of which wakes a shard for some seconds. */
const MEASURED_MS = 60_000;

export const idle: Part = async (stage) => {
  const { pids } = await Titan.start(stage, ["--shards", String(SHARDS)]);
  await sleep(SETTLE_MS);
  for (let round = 0; round < stage.settings.rounds; round += 1) {
    // Not in turns: what an idle node does depends on its age, so two commits share the minute.
    const before = pids.map((pid) => cpuMicros([pid]));
    await sleep(MEASURED_MS);
    const most = Math.max(...pids.map((pid, at) => cpuMicros([pid]) - (before[at] ?? 0)));
    const megabytes = Math.max(...pids.map(residentBytes)) / 1e6;
    await stage.sample("busiest node", async () => ({ cpuMicros: most, megabytes }));
  }
  const percent = stage.median("busiest node", "cpuMicros") / MEASURED_MS / 10;
  const megabytes = stage.max("busiest node", "megabytes");
  const row = [fixed(percent, 2), fixed(megabytes)];
  return table(["Busiest node, % of a core", "Maximum resident memory, MB"], [row]);
};

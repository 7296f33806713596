/** What running processes cost, as Linux reports it. */
import { readdirSync, readFileSync } from "node:fs";
import type { Measurement } from "../../load.js";

/** Processes, and a load to put on them. */
export interface Servers {
  readonly pids: readonly number[];
  readonly run: () => Promise<Pick<Measurement, "calls" | "opsPerSecond">>;
}

/**
 * Reads a numeric field of /proc/PID/stat, numbered as in proc(5). Field 2, the name, may contain
 * spaces.
 */
function statField(pid: number, field: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  return Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[field - 3]);
}

/** Processor time so far, of all these processes together. */
export function cpuMicros(pids: readonly number[]): number {
  // User and system time count in hundredths of a second.
  return pids.reduce((sum, pid) => sum + (statField(pid, 14) + statField(pid, 15)) * 10_000, 0);
}

/** As {@link cpuMicros}, with the time of their children, including those that have ended. */
export function cpuMicrosWithChildren(pids: readonly number[]): number {
  let micros = cpuMicros(pids);
  for (const pid of readdirSync("/proc").map(Number).filter(Number.isInteger)) {
    try {
      if (pids.includes(statField(pid, 4))) micros += cpuMicros([pid]);
    } catch {
      // The process has just ended, so its time is now counted with its parent.
    }
  }
  return pids.reduce(
    (sum, pid) => sum + (statField(pid, 16) + statField(pid, 17)) * 10_000,
    micros,
  );
}

export function residentBytes(pid: number): number {
  return statField(pid, 24) * 4096;
}

export async function cpuPerCall({ pids, run }: Servers) {
  const before = cpuMicros(pids);
  const measured = await run();
  return { ...measured, cpuMicros: (cpuMicros(pids) - before) / measured.calls };
}

/** The CPU time that this process has used, and how much it may use. */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";

export interface CpuUsage {
  /** Total CPU time of the main thread. */
  readonly threadMs: number;
  /** Total CPU time of all threads. */
  readonly processMs: number;
  /** The cores that the process may use, which is a fraction under a CPU limit. */
  readonly cores: number;
}

/** Returns "" for a file that cannot be read. */
type ReadText = (path: string) => string;

export function systemCpuUsage(): CpuUsage {
  const { user, system } = process.cpuUsage();
  // Event loop utilization is only the fallback, as it includes the time spent waiting for a core.
  const threadNs = Number.parseInt(readText("/proc/thread-self/schedstat"), 10);
  return {
    threadMs: threadNs > 0 ? threadNs / 1e6 : performance.eventLoopUtilization().active,
    processMs: (user + system) / 1_000,
    cores: Math.min(availableParallelism(), cpuLimit(readText)),
  };
}

/** The lowest CPU limit, in cores, of this process's control group (v1 or v2) and its ancestors. */
export function cpuLimit(read: ReadText): number {
  const groups = read("/proc/self/cgroup");
  const v1 = /^\d+:(?:[^:\n]*,)?cpu(?:,[^:\n]*)?:(.*)$/m.exec(groups)?.[1];
  const names = (v1 ?? /^0::(.*)$/m.exec(groups)?.[1] ?? "").split("/").filter(Boolean);
  let limit = Infinity;
  for (let depth = 0; depth <= names.length; depth += 1) {
    const path = ["", ...names.slice(0, depth)].join("/");
    const [quota, period] =
      v1 === undefined
        ? read(`/sys/fs/cgroup${path}/cpu.max`).split(" ")
        : ["quota", "period"].map((name) => read(`/sys/fs/cgroup/cpu${path}/cpu.cfs_${name}_us`));
    const cores = Number(quota) / Number(period);
    if (cores > 0) limit = Math.min(limit, cores);
  }
  return limit;
}

function readText(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}

/** What running processes cost, as Linux tells it. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";

/** User and system time are fields 14 and 15 of proc(5)'s stat, in ticks of 1/100 s. */
function microsIn(statPath: string): number {
  const stat = readFileSync(statPath, "latin1");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) * 10_000;
}

/** Processor time of all threads of the processes so far. */
export function cpuMicros(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + microsIn(`/proc/${pid}/stat`), 0);
}

export function mainThreadMicros(pid: number): number {
  return microsIn(`/proc/${pid}/task/${pid}/stat`);
}

/**
 * Counts the system calls of the processes during `work`, by name and as "total", most frequent first.
 * @returns undefined, with the reason on stderr, where strace is missing or may not attach
 */
export async function countSystemCalls(
  pids: readonly number[],
  work: () => Promise<void>,
): Promise<ReadonlyMap<string, number> | undefined> {
  const args = ["-fc", "-U", "calls,name", "-S", "calls", "-p", pids.join(",")];
  const strace = spawn("strace", args, { stdio: ["ignore", "ignore", "pipe"] });
  let output = "";
  strace.on("error", (error) => {
    output += error.message;
  });
  const closed = new Promise<false>((resolve) => {
    strace.once("close", () => resolve(false));
  });
  const attached = new Promise<true>((resolve) => {
    strace.stderr.setEncoding("utf8").on("data", (text: string) => {
      output += text;
      if (pids.every((pid) => output.includes(`Process ${pid} attached`))) resolve(true);
    });
  });
  if (!(await Promise.race([attached, closed]))) {
    console.error(`without system calls: ${output}`);
    return undefined;
  }
  try {
    await work();
  } finally {
    strace.kill("SIGINT");
    await closed;
  }
  const lines = [...output.matchAll(/^ *(\d+) (\w+)$/gm)];
  return new Map(lines.map(([, count, name = ""]) => [name, Number(count)]));
}

/** Counts the system calls that three real nodes make for one caller's puts and gets. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { Titan } from "../cluster/servers/titan.js";
import { type Settings, Stage } from "../cluster/stage.js";
import { repeat, worksOf } from "../load.js";
import { adopt } from "../processes.js";

const CALLS = 1_000;
/** A row of the summary of `strace -c -U calls,name`. */
const SUMMARY_ROW = /^\s*(\d+) (\w+)$/;

/** The mean number for one call, by the name of the system call. "total" has their sum. */
export type SystemCalls = ReadonlyMap<string, number>;

/** Runs `work` while strace follows all threads of these processes. */
async function trace(pids: readonly number[], work: () => Promise<void>): Promise<SystemCalls> {
  const args = ["-f", "-c", "-U", "calls,name", "-p", pids.join()];
  const strace = spawn("strace", args, { stdio: ["ignore", "inherit", "pipe"] });
  adopt(strace);
  const closed = once(strace, "close");
  const lines: string[] = [];
  await new Promise<void>((resolve, reject) => {
    createInterface(strace.stderr).on("line", (line) => {
      lines.push(line);
      if (lines.filter((one) => one.includes(" attached")).length === pids.length) resolve();
    });
    closed.then(() => reject(new Error(`strace failed:\n${lines.join("\n")}`)), reject);
  });
  await work();
  strace.kill("SIGINT");
  await closed;
  const counts = new Map<string, number>();
  for (const line of lines) {
    const [, count, name] = SUMMARY_ROW.exec(line) ?? [];
    if (name !== undefined) counts.set(name, Number(count) / CALLS);
  }
  return counts;
}

export async function countSystemCalls(
  checkout: string,
  directory: string,
): Promise<Record<"put" | "get", SystemCalls>> {
  // Starting nodes reads no other settings.
  const stage = new Stage({ checkout, directory } as Settings);
  try {
    const titan = await Titan.start(stage);
    await titan.loadKeys();
    const works = worksOf(await titan.connect());
    const count = async (work: "put" | "get"): Promise<SystemCalls> => {
      await repeat(works[work], 1, CALLS);
      return trace(titan.pids, () => repeat(works[work], 1, CALLS));
    };
    return { put: await count("put"), get: await count("get") };
  } finally {
    await stage.close();
  }
}

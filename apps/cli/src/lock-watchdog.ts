/**
 * A helper process that terminates the command of `titan lock` and its descendants if `titan lock`
 * cannot, because it was killed or is suspended. Its argument is the *mark*, an ID in the environment
 * of those processes. `titan lock` kills the watchdog when they have ended. Each input line replaces
 * the previous one, and has four numbers: the command's process ID or 0, the `machineMs` at which
 * SIGTERM and SIGKILL are due, and 1 if SIGTERM was already sent.
 */

import { createInterface } from "node:readline";
import { machineMs, systemClock } from "./system/clock.js";
import { endProcesses, type KillAll } from "./system/end-processes.js";
import { ProcessTree } from "./system/process-tree.js";

const [mark = ""] = process.argv.slice(2);
let tree: ProcessTree | undefined;
let due = { termAtMs: 0, killAtMs: 0, isTerminated: false };
let timer: NodeJS.Timeout | undefined;
let isEnding = false;

function endWork(): void {
  if (isEnding) return;
  isEnding = true;
  const work = tree ?? new ProcessTree(mark);
  // Many programs take a second SIGTERM as an order to skip their cleanup.
  const killAll: KillAll = (signal) =>
    work.kill(signal === "SIGTERM" && due.isTerminated ? 0 : signal);
  const leftMs = (): number => due.killAtMs - machineMs();
  void endProcesses(killAll, systemClock, leftMs).then(() => process.exit());
}

function follow(line: string): void {
  const [pid = 0, termAtMs = 0, killAtMs = 0, terminated] = line.split(" ").map(Number);
  if (pid > 0) tree ??= new ProcessTree(mark, pid);
  const current = { termAtMs, killAtMs, isTerminated: terminated === 1 };
  due = current;
  clearTimeout(timer);
  // Check only after pending input has been read. If the watchdog itself was paused, a newer line
  // may be waiting.
  const check = (): void => void setImmediate(() => due === current && endWork());
  timer = setTimeout(check, Math.max(0, termAtMs - machineMs()));
}

createInterface({ input: process.stdin })
  .on("line", follow)
  .on("close", endWork)
  .on("error", endWork);

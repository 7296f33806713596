/**
 * Who a process is. On Linux it is told from a later one of the same number by the boot id, the namespace
 * that its number is of (pid_namespaces(7)), and its start time (proc(5), field 22 of `stat`); elsewhere by
 * number alone.
 */
import { readFileSync, readlinkSync } from "node:fs";
import type { ProcessIdentity } from "../ports.js";

/** The namespace that every other is inside of (`PROC_PID_INIT_INO` in Linux). */
export const INITIAL_NAMESPACE = "pid:[4026531836]";

let knownBootId: string | undefined;

/** Identifies this boot of the machine. Only Linux has such an id (random(4)); else it is empty. */
export function bootId(): string {
  try {
    knownBootId ??= readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim();
  } catch {
    knownBootId = "";
  }
  return knownBootId;
}

/** Whether the process runs; its number has to be of our own namespace. */
export function isRunning(holder: ProcessIdentity): boolean {
  if (!exists(holder.pid)) return false;
  const current = startTokenOf(holder.pid);
  // A process that cannot be read may be the holder: respect it. The time is what follows the last slash.
  return current === "" || ticksOf(current) === ticksOf(holder.startToken);
}

function ticksOf(startToken: string): string {
  return startToken.slice(startToken.lastIndexOf("/") + 1);
}

export function exists(pid: number): boolean {
  if (!Number.isSafeInteger(pid) || pid <= 0) return false;
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    // EPERM: it runs, but belongs to someone else.
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
}

/** The namespace of a start token. Those without one are of Raft logs, whose processes ran in no container. */
export function namespaceOf(startToken: string): string | undefined {
  const parts = startToken.split("/");
  return parts.length === 2 ? INITIAL_NAMESPACE : parts[1];
}

interface Whereabouts {
  readonly boot: string;
  /** Of process numbers. */
  readonly namespace: string;
}

/** They stay the same as long as this process runs. */
let whereabouts: Whereabouts | undefined;

/** `undefined` where there is no `/proc`. */
export function bootAndNamespace(): Whereabouts | undefined {
  try {
    whereabouts ??= { boot: bootId(), namespace: readlinkSync("/proc/self/ns/pid") };
    return whereabouts;
  } catch {
    return undefined;
  }
}

export function startTokenOf(pid: number): string {
  const where = bootAndNamespace();
  if (where === undefined) return "";
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    // Field 2, the command, is in parentheses and may hold spaces: count from the last one.
    const startTicks = stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19];
    return startTicks === undefined ? "" : `${where.boot}/${where.namespace}/${startTicks}`;
  } catch {
    return "";
  }
}

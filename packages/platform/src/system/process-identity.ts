/**
 * Identifies processes. On Linux a start token tells a process from a later one with the same pid:
 * the boot id, the pid namespace (pid_namespaces(7)) and the start time (proc(5), field 22 of
 * `stat`). Elsewhere there is only the pid.
 */
import { readFileSync, readlinkSync } from "node:fs";
import type { ProcessIdentity } from "../ports.js";

/** The initial pid namespace, which contains all others (`PROC_PID_INIT_INO` in Linux). */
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

/** Whether the process runs. Its pid must belong to our own namespace. */
export function isRunning(holder: ProcessIdentity): boolean {
  if (!exists(holder.pid)) return false;
  const current = startTokenOf(holder.pid);
  // A process whose token cannot be read may be the holder, so it counts as running.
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

/**
 * Returns the pid namespace in a start token. The tokens of Raft logs have none, which means the
 * initial namespace.
 */
export function namespaceOf(startToken: string): string | undefined {
  const parts = startToken.split("/");
  return parts.length === 2 ? INITIAL_NAMESPACE : parts[1];
}

interface PidSpace {
  readonly boot: string;
  /** The pid namespace. */
  readonly namespace: string;
}

/** A cache, since neither the boot ID nor the namespace changes while this process runs. */
let pidSpace: PidSpace | undefined;

/** `undefined` where there is no `/proc`. */
export function bootAndNamespace(): PidSpace | undefined {
  try {
    pidSpace ??= { boot: bootId(), namespace: readlinkSync("/proc/self/ns/pid") };
    return pidSpace;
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

export function isInContainer(): boolean {
  return bootAndNamespace()?.namespace !== INITIAL_NAMESPACE;
}

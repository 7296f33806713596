/**
 * Finds and signals a command and the processes that it has started.
 *
 * A process group would be simpler, but Node.js creates one only with a new session, which takes the
 * terminal away from the command. So the tree consists of the command, the processes that have
 * inherited a mark in their environment, and the descendants of both.
 */

import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import type { EndingSignal } from "../ports.js";

interface ProcessInfo {
  readonly pid: number;
  readonly parent: number;
  /** Its session, or its process group where `ps` does not tell the session. */
  readonly session: number;
  /** The start time, which distinguishes the process from a later one with the same ID. */
  readonly started: string;
  readonly ignoresHangup: boolean;
  /** Contains its environment, unless that belongs to another user. */
  environment(): string;
}

const PS_ROW = /^\s*(\d+)\s+(\d+)\s+(\d+)\s+([^Z\s]\S*)\s+(\S+\s+\S+\s+\S+\s+\S+\s+\S+)\s(.*)$/gm;

export class ProcessTree {
  readonly #mark: string;
  /**
   * The start time of each process that was found, by its ID. A process stays a member when its
   * parent exits.
   */
  #members = new Map<number, string>();

  /** @param command must not have been reaped, or its ID could be that of another process */
  constructor(mark: string, command?: number) {
    this.#mark = mark;
    const found = command === undefined ? undefined : listProcesses([command])[0];
    if (found !== undefined) this.#members.set(found.pid, found.started);
  }

  /** See `RunningProcess.killAll`. Parents come first, so that a script does not go on to its next step. */
  kill(signal: EndingSignal, sparesDetached = false): number[] {
    const all = listProcesses();
    const byPid = new Map(all.map((one) => [one.pid, one]));
    const tree = new Set(
      all.filter(
        (one) =>
          this.#members.get(one.pid) === one.started || one.environment().includes(this.#mark),
      ),
    );
    const children = Map.groupBy(all, ({ parent }) => parent);
    const addChildren = (set: Set<ProcessInfo>): Set<ProcessInfo> => {
      for (const { pid } of set) for (const child of children.get(pid) ?? []) set.add(child);
      return set;
    };
    addChildren(tree);
    this.#members = new Map(Array.from(tree, ({ pid, started }) => [pid, started]));
    const session = byPid.get(process.pid)?.session;
    const isSpared = (one: ProcessInfo): boolean =>
      sparesDetached && (one.session !== session || one.ignoresHangup);
    const roots = [...tree].filter((one) => !this.#members.has(one.parent) && !isSpared(one));
    const pids = Array.from(addChildren(new Set(roots)), ({ pid }) => pid);
    for (const pid of pids) attempt(() => process.kill(pid, signal));
    return pids;
  }
}

/** Leaves out zombies, which do no work but may never be reaped in a container. */
function listProcesses(pids?: readonly number[]): ProcessInfo[] {
  if (process.platform !== "linux") {
    return listWithPs().filter(({ pid }) => pids?.includes(pid) ?? true);
  }
  const all =
    pids ?? attempt(() => readdirSync("/proc").map(Number).filter(Number.isInteger)) ?? [];
  // An older process cannot have the mark, and reading the environment of a stuck one can block.
  const ownStart = Number(statOf("self")(22));
  return all.flatMap((pid) => {
    const field = statOf(pid);
    if (field(3) === "" || field(3) === "Z") return [];
    return {
      pid,
      parent: Number(field(4)),
      session: Number(field(6)),
      started: field(22),
      // SIGHUP is the lowest bit of the ignored signals.
      ignoresHangup: Number(field(33)) % 2 === 1,
      environment: () => (Number(field(22)) < ownStart ? "" : readProcess(pid, "environ")),
    };
  });
}

/** Gives a field by its number in proc(5), or "" if the process is gone. */
function statOf(pid: number | "self"): (field: number) => string {
  const stat = readProcess(pid, "stat");
  // Field 3 follows the command, which may contain spaces and parentheses.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (field) => fields[field - 3] ?? "";
}

function readProcess(pid: number | "self", file: string): string {
  return attempt(() => readFileSync(`/proc/${pid}/${file}`, "latin1")) ?? "";
}

function listWithPs(): ProcessInfo[] {
  const withEnvironment = process.platform === "darwin" ? "-E" : "-e";
  const columns = ["pid", "ppid", "pgid", "stat", "lstart", "command"].flatMap((name) => [
    "-o",
    `${name}=`,
  ]);
  const options = {
    encoding: "latin1",
    env: { LC_ALL: "C" },
    maxBuffer: 256 * 1024 * 1024,
  } as const;
  const text = attempt(() =>
    execFileSync("/bin/ps", ["-axww", withEnvironment, ...columns], options),
  );
  return Array.from(
    (text ?? "").matchAll(PS_ROW),
    ([, pid, parent, group, , started = "", rest = ""]) => ({
      pid: Number(pid),
      parent: Number(parent),
      session: Number(group),
      started,
      ignoresHangup: false,
      environment: () => rest,
    }),
  );
}

/** A process may end at any moment, or belong to another user. */
function attempt<Result>(call: () => Result): Result | undefined {
  try {
    return call();
  } catch {
    return undefined;
  }
}

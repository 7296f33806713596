/** Starts the command of `titan lock`. */

import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { posixCode, reasonOf } from "@titan/platform";
import { CommandFailure } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import type { Environment, LeaseTerm, ProcessEnd, RunningProcess } from "../ports.js";
import { machineMs } from "./clock.js";
import { KILL_SHARE } from "./end-processes.js";
import { ProcessTree } from "./process-tree.js";

const IS_WINDOWS = process.platform === "win32";
/**
 * This variable holds a unique ID (a *mark*) for each enclosing `titan lock`. Descendants inherit it,
 * so they can be found and terminated.
 */
const MARKS = "TITAN_LOCK_RUNS";
/**
 * The watchdog terminates the command when this share of the lease has passed. By then, this
 * process should have done so itself.
 */
const WATCHDOG_SHARE = 0.965;

/** See `CliPorts.runProcess`. */
export function runProcess(
  command: string,
  args: readonly string[],
  env: Environment,
  lease: LeaseTerm,
): RunningProcess {
  const mark = randomUUID();
  const marks = `${process.env[MARKS] ?? ""} ${mark}`.trim();
  const watchdog = IS_WINDOWS ? undefined : startWatchdog(mark);
  let child: ChildProcess | undefined;
  let isTerminated = false;
  const notifyWatchdog = (): void => {
    if (watchdog?.stdin?.writableLength !== 0) return;
    const times = [WATCHDOG_SHARE, KILL_SHARE].map((share) => machineMs() + lease.leftMs(share));
    watchdog.stdin.write(`${[child?.pid ?? 0, ...times, Number(isTerminated)].join(" ")}\n`);
  };
  notifyWatchdog();
  const run = async (): Promise<ProcessEnd> => {
    child = spawn(command, args, {
      stdio: "inherit",
      env: { ...process.env, ...env, [MARKS]: marks },
    });
    // "close" could come much later: children of the command may keep its streams open.
    const [code, signal] = (await once(child, "exit")) as [number | null, NodeJS.Signals | null];
    // Let overdue timers run first. If this process was suspended, one of them reports that the
    // lock is lost.
    await sleep(0);
    return signal === null ? { code: code ?? 0 } : { signal };
  };
  const ended = run().catch((error: unknown) => Promise.reject(notStarted(command, error)));
  const tree = IS_WINDOWS ? undefined : new ProcessTree(mark, child?.pid);
  notifyWatchdog();
  lease.onRenewal(notifyWatchdog);
  return {
    ended,
    kill(signal) {
      // Record the descendants first, while they can still be found through their parent.
      if (tree === undefined) killOnWindows(child);
      else tree.kill(0);
      child?.kill(signal);
    },
    killAll(signal, sparesDetached) {
      const pids = tree?.kill(signal, sparesDetached) ?? [];
      if (signal === "SIGTERM") {
        isTerminated = true;
        notifyWatchdog();
      }
      const pid = child?.exitCode === null && child.signalCode === null ? child.pid : undefined;
      if (pid === undefined || pids.includes(pid)) return pids;
      // The command was not in the list, because this system cannot list processes or the command
      // has just ended. Signal it directly.
      if (IS_WINDOWS && signal !== 0) killOnWindows(child);
      child?.kill(signal);
      return [pid, ...pids];
    },
    stopWatchdog() {
      lease.onRenewal(() => {});
      watchdog?.kill("SIGKILL");
    },
  };
}

/**
 * Starts the watchdog in its own session, so that signals to our terminal or process group miss it.
 */
function startWatchdog(mark: string): ChildProcess {
  const script = fileURLToPath(new URL("lock-watchdog.cjs", import.meta.url));
  const watchdog = spawn(process.execPath, [script, mark], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  watchdog.on("error", (error) =>
    process.emitWarning(`the command has no watchdog: ${error.message}`),
  );
  // Ignore write errors, because the watchdog exits once it has terminated the command.
  watchdog.stdin?.on("error", () => {});
  return watchdog;
}

/** Windows has no signals, and finds descendants only while the command runs. */
function killOnWindows(child: ChildProcess | undefined): void {
  if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  spawnSync("taskkill", ["/pid", String(child.pid), "/t", "/f"], { stdio: "ignore" });
}

function notStarted(command: string, error: unknown): CommandFailure {
  const isMissing = posixCode(error) === "ENOENT";
  const message = isMissing
    ? `command not found: '${command}'`
    : `cannot run '${command}': ${reasonOf(error)}`;
  return new CommandFailure(message, {
    code: "NOT_STARTED",
    advice: isMissing ? "A pipe or a list of commands needs a shell: sh -c 'a | b'." : undefined,
    outcome: "not-applied",
    exitCode: isMissing ? EXIT.commandNotFound : EXIT.commandNotRun,
  });
}

/** Starts the command of `titan lock`. */

import { spawn } from "node:child_process";
import { posixCode, reasonOf } from "@titan/platform";
import { LockFailure } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import type { Environment, ProcessEnd, RunningProcess } from "../ports.js";

/** Runs `command` with our input, output and environment, and `env` on top of that. */
export function runProcess(
  command: string,
  args: readonly string[],
  env: Environment,
): RunningProcess {
  let signalTo = (_signal: NodeJS.Signals): void => {};
  const ended = new Promise<ProcessEnd>((resolve, reject) => {
    const fail = (error: unknown): void => reject(notStarted(command, error));
    try {
      const child = spawn(command, args, { stdio: "inherit", env: { ...process.env, ...env } });
      signalTo = (signal) => void child.kill(signal);
      child.once("error", fail);
      // "close" could come much later: children of the command may keep its streams open.
      child.once("exit", (code, signal) => {
        resolve(signal === null ? { code: code ?? 0 } : { signal });
      });
    } catch (error) {
      fail(error);
    }
  });
  return { ended, kill: (signal) => signalTo(signal) };
}

function notStarted(command: string, error: unknown): LockFailure {
  const isMissing = posixCode(error) === "ENOENT";
  const message = isMissing
    ? `command not found: '${command}'`
    : `cannot run '${command}': ${reasonOf(error)}`;
  return new LockFailure(message, {
    code: "NOT_STARTED",
    advice: isMissing ? "A pipe or a list of commands needs a shell: sh -c 'a | b'." : undefined,
    outcome: "not-applied",
    exitCode: isMissing ? EXIT.commandNotFound : EXIT.commandNotRun,
  });
}

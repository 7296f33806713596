/** Starts the command of `titan lock`. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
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
  let child: ChildProcess | undefined;
  const run = async (): Promise<ProcessEnd> => {
    child = spawn(command, args, { stdio: "inherit", env: { ...process.env, ...env } });
    // "close" could come much later: children of the command may keep its streams open.
    const [code, signal] = (await once(child, "exit")) as [number | null, NodeJS.Signals | null];
    return signal === null ? { code: code ?? 0 } : { signal };
  };
  const ended = run().catch((error: unknown) => Promise.reject(notStarted(command, error)));
  return { ended, kill: (signal) => void child?.kill(signal) };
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

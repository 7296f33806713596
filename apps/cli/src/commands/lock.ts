/** `lock` runs a command while it holds a lock. Standard output belongs to that command. */

import { once } from "node:events";
import { constants } from "node:os";
import type { ClientError, Lock, Outcome } from "@titan/client";
import { CommandFailure, UsageError } from "../errors.js";
import { EXIT, type ExitCode, toChildExitCode } from "../exit-codes.js";
import { type Failure, failureOf, isClientError } from "../failure.js";
import { formatDuration } from "../output/format.js";
import { jsonBytes } from "../output/json.js";
import { toKey } from "../parse/arguments.js";
import type { CliCommand, CommandContext, Ending } from "../parse/command.js";
import type { LeaseTerm, PassedSignal, RunningProcess } from "../ports.js";
import { DAY_MS, parseDuration } from "../quantities.js";
import { sleep } from "../system/clock.js";
import { endProcesses, KILL_SHARE, type KillAll } from "../system/end-processes.js";
import { type BypassFlags, noteWrites, refuseOwned, withBypass } from "./collection-writes.js";

const DEFAULT_TTL_MS = 10_000;
const MIN_TTL_MS = 1_000;
const DEFAULT_CHILDREN_WAIT_MS = 3_600_000;
/** Processes that outlive the command, such as a `tee` of its output, are named after this time. */
const QUIET_MS = 2_000;
/** The pauses between searches for those processes, before and after that time. */
const POLL_MS = { quiet: 100, later: 500 };
/** An internal method of the SDK's locks. The SDK is bundled, so it always has it. */
const LEASE_TERM: unique symbol = Symbol.for("titan.leaseTerm");

interface LockFlags extends BypassFlags {
  readonly ttl?: number;
  /** Is `false` with `--no-wait`. */
  readonly wait?: number | false;
  readonly waitChildren?: number;
}

export function registerLock(program: CliCommand): void {
  // The shell has no `lock`, because the child command would compete with it for the terminal.
  if (program.isShell) return;
  const ttlHelp = "time until the lock is released if this machine fails (default: 10s)";
  withBypass(
    program.define(
      "lock",
      "<key> [options] -- <command> [arguments]",
      "run a command while holding a lock",
    ),
  )
    .description(
      "Acquires the lock on a key, runs a command, and releases the lock. The lock is renewed " +
        "while the command runs. It is the key's value, so another write to the key ends it.",
    )
    .argument("<key>", "the lock's key")
    .argument("<command>", "the command to run")
    .argument("[arguments...]", "its arguments")
    .option("--ttl <duration>", ttlHelp, parseTtl)
    .durationOption("--wait <duration>", "maximum time to wait for the lock (default: 24h)", DAY_MS)
    .option("--no-wait", "fail immediately if the lock is held")
    .durationOption(
      "--wait-children <duration>",
      "maximum time for processes that outlive the command (default: 1h)",
    )
    .examples(HELP)
    .run(lockAndRun);
}

function parseTtl(text: string): number {
  const ttlMs = parseDuration(text, "--ttl", DAY_MS);
  if (ttlMs >= MIN_TTL_MS) return ttlMs;
  throw new UsageError("--ttl must be at least 1s");
}

async function lockAndRun(
  context: CommandContext,
  keyText: string,
  command: string,
  args: readonly string[],
  flags: LockFlags,
): Ending {
  const { ports, call, endpoints, print } = context;
  if (command === "") throw new UsageError("the command is empty");
  const key = toKey(keyText, context);
  await refuseOwned(context, flags, [{ key }]);
  const lock = await acquire(key, flags, context);
  const ttlMs = flags.ttl ?? DEFAULT_TTL_MS;
  let failure: Failure | undefined;
  let exitCode: ExitCode;
  try {
    await print.status("");
    await noteWrites(context, [{ key }]);
    call.signal.throwIfAborted();
    const env = { TITAN_LOCK_KEY: keyText, TITAN_LOCK_TOKEN: String(lock.token) };
    const lease = (lock as Lock & { [LEASE_TERM](): LeaseTerm })[LEASE_TERM]();
    const start = (): RunningProcess => ports.runProcess(command, args, env, lease);
    exitCode = await supervise(start, lock.signal, lease, flags, context);
  } finally {
    await lock.release().catch((error: unknown) => (failure = failureOf(error, endpoints)));
  }
  if (failure !== undefined) {
    const end = `it expires in ${formatDuration(ttlMs)} at the latest`;
    const text = `the lock ${print.quoted(key)} could not be released (${failure.message}); ${end}`;
    await print.aside(text, { released: false, key: jsonBytes(key), error: failure });
  }
  return exitCode;
}

async function acquire(
  key: Uint8Array,
  { ttl: ttlMs = DEFAULT_TTL_MS, wait = DAY_MS }: LockFlags,
  { client, call, endpoints, print }: CommandContext,
): Promise<Lock> {
  // Try once within --timeout first, to distinguish a server that does not answer from a lock that
  // is held.
  const free = await client.tryLock(key, { ...call, ttlMs }).catch((error: unknown) => {
    call.signal.throwIfAborted();
    // Replace the client's timeout message, which would wrongly say that the lock is held.
    throw isTimeout(error) ? noAnswer(error.outcome, call.timeoutMs, ttlMs, endpoints) : error;
  });
  if (free !== undefined) return free;
  if (wait === false) throw notFree("another client holds the lock", "not-applied");
  await print.status(`waiting for the lock ${print.quoted(key)}, which another client holds`);
  return client.lock(key, { ...call, ttlMs, timeoutMs: wait }).catch((error: unknown) => {
    call.signal.throwIfAborted();
    if (!isTimeout(error)) throw error;
    throw notFree(`the lock was not acquired within ${formatDuration(wait)}`, "unknown");
  });
}

/** The end of a wait aborts the call that is in flight, so an abort counts as a timeout here. */
function isTimeout(error: unknown): error is ClientError {
  return isClientError(error) && ["CLIENT_TIMEOUT", "CLIENT_ABORTED"].includes(error.code);
}

/**
 * Starts the command and forwards signals to it. After a signal or the loss of the lock, it
 * terminates all of the command's processes, so that none overlaps with the lock's next holder.
 */
async function supervise(
  start: () => RunningProcess,
  lost: AbortSignal,
  lease: LeaseTerm,
  { waitChildren = DEFAULT_CHILDREN_WAIT_MS }: LockFlags,
  context: CommandContext,
): Promise<ExitCode> {
  const { ports, print } = context;
  let isSignalled = false;
  let stopListening = ports.onSignal((signal) => {
    isSignalled = true;
    running.kill(signal);
  });
  const running = start();
  try {
    const end = await Promise.race([running.ended, lost.aborted || once(lost, "abort")]);
    /** The signal that has ended the wait for the command's children. */
    let lateSignal: PassedSignal | undefined;
    let isOverdue = false;
    if (typeof end === "object" && "code" in end && !lost.aborted && !isSignalled) {
      // Background processes ignore a terminal's Ctrl-C, so from now on it interrupts this one.
      const terminated = new AbortController();
      stopListening();
      stopListening = ports.onSignal(() => terminated.abort(), "SIGTERM");
      const signal = AbortSignal.any([lost, terminated.signal, context.call.signal]);
      const children = await untilChildrenExit(running, waitChildren, signal, context);
      if (children === "exited") return toChildExitCode(end.code);
      isOverdue = children === "overdue";
      lateSignal = terminated.signal.aborted ? "SIGTERM" : "SIGINT";
    }
    const isLost = lost.aborted;
    const killAll: KillAll = (signal) => running.killAll(signal, false);
    const survivors = await endProcesses(killAll, ports.clock, () => lease.leftMs(KILL_SHARE));
    const result = await running.ended;
    if (survivors.length > 0) {
      await print.warn(`these processes could not be terminated: ${survivors.join(", ")}`);
    }
    if (isLost) throw lockLost(lost.reason);
    if (isOverdue) throw childrenOverdue(waitChildren);
    if (lateSignal !== undefined) return toChildExitCode(128 + constants.signals[lateSignal]);
    // Shells report a command that a signal has ended as 128 plus the signal's number.
    return toChildExitCode(
      "signal" in result ? 128 + constants.signals[result.signal] : result.code,
    );
  } finally {
    running.stopWatchdog();
    stopListening();
  }
}

/**
 * Waits for the processes that the command has left running, except those that it has detached on
 * purpose.
 */
async function untilChildrenExit(
  running: RunningProcess,
  maxMs: number,
  signal: AbortSignal,
  { ports: { clock }, print }: CommandContext,
): Promise<"exited" | "overdue" | "aborted"> {
  const endMs = clock.monotonicMs() + maxMs;
  const quietUntilMs = clock.monotonicMs() + QUIET_MS;
  let isQuiet = true;
  for (let pids = running.killAll(0, true); pids.length > 0; pids = running.killAll(0, true)) {
    if (clock.monotonicMs() >= endMs) return "overdue";
    if (isQuiet && clock.monotonicMs() >= quietUntilMs) {
      isQuiet = false;
      const text =
        `the command has left processes running (${pids.join(", ")}); the lock is held until ` +
        `they exit, for at most ${formatDuration(maxMs)}. Start a service that does not need it with setsid`;
      // A stalled output must not delay the end of the processes if the lock is lost.
      void print.aside(text, { waitingFor: pids });
    }
    await sleep(clock, isQuiet ? POLL_MS.quiet : POLL_MS.later, signal).catch(() => {});
    if (signal.aborted) return "aborted";
  }
  running.stopWatchdog();
  const detached = running.killAll(0, false);
  if (detached.length > 0) {
    await print.warn(
      "the command left processes that have their own session or ignore SIGHUP, as after " +
        `setsid or nohup (${detached.join(", ")}), which keep running without the lock`,
    );
  }
  return "exited";
}

function noAnswer(
  outcome: Outcome,
  timeoutMs: number,
  ttlMs: number,
  endpoints: readonly string[],
): CommandFailure {
  const within = `no server answered within ${formatDuration(timeoutMs)}`;
  const isUnknown = outcome === "unknown";
  const end = isUnknown ? `; if the lock was acquired, it expires in ${formatDuration(ttlMs)}` : "";
  return new CommandFailure(`${within} (${endpoints.join(", ")})${end}`, {
    code: "CLIENT_TIMEOUT",
    advice: "The command was not run. Try again, or allow more time with --timeout 30s.",
    outcome,
    exitCode: isUnknown ? EXIT.unknown : EXIT.unavailable,
  });
}

function notFree(message: string, outcome: Outcome): CommandFailure {
  const advice = "The command was not run.";
  const exitCode = EXIT.lockNotFree;
  return new CommandFailure(message, { code: "LOCK_NOT_FREE", advice, outcome, exitCode });
}

function lockLost(reason: unknown): CommandFailure {
  const why = reason instanceof Error ? reason.message : "the lock was lost";
  return new CommandFailure(`${why}; the command was terminated`, {
    code: "LOCK_LOST",
    advice:
      "Another client may have acquired it before the command exited. A longer --ttl tolerates longer " +
      "outages; use TITAN_LOCK_TOKEN to fence operations that must never overlap.",
    outcome: "unknown",
    exitCode: EXIT.lockLost,
  });
}

function childrenOverdue(maxMs: number): CommandFailure {
  const message = `processes of the command still ran ${formatDuration(maxMs)} after its end, and were terminated`;
  return new CommandFailure(message, {
    code: "LOCK_CHILDREN_OVERDUE",
    advice:
      "Let the command wait for them, or allow more time with --wait-children. Start a service that " +
      "does not need the lock with setsid.",
    outcome: "unknown",
    exitCode: EXIT.lockChildrenOverdue,
  });
}

const HELP = `
The command receives TITAN_LOCK_KEY, the key as given here, and TITAN_LOCK_TOKEN, a fencing token that increases
with each holder. No lock can stop a request that is already on its way, so let other services reject
those with an older token. SIGINT and SIGTERM are forwarded to the command, and then the lock is released.

Exits with the command's exit code, or 128 plus the signal number. Other exit codes:
  121  the lock was not acquired in time; the command was not run
  122  the lock was lost while the command ran: it was sent SIGTERM, and SIGKILL after 5s
       or just before the lock expires, whichever comes first
  123  the command's child processes outlived it by more than --wait-children, and were terminated
  126  the command could not be run
  127  the command was not found

After a signal or the loss of the lock, the command's child processes are terminated too, even if titan
is killed or suspended. If the command exits by itself, the lock is held until they have exited, except
those that it has detached with setsid or, on Linux, nohup. On Windows, titan finds child processes only
while the command runs, so wait for them in the command.

Examples:
  titan lock jobs/report -- ./report.sh --daily
  titan lock jobs/report --no-wait -- ./report.sh || echo "runs elsewhere"
  titan lock deploy --wait 10m --ttl 1m -- sh -c 'make build && make deploy'
`;

/** Turns an error into what users see: what happened, what to do next, and the exit code. */

import type { BitcaskError, BitcaskErrorCode } from "@titan/bitcask";
import type { ClientError, ClientErrorCode } from "@titan/client";
import type { BackupError, BackupErrorCode } from "@titan/client/backup";
import type { CollectionError, CollectionErrorCode } from "@titan/collections";
import { classifyError } from "@titan/kv-common";
import { InputError } from "@titan/kv-common/import";
import { reasonOf } from "@titan/platform";
import { CommandFailure, Interrupted, OutputFailed, StoppedMidway, UsageError } from "./errors.js";
import { EXIT, type ExitCode } from "./exit-codes.js";
import type { Environment } from "./ports.js";

type CliErrorCode =
  /** An argument or input file is invalid. */
  | "USAGE"
  /** The command was interrupted. */
  | "INTERRUPTED"
  /** The output could not be written. The command may have taken effect. */
  | "OUTPUT"
  /** An unexpected error occurred. Report this as a bug. */
  | "UNFORESEEN"
  /** An import has stored all its keys, but slow writes may have delayed the expiry of some. */
  | "EXPIRY_LATE"
  /** The lock was not acquired in time. */
  | "LOCK_NOT_FREE"
  /** The lock was lost while the command was running. */
  | "LOCK_LOST"
  /** Children of the command were still running after `--wait-children`, and were terminated. */
  | "LOCK_CHILDREN_OVERDUE"
  /** The command passed to `titan lock` could not be started. */
  | "NOT_STARTED";

/** `--json` prints this object as it is, so its fields and their order are public. */
export interface Failure {
  readonly code:
    | ClientErrorCode
    | BackupErrorCode
    | BitcaskErrorCode
    | CollectionErrorCode
    | CliErrorCode;
  readonly message: string;
  /** What to do next, when there is something. */
  readonly advice: string | undefined;
  /** Is `"unknown"` when a write may have happened. */
  readonly outcome: "not-applied" | "unknown";
  /** The server's reason, when a server answered. */
  readonly reason: string | undefined;
  /** `"dns"` or `"tls"`, if that kept the command from connecting. */
  readonly layer?: string;
  /** How far a command of many steps came. */
  readonly soFar?: Readonly<Record<string, number>>;
  readonly exitCode: ExitCode;
}

const START_A_SERVER =
  "Is it running? `npm start` in Titan's folder starts a server on 127.0.0.1:7420; select another with " +
  "--endpoint host:port or TITAN_ENDPOINTS.";
const WAIT_IN_CONTAINER =
  "If this container's node is still starting, `titan doctor --wait 1m` waits for it. Select a node " +
  "in another container with --endpoint host:port or TITAN_ENDPOINTS.";
const CHECK_ADDRESS =
  "Is it running? Check the address (`titan settings` shows where it comes from) and the network.";
const ASK_DOCTOR = "The node answered, but cannot serve this call. `titan doctor` shows why.";

/** The command that shows whether a write was applied, where that is not `get`. */
const CHECK_BY_COMMAND: Readonly<Record<string, string>> = {
  keyspace: "keyspaces",
  quota: "quotas",
  leave: "members",
  transfer: "shards",
  balancer: "status",
  shards: "status",
  user: "user list",
  role: "role list",
  token: "token list",
  access: "whoami",
  take: "scan",
  records: "records get",
  queue: "queue jobs",
};

const ADVICE_BY_REASON: Readonly<Record<string, string>> = {
  KEY_TOO_LARGE: "Use a shorter key; `titan status` shows the limit.",
  VALUE_TOO_LARGE: "Use a smaller value, or raise the server's limit; `titan status` shows it.",
  BATCH_TOO_LARGE: "Split the batch; `titan status` shows the limits.",
  NOT_A_COUNTER: "increment requires a value that is a decimal integer within ±(2^53 - 1).",
  DISK_FULL: "Free space on the server's disk. Reads and `titan backup` still work.",
  KEYSPACE_UNKNOWN: "`titan keyspaces` lists them; `titan keyspace create <name>` creates one.",
  STORE_FAILED:
    "The server's disk failed a write. Check the server's log and disk, then restart it.",
  CORRUPT: "A record on the server's disk is damaged. `titan doctor` shows how to replace it.",
  NOT_IMPLEMENTED: "This server does not support the operation; upgrade every node.",
  OVERLOADED: "The server is overloaded. Retry shortly.",
  INTERNAL: "This is a bug in the server; its log has the details.",
  REQUEST_TOO_LARGE: "Send a smaller request; `titan status` shows the limits.",
  INDEX_FULL: "Delete keys that are not needed. Writes to existing keys still succeed.",
  READ_FAILED: "The server's disk failed a read. Check the server's log and disk.",
  QUORUM_UNAVAILABLE:
    "`titan members` shows which nodes are down; a lower --consistency needs fewer replicas.",
  NOT_QUORUM_KEYSPACE:
    "Select one with --keyspace; `titan keyspace create <name> --quorum` creates one.",
  CONTEXT_INVALID: "Use the context that `titan get --siblings` prints for this key.",
  TOO_MANY_SIBLINGS:
    "Read them with `titan get --siblings`, and put one value with that --context.",
  NOT_SERVING: "The server is starting or stopping. Retry shortly.",
};

const STORE_ADVICE: Partial<Record<BitcaskErrorCode, string>> = {
  BITCASK_LOCKED: "Stop that process, or have it open the store with openShared().",
  BITCASK_ENCRYPTION_KEY_MISSING: "Pass the store's keys with --key-file or BITCASK_KEYS.",
};

export const UNAVAILABLE_CODES: ReadonlySet<string> = new Set([
  "CLIENT_UNAVAILABLE",
  "CLIENT_TIMEOUT",
  "CLIENT_OVERLOADED",
]);

/** Checks the shape, so that printing help does not have to load the SDK. */
export function isClientError(error: unknown): error is ClientError {
  const { code, outcome } = (error ?? {}) as Partial<Record<string, unknown>>;
  return (
    typeof code === "string" &&
    code.startsWith("CLIENT_") &&
    (outcome === "not-applied" || outcome === "unknown")
  );
}

/**
 * @param endpoints are the servers that the failed command talked to
 * @param command is its name
 */
export function failureOf(error: unknown, endpoints: readonly string[], command = ""): Failure {
  const message = reasonOf(error);
  if (error instanceof CommandFailure) {
    const { code, advice, outcome, exitCode } = error.details;
    return { code, message, advice, outcome, reason: undefined, exitCode };
  }
  if (isClientError(error)) return clientFailure(error, endpoints, command);
  if (error instanceof StoppedMidway) return midwayFailure(error, endpoints);
  if (error instanceof OutputFailed) {
    // The command may have been a write that was done before its result could be printed.
    const outcome = "unknown";
    const exitCode = EXIT.failed;
    return { code: "OUTPUT", message, advice: undefined, outcome, reason: undefined, exitCode };
  }
  const none = { advice: undefined, outcome: "not-applied", reason: undefined } as const;
  if (error instanceof Error && error.name === "BackupError") {
    const { code, outcome } = error as BackupError;
    return { ...none, code, message, outcome, exitCode: EXIT.failed };
  }
  if (error instanceof Error && error.name === "CollectionError") {
    return { ...none, code: (error as CollectionError).code, message, exitCode: EXIT.failed };
  }
  if (error instanceof Error && error.name === "BitcaskError")
    return storeFailure(error as BitcaskError);
  if (error instanceof Interrupted) {
    return { ...none, code: "INTERRUPTED", message, exitCode: EXIT.interrupted };
  }
  if (error instanceof InputError) return { ...none, code: "USAGE", message, exitCode: EXIT.usage };
  if (error instanceof UsageError) {
    const advice = error.usage === undefined ? undefined : `Usage: ${error.usage}`;
    return { ...none, code: "USAGE", message, advice, exitCode: EXIT.usage };
  }
  return {
    ...none,
    code: "UNFORESEEN",
    message,
    advice: "This is a bug in the titan command; please report it.",
    outcome: "unknown",
    exitCode: EXIT.failed,
  };
}

/** A failure of the embedded store that `--store` names. */
function storeFailure(error: BitcaskError): Failure {
  const { code } = error;
  const { kind, outcome } = classifyError(error);
  const failure = { code, message: reasonOf(error), advice: STORE_ADVICE[code], reason: undefined };
  if (outcome !== "not-applied") return { ...failure, outcome: "unknown", exitCode: EXIT.unknown };
  if (code === "BITCASK_NOT_FOUND") {
    return {
      ...failure,
      message: `there is no store in ${error.file}`,
      outcome,
      exitCode: EXIT.usage,
    };
  }
  if (code === "BITCASK_LOCKED" && error.file === undefined) {
    const message =
      "another process has the store open and does not share it, so it can only be read";
    return { ...failure, message, outcome, exitCode: EXIT.failed };
  }
  const exitCodes: Partial<Record<string, ExitCode>> = {
    aborted: EXIT.interrupted,
    timeout: EXIT.unavailable,
  };
  return { ...failure, outcome, exitCode: exitCodes[kind] ?? EXIT.failed };
}

/** Replaces the advice that does not apply in the image, which sets `TITAN_IN_CONTAINER`. */
export function withContainerAdvice(failure: Failure, env: Environment): Failure {
  if (!env["TITAN_IN_CONTAINER"] || failure.advice !== START_A_SERVER) return failure;
  return { ...failure, advice: WAIT_IN_CONTAINER };
}

function midwayFailure({ cause, soFar }: StoppedMidway, endpoints: readonly string[]): Failure {
  const failure = failureOf(cause, endpoints);
  const { outcome, counts } = soFar;
  const isRefused = failure.exitCode === EXIT.failed;
  const place = isRefused ? (soFar.place ?? "") : "";
  const message = `${place}${failure.message}; ${soFar.text}`;
  const isGone = failure.exitCode === EXIT.unavailable || failure.exitCode === EXIT.unknown;
  const isUnknown = (counts["unknown"] ?? 0) > 0;
  return {
    ...failure,
    message,
    outcome,
    soFar: counts,
    advice: isUnknown || !isRefused ? (soFar.advice ?? failure.advice) : failure.advice,
    exitCode: isGone ? (isUnknown ? EXIT.unknown : EXIT.unavailable) : failure.exitCode,
  };
}

function adviceOf(
  error: ClientError,
  endpoints: readonly string[],
  command: string,
): string | undefined {
  const { code, outcome, reason, message, metadata } = error;
  if (outcome === "unknown") {
    const check = CHECK_BY_COMMAND[command] ?? "get";
    return `The write may or may not have been applied: check with \`titan ${check}\` before you retry.`;
  }
  // Failures of TLS and the refusal of an empty node carry their own advice.
  if (metadata["layer"] === "tls" || message.includes("run titan init")) return undefined;
  if (message.includes("--max-hint-bytes")) {
    return "Start the nodes that `titan members` shows as down, so that their hints are delivered.";
  }
  if (reason === "NEEDS_CONSENSUS" && command === "batch") {
    return "Nothing was stored. Add --non-atomic to apply the operations separately.";
  }
  if (reason !== undefined && reason in ADVICE_BY_REASON) return ADVICE_BY_REASON[reason];
  if (code === "CLIENT_TIMEOUT") {
    return "Try again with a longer --timeout. If that does not help, `titan doctor` shows why.";
  }
  if (code !== "CLIENT_UNAVAILABLE") return undefined;
  if (reason !== undefined) return ASK_DOCTOR;
  if (metadata["lookup"] === "pending") {
    return "Check that every DNS server of this machine responds, or use a longer --timeout.";
  }
  const isLocal = endpoints.some((one) => /^(\w+:\/\/)?(127\.|localhost\b|\[::1\])/.test(one));
  return isLocal ? START_A_SERVER : CHECK_ADDRESS;
}

function clientFailure(error: ClientError, endpoints: readonly string[], command: string): Failure {
  const { code, outcome, reason } = error;
  const advice = adviceOf(error, endpoints, command);
  const message = UNAVAILABLE_CODES.has(code) ? withEndpoints(error, endpoints) : error.message;
  const { layer } = error.metadata;
  return {
    code,
    message,
    advice,
    outcome,
    reason,
    ...(layer && { layer }),
    exitCode: exitCodeOf(error),
  };
}

/** When nobody answers, the message must name the servers. Not all messages of the SDK do. */
function withEndpoints({ message }: ClientError, endpoints: readonly string[]): string {
  const isNamed = endpoints.some((endpoint) => message.includes(endpoint.replace(/^\w+:\/\//, "")));
  return isNamed ? message : `${message} (${endpoints.join(", ")})`;
}

function exitCodeOf({ code, outcome }: ClientError): ExitCode {
  if (code === "CLIENT_ABORTED") return EXIT.interrupted;
  if (outcome === "unknown") return EXIT.unknown;
  return UNAVAILABLE_CODES.has(code) ? EXIT.unavailable : EXIT.failed;
}

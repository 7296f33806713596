/** The errors that the command throws itself. `failure.ts` turns them into what users see. */

import type { Outcome } from "@titan/client";
import { reasonOf } from "@titan/platform";
import type { ExitCode } from "./exit-codes.js";

/** The arguments or the input are wrong. `message` says what to do instead. */
export class UsageError extends Error {
  override readonly name: string = "UsageError";
  /** The usage line of the command, when it is known which command was meant. */
  readonly usage: string | undefined;

  constructor(message: string, options: ErrorOptions & { usage?: string | undefined } = {}) {
    super(message, options);
    this.usage = options.usage;
  }
}

/** The reason with which a command's signal is aborted on Ctrl-C. */
export class Interrupted extends Error {
  override readonly name: string = "Interrupted";

  constructor() {
    super("interrupted");
  }
}

/** The output cannot be written, for example because the disk is full. */
export class OutputFailed extends Error {
  override readonly name: string = "OutputFailed";

  constructor(cause: unknown) {
    super(`cannot write the output: ${reasonOf(cause)}`, { cause });
  }
}

/** The progress of a multi-step command at the time it failed. */
export interface SoFar {
  /** Names the input that the server refused, such as `"line 3: "`. */
  readonly place?: string;
  /** Describes the progress. It is appended to the cause's message. */
  readonly text: string;
  /** The progress as numbers, for scripts. */
  readonly counts: Readonly<Record<string, number>>;
  readonly outcome: Outcome;
  /** What to do next, where that does not follow from the cause. */
  readonly advice?: string | undefined;
  /** Whether it is a failure if the reader of the output goes away. @default false */
  readonly needsWholeOutput?: boolean;
}

/** A command of many steps ended early. `cause` says why, and decides the exit code. */
export class StoppedMidway extends Error {
  override readonly name: string = "StoppedMidway";
  readonly soFar: SoFar;

  constructor(cause: unknown, soFar: SoFar) {
    super(soFar.text, { cause });
    this.soFar = soFar;
  }
}

export interface CommandFailureDetails {
  readonly code:
    | "EXPIRY_LATE"
    | "LOCK_NOT_FREE"
    | "LOCK_LOST"
    | "LOCK_CHILDREN_OVERDUE"
    | "NOT_STARTED"
    | "CLIENT_TIMEOUT";
  readonly advice: string | undefined;
  /** Whether the command may have done something, such as taking a lock. */
  readonly outcome: Outcome;
  readonly exitCode: ExitCode;
}

/** A failure whose code, advice and exit code the command chooses itself. */
export class CommandFailure extends Error {
  override readonly name: string = "CommandFailure";
  readonly details: CommandFailureDetails;

  constructor(message: string, details: CommandFailureDetails) {
    super(message);
    this.details = details;
  }
}

/** Everything that the command needs from outside. Tests replace all of it in process. */

import type { Readable, Writable } from "node:stream";
import type { Entry, TitanClient } from "@titan/client";
import type { BasicClock, Random } from "@titan/platform";

/** A client that takes and gives bytes. */
export type ByteClient = TitanClient<Uint8Array, Uint8Array>;
export type ByteEntry = Entry<Uint8Array, Uint8Array>;

export type Environment = Readonly<Record<string, string | undefined>>;

/** Tests pass a virtual clock. */
export type Clock = BasicClock;

export interface ClientSettings {
  readonly endpoints: readonly string[];
  readonly timeoutMs: number;
  /** Variables for TLS and tokens, as the SDK's `optionsFromEnv` reads them. */
  readonly credentials?: Environment;
}

/**
 * What a call waits for until its timeout: a rate limit, or also a server that is down. After other
 * failures it is tried just a few times.
 */
export type WaitsFor = "rate-limit" | "server";

/** Signals that are passed on to a command. */
export type PassedSignal = "SIGINT" | "SIGTERM";

/** A signal that ends a process, or 0 to only check that the process exists. */
export type EndingSignal = "SIGTERM" | "SIGKILL" | 0;

export type ProcessEnd = { readonly code: number } | { readonly signal: NodeJS.Signals };

/** The current lease of a lock, counted from when its last successful renewal was sent. */
export interface LeaseTerm {
  /** Milliseconds until `share` of the lease has passed, or 0. It counts on after the lock is lost. */
  leftMs(share: number): number;
  /** Sets the one listener that is called after each renewal. */
  onRenewal(listener: () => void): void;
}

/** A child process that shares this one's input and output. */
export interface RunningProcess {
  /** Rejects with CommandFailure `NOT_STARTED` when it could not be started. */
  readonly ended: Promise<ProcessEnd>;
  /** Does nothing once the process has ended. */
  kill(signal: PassedSignal): void;
  /**
   * Signals the command, if it still runs, and every process that it has started.
   * @param sparesDetached leaves out those that `setsid` or `nohup` has detached, and their children
   * @returns the IDs of the processes
   */
  killAll(signal: EndingSignal, sparesDetached: boolean): readonly number[];
  /** Call it before the lock is released. */
  stopWatchdog(): void;
}

/**
 * A new file that appears at its path only once it is complete. Its methods fail with OutputFailed.
 */
export interface NewFile {
  /** Whether committing it replaces a regular file. */
  readonly replacesFile?: boolean;
  write(text: string): Promise<void>;
  /** Syncs the file and gives it its name. */
  commit(): Promise<void>;
  /** Leaves nothing behind, unless it was committed. Idempotent; never rejects. */
  [Symbol.asyncDispose](): Promise<void>;
}

export interface CliPorts {
  readonly stdin: Readable & { readonly isTTY?: boolean };
  readonly stdout: Writable & { readonly isTTY?: boolean; readonly rows?: number };
  readonly stderr: Writable & { readonly isTTY?: boolean; readonly columns?: number };
  readonly env: Environment;
  readonly clock: Clock;
  readonly random: Random;
  readonly version: string;
  readonly openFile: (path: string) => Readable;
  /** The size of a file, or of standard input for `"-"`; `undefined` for a pipe or a device. */
  readonly sizeOf: (path: string) => Promise<number | undefined>;
  /** Begins a file that is to be at `path` once it is whole. @throws UsageError when it cannot */
  readonly createFile: (path: string, options?: { isSecret: boolean }) => Promise<NewFile>;
  /**
   * Runs a command with our environment, and `env` on top of it. A watchdog ends the command and its
   * children if this process dies, or is suspended until the lease is about to expire.
   */
  readonly runProcess: (
    command: string,
    args: readonly string[],
    env: Environment,
    lease: LeaseTerm,
  ) => RunningProcess;
  /** Rejects with the code `ENOTFOUND` if the name does not exist. */
  readonly lookupHost: (name: string) => Promise<unknown>;
  /**
   * Creates a client, which connects on its first call.
   * @throws UsageError for a malformed endpoint
   */
  readonly openClient: (settings: ClientSettings, waitsFor?: WaitsFor) => Promise<ByteClient>;
  /** Calls `listener` on each Ctrl-C. @returns a function that removes it */
  readonly onInterrupt: (listener: () => void) => () => void;
  /**
   * Sends signals to `listener` alone, until the returned function is called. It leaves out a
   * Ctrl-C that the terminal has already sent to child processes. With `only`, Ctrl-C goes to
   * `onInterrupt` as usual.
   */
  readonly onSignal: (listener: (signal: PassedSignal) => void, only?: "SIGTERM") => () => void;
}

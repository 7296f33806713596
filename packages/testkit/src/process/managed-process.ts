/**
 * A child process that can be killed, paused, resumed and started again, and whose output is kept.
 * It is killed when this process exits.
 */
import { type ChildProcess, fork } from "node:child_process";

/** How a process ended. */
export interface Ending {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface ProcessOptions {
  /** The name in error messages. */
  readonly name: string;
  /**
   * The path of a Node program. It may send `{ type: "listening" }` to its parent once it is
   * serving.
   */
  readonly script: string;
  readonly args: readonly string[];
  /** Variables to add to this process's environment. */
  readonly env?: Readonly<Record<string, string>>;
}

/** Only the last so many characters of a process's output are kept. */
const MAX_OUTPUT = 1024 * 1024;

const running = new Set<ChildProcess>();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

export class ManagedProcess {
  readonly name: string;
  readonly #options: ProcessOptions;
  #args: readonly string[];
  #child: ChildProcess | undefined;
  #ended: Promise<Ending> = Promise.resolve({ code: null, signal: null });
  #listening: Promise<Record<string, unknown>> | undefined;
  #output = "";
  #isStopped = false;
  #isMeantToEnd = true;
  #unexpected: Ending | undefined;

  constructor(options: ProcessOptions) {
    this.name = options.name;
    this.#options = options;
    this.#args = options.args;
  }

  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  /** Whether the process is paused by SIGSTOP. */
  get isStopped(): boolean {
    return this.#isStopped;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** The end of the standard output and error of all its runs. */
  get output(): string {
    return this.#output;
  }

  /** How the process first ended without being asked to; undefined if that has not happened. */
  get unexpectedEnding(): Ending | undefined {
    return this.#unexpected;
  }

  /** Starts the process. @param args replace those of the last start */
  start(args: readonly string[] = this.#args): void {
    if (this.#child !== undefined) throw new Error(`${this.name} runs already`);
    const { script, env } = this.#options;
    this.#args = args;
    const child = fork(script, args, {
      env: { ...process.env, ...env },
      execArgv: [],
      stdio: ["ignore", "pipe", "pipe", "ipc"],
    });
    running.add(child);
    this.#child = child;
    this.#isMeantToEnd = false;
    this.#isStopped = false;
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => this.#keep(text));
    }
    this.#ended = this.#whenEnded(child);
    this.#listening = new Promise((resolve, reject) => {
      child.on("message", (message: Record<string, unknown>) => {
        if (message["type"] === "listening") resolve(message);
      });
      void this.#ended.then(({ code, signal }) =>
        reject(
          new Error(`${this.name} ended with ${signal ?? code}:\n${this.#output.slice(-4000)}`),
        ),
      );
    });
    // Avoids an unhandled rejection when nobody calls `listening`.
    this.#listening.catch(() => undefined);
  }

  /** The process's "listening" message. @throws Error with its output when it ended before */
  async listening(): Promise<Record<string, unknown>> {
    if (this.#listening === undefined) throw new Error(`${this.name} was not started`);
    return this.#listening;
  }

  /** Sends SIGKILL, and waits for the end. */
  kill(): Promise<Ending> {
    return this.#end("SIGKILL");
  }

  /** Sends SIGTERM, and waits for the end. */
  terminate(): Promise<Ending> {
    return this.#end("SIGTERM");
  }

  /** Sends SIGSTOP: the process does nothing, while its connections stay open. */
  pause(): void {
    if (this.#child?.kill("SIGSTOP") === true) this.#isStopped = true;
  }

  /** Sends SIGCONT. */
  resume(): void {
    this.#child?.kill("SIGCONT");
    this.#isStopped = false;
  }

  /** Resolves when the current or last run has ended. */
  ended(): Promise<Ending> {
    return this.#ended;
  }

  #end(signal: "SIGKILL" | "SIGTERM"): Promise<Ending> {
    this.#isMeantToEnd = true;
    this.#child?.kill(signal);
    // A stopped process does not handle SIGTERM.
    if (this.#isStopped) this.resume();
    return this.#ended;
  }

  #whenEnded(child: ChildProcess): Promise<Ending> {
    return new Promise((resolve) => {
      const onEnd = (ending: Ending): void => {
        running.delete(child);
        this.#child = undefined;
        this.#isStopped = false;
        if (!this.#isMeantToEnd) this.#unexpected ??= ending;
        resolve(ending);
      };
      child.once("exit", (code, signal) => onEnd({ code, signal }));
      child.once("error", (error) => {
        this.#keep(`${String(error)}\n`);
        if (child.pid === undefined) onEnd({ code: null, signal: null });
      });
    });
  }

  #keep(text: string): void {
    this.#output = (this.#output + text).slice(-MAX_OUTPUT);
  }
}

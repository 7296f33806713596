/** The shell at a terminal: prompt, editing, history, completion, Ctrl-C and Ctrl-D. */

import { createInterface, type Interface } from "node:readline";
import { Interrupted } from "../errors.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import { HISTORY_LINES, ShellHistory } from "./history.js";
import type { Shell } from "./shell.js";
import { type Completion, completeLine } from "./tab-completion.js";

export const PROMPT = "titan-kv> ";
/** Lines typed or pasted ahead of the running one, beyond which the terminal is not read. */
const MAX_LINES_AHEAD = 1_000;

type CompletionDone = (error: null, result: Completion) => void;

/** Runs `shell` until QUIT, Ctrl-D, or Ctrl-C twice. */
export async function runTerminal(shell: Shell): Promise<ExitCode> {
  const { ports, settings } = shell;
  const history = await ShellHistory.open(ports.env["TITAN_HISTORY"] || undefined);
  await shell.say(
    `Titan at ${settings.endpoints.join(", ")}. HELP lists the commands, Ctrl-D exits.\n`,
  );
  return new TerminalSession(shell, history).run();
}

class TerminalSession {
  readonly #shell: Shell;
  readonly #history: ShellHistory;
  readonly #editor: Interface;
  /** Lines that wait for the running one. */
  readonly #ahead: string[] = [];
  #running: AbortController | undefined;
  #isLeaving = false;
  /** Whether the last thing typed was Ctrl-C on an empty line. */
  #isWarned = false;
  readonly #left = Promise.withResolvers<ExitCode>();

  constructor(shell: Shell, history: ShellHistory) {
    this.#shell = shell;
    this.#history = history;
    this.#editor = createInterface({
      input: shell.ports.stdin,
      output: shell.ports.stdout,
      terminal: true,
      prompt: PROMPT,
      history: history.newestFirst(),
      historySize: HISTORY_LINES,
      removeHistoryDuplicates: true,
      completer: (line: string, done: CompletionDone) => void this.#complete(line, done),
    });
  }

  async run(): Promise<ExitCode> {
    const release = this.#shell.ports.onInterrupt(() => this.#interrupt());
    this.#editor
      .on("line", (line) => this.#accept(line))
      .on("SIGINT", () => this.#interrupt())
      .on("close", () => this.#hangUp());
    this.#editor.prompt();
    const exitCode = await this.#left.promise;
    release();
    this.#editor.close();
    await this.#history.settled();
    return exitCode;
  }

  /** Offers nothing when the server does not answer in time. */
  async #complete(line: string, done: CompletionDone): Promise<void> {
    done(null, await completeLine(line, this.#shell.client).catch(() => [[], line] as Completion));
  }

  #accept(line: string): void {
    this.#isWarned = false;
    this.#history.add(line);
    this.#ahead.push(line);
    if (this.#ahead.length >= MAX_LINES_AHEAD) this.#editor.pause();
    if (this.#running === undefined) void this.#drain();
  }

  /** Runs the lines that wait, one after the other. Never rejects, because {@link Shell.run} never does. */
  async #drain(): Promise<void> {
    for (let line = this.#ahead.shift(); line !== undefined; line = this.#ahead.shift()) {
      this.#running = new AbortController();
      await this.#shell.run(line, this.#running.signal);
      this.#running = undefined;
      if (this.#shell.isOver) {
        this.#isLeaving = true;
        return this.#left.resolve(EXIT.ok);
      }
    }
    if (this.#isLeaving) return this.#sayGoodbye();
    this.#editor.resume();
    // What was typed meanwhile stays, with the cursor where it is.
    this.#editor.prompt(true);
  }

  /** Ctrl-C: cancels what runs; else clears the line; else warns, and leaves the second time. */
  #interrupt(): void {
    if (this.#running !== undefined) {
      if (this.#running.signal.aborted) return this.#left.resolve(EXIT.interrupted);
      this.#ahead.length = 0;
      this.#running.abort(new Interrupted());
      return;
    }
    const isEmpty = this.#editor.line === "";
    if (isEmpty && this.#isWarned) return this.#editor.close();
    this.#isWarned = isEmpty;
    this.#shell.ports.stdout.write(isEmpty ? "\n(Ctrl-C again, Ctrl-D or QUIT exits)\n" : "^C\n");
    this.#editor.write(null, { ctrl: true, name: "e" });
    this.#editor.write(null, { ctrl: true, name: "u" });
    this.#editor.prompt();
  }

  /**
   * Handles Ctrl-D and a lost terminal. The running line and those that wait are finished first.
   */
  #hangUp(): void {
    if (this.#isLeaving) return;
    this.#isLeaving = true;
    if (this.#running === undefined) void this.#sayGoodbye();
  }

  async #sayGoodbye(): Promise<void> {
    await this.#shell.say("\nGoodbye!\n");
    this.#left.resolve(EXIT.ok);
  }
}

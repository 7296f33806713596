/** The shell reads lines from a person or a pipe, and runs them all over one connection. */
import { EXIT, type ExitCode } from "../exit-codes.js";
import { linesOf } from "../input/lines.js";
import { readChunks } from "../input/read.js";
import type { Settings } from "../parse/settings.js";
import type { ByteClient, CliPorts } from "../ports.js";
import { Runner } from "../runner.js";
import { parseShellLine, type ShellLine } from "./parse-line.js";
import { runTerminal } from "./terminal.js";

/**
 * These exit codes stop a script, because its later lines would fail in the same way, or depend on a
 * write that may not have been applied.
 */
const ENDS_SCRIPT: readonly ExitCode[] = [EXIT.unavailable, EXIT.unknown, EXIT.interrupted];

/** Runs the shell until it is left. */
export async function runShell(
  settings: Settings,
  ports: CliPorts,
  client: ByteClient,
): Promise<ExitCode> {
  const runner = new Runner(ports, "shell");
  const shell = new Shell(settings, ports, client, runner);
  try {
    if (ports.stdin.isTTY === true && ports.stdout.isTTY === true) return await runTerminal(shell);
    return await runner.untilInterrupted((signal) => shell.runScript(signal));
  } finally {
    runner.release();
  }
}

export class Shell {
  readonly settings: Settings;
  readonly ports: CliPorts;
  readonly client: ByteClient;
  readonly #runner: Runner;
  #hasQuit = false;

  constructor(settings: Settings, ports: CliPorts, client: ByteClient, runner: Runner) {
    this.settings = settings;
    this.ports = ports;
    this.client = client;
    this.#runner = runner;
  }

  /** Whether QUIT was entered, or nobody reads the output any more. */
  get isOver(): boolean {
    return this.#hasQuit || !this.#runner.canPrint;
  }

  /** Runs one line. `place` goes before the message of a failure. Never rejects. */
  async run(line: string, signal: AbortSignal, place = ""): Promise<ExitCode> {
    let parsed: ShellLine;
    try {
      parsed = parseShellLine(line, this.settings);
    } catch (error) {
      return this.#runner.fail(error, this.settings, place);
    }
    if (parsed.kind === "work") return this.#runner.run(parsed, this.client, signal, place);
    if (parsed.kind === "text") return this.say(parsed.text);
    this.#hasQuit = parsed.kind === "quit";
    if (this.#hasQuit) await this.say("Goodbye!\n");
    return EXIT.ok;
  }

  /** Runs the lines of a pipe or a file, without prompts. Returns the first exit code that is not 0. */
  async runScript(signal: AbortSignal): Promise<ExitCode> {
    let first: ExitCode = EXIT.ok;
    try {
      for await (const line of linesOf(readChunks(this.ports, "-", signal))) {
        const exitCode = await this.run(line.text, signal, `line ${line.number}: `);
        first ||= exitCode;
        if (this.isOver || ENDS_SCRIPT.includes(exitCode)) break;
      }
      return first;
    } catch (error) {
      return this.#runner.fail(error, this.settings);
    }
  }

  say(text: string): Promise<ExitCode> {
    return this.#runner.say(text, this.settings);
  }
}

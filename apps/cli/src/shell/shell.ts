/** The shell reads lines from a person or a pipe, and runs them all over one connection. */
import { StoppedMidway } from "../errors.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import { linesOf } from "../input/lines.js";
import { readChunks } from "../input/read.js";
import type { Settings } from "../parse/settings.js";
import type { ByteClient, CliPorts } from "../ports.js";
import { Runner } from "../runner.js";
import { parseShellLine, type ShellLine } from "./parse-line.js";
import { runTerminal } from "./terminal.js";

/**
 * These exit codes stop a script even with `--keep-going`, because its later lines would fail in the
 * same way, or depend on a write that may not have been applied.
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

  /**
   * Runs the lines of a pipe or a file, without prompts, up to the first failure other than a missing
   * key. Returns the exit code of that failure, or else the first that is not 0.
   */
  async runScript(signal: AbortSignal): Promise<ExitCode> {
    const { keepsGoing } = this.settings;
    let first: ExitCode = EXIT.ok;
    try {
      for await (const line of linesOf(readChunks(this.ports, "-", signal))) {
        const exitCode = await this.run(line.text, signal, `line ${line.number}: `);
        first ||= exitCode;
        if (ENDS_SCRIPT.includes(exitCode)) return keepsGoing ? first : exitCode;
        if (!keepsGoing && exitCode !== EXIT.ok && exitCode !== EXIT.notFound) {
          const text = `stopped at line ${line.number}; --keep-going continues after such a failure`;
          await this.#runner.warn(text, this.settings);
          return exitCode;
        }
        if (this.isOver) break;
      }
    } catch (error) {
      if (this.#runner.canPrint) return this.#runner.fail(error, this.settings);
    }
    if (this.#hasQuit || this.#runner.canPrint) return first;
    // The output is broken, so later lines were not run, and they may be writes.
    const soFar = { text: "", counts: {}, outcome: "unknown", needsWholeOutput: true } as const;
    return this.#runner.fail(new StoppedMidway(signal.reason, soFar), this.settings);
  }

  say(text: string): Promise<ExitCode> {
    return this.#runner.say(text, this.settings);
  }
}

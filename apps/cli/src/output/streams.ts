/** Standard output, standard error and the status line, kept from writing into each other. */

import type { CliPorts, Environment } from "../ports.js";
import { Output } from "./output.js";
import { StatusLine } from "./status-line.js";

export class Streams {
  readonly out: Output;
  readonly env: Environment;
  /** Whether standard output is a terminal, which must not be sent raw control characters. */
  readonly isTerminal: boolean;
  readonly isErrorTerminal: boolean;
  /** Warnings that wait for the end of a command that prints JSON. */
  readonly deferredWarnings: string[] = [];
  readonly #err: Output;
  readonly #status: StatusLine;

  /** @param onBrokenOutput is called once when standard output cannot be written any more */
  constructor({ stdout, stderr, env }: CliPorts, onBrokenOutput: (failure: Error) => void) {
    this.out = new Output(stdout, onBrokenOutput);
    this.env = env;
    this.isTerminal = stdout.isTTY === true;
    this.isErrorTerminal = stderr.isTTY === true;
    this.#err = new Output(stderr);
    const hasStatus = this.isErrorTerminal && env["TERM"] !== "dumb";
    this.#status = new StatusLine(this.#err, hasStatus ? (stderr.columns ?? 0) : undefined);
  }

  /** Writes to standard output. @throws as {@link Output.write} */
  async write(chunk: string | Uint8Array): Promise<void> {
    // Only on a terminal does the answer share its line with the status.
    if (this.isTerminal) await this.status("");
    await this.out.write(chunk);
  }

  /**
   * Writes to standard error, after all earlier output. It never rejects, because there is nowhere
   * to report the failure.
   */
  async note(text: string): Promise<void> {
    await this.finish().catch(() => {});
    try {
      await this.#err.write(text);
      await this.#err.flush();
    } catch {}
  }

  /** Replaces the status line; `""` removes it. Never rejects. */
  async status(text: string): Promise<void> {
    await this.#status.show(text).catch(() => {});
  }

  /** Removes the status line and flushes standard output. @throws as {@link Output.write} */
  async finish(): Promise<void> {
    await this.status("");
    await this.out.flush();
  }

  release(): void {
    this.out.release();
    this.#err.release();
  }
}

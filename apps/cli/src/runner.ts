/** Runs parsed commands, and turns whatever they throw into a message and an exit code. */

import { setMaxListeners } from "node:events";
import { InputError } from "@titan/kv-common/import";
import { Interrupted, OutputFailed, StoppedMidway, UsageError } from "./errors.js";
import { EXIT, type ExitCode } from "./exit-codes.js";
import { failureOf, isClientError, withContainerAdvice } from "./failure.js";
import { OutputClosed } from "./output/output.js";
import { Printer } from "./output/printer.js";
import { Streams } from "./output/streams.js";
import { type Settings, toClientSettings } from "./parse/settings.js";
import type { ByteClient, CliPorts } from "./ports.js";
import type { Audience, ParsedWork } from "./program.js";

export class Runner {
  readonly #ports: CliPorts;
  readonly #isShell: boolean;
  readonly #streams: Streams;
  readonly #interruption = new AbortController();

  constructor(ports: CliPorts, audience: Audience) {
    this.#ports = ports;
    this.#isShell = audience === "shell";
    this.#streams = new Streams(ports, (failure) => this.#interruption.abort(failure));
  }

  get canPrint(): boolean {
    return this.#streams.out.failure === undefined;
  }

  /** Runs `task` with a signal that fires on Ctrl-C, and when standard output breaks. */
  async untilInterrupted(task: (signal: AbortSignal) => Promise<ExitCode>): Promise<ExitCode> {
    const release = this.#ports.onInterrupt(() => this.#interruption.abort(new Interrupted()));
    return task(this.#interruption.signal).finally(release);
  }

  /** Never rejects. `place`, such as `"line 3: "`, goes before the message of a failure. */
  async run(
    { work, settings, usage, warnings }: ParsedWork,
    client: ByteClient,
    signal: AbortSignal,
    place = "",
  ): Promise<ExitCode> {
    const { endpoints, timeoutMs, encodings, keyspace } = settings;
    const ports = this.#ports;
    // Every call in flight listens to the signal, and Node warns of a leak from ten listeners on.
    setMaxListeners(0, signal);
    try {
      for (const warning of warnings) await this.warn(place + warning, settings);
      const exitCode = await work({
        client: keyspace === undefined ? client : client.keyspace(keyspace),
        connect: (endpoint) => ports.openClient(toClientSettings(settings, [endpoint])),
        endpoints,
        call: { timeoutMs, signal },
        encodings,
        settings,
        isShell: this.#isShell,
        ports: this.#isShell ? { ...ports, stdin: undefined } : ports,
        print: this.#printer(settings),
      });
      await this.#streams.finish().catch((error: unknown) => {
        if (!(error instanceof OutputClosed)) throw error;
      });
      return await this.end(exitCode ?? EXIT.ok, settings);
    } catch (error) {
      const isUsage = error instanceof UsageError || error instanceof InputError;
      const command = /^(?:titan )?(\S+)/.exec(usage)?.[1]?.toLowerCase();
      const reason = isUsage ? new UsageError(error.message, { usage }) : error;
      return this.fail(reason, settings, place, command);
    }
  }

  warn(text: string, settings: Settings): Promise<void> {
    return this.#printer(settings).warn(text);
  }

  /** Ends a command that has printed no failure. */
  async end(exitCode: ExitCode, settings: Settings): Promise<ExitCode> {
    await this.#printer(settings).flushWarnings(exitCode === EXIT.ok);
    return exitCode;
  }

  /** Prints plain text, such as help. Never rejects. */
  async say(text: string, settings: Settings): Promise<ExitCode> {
    try {
      await this.#streams.write(text);
      await this.#streams.finish();
      return await this.end(EXIT.ok, settings);
    } catch (error) {
      return this.fail(error, settings);
    }
  }

  /**
   * Prints why something failed, and returns the exit code for it. A command that ended only because
   * its reader went away has succeeded. Any other failure counts, whatever became of the output.
   */
  async fail(reason: unknown, settings: Settings, place = "", command = ""): Promise<ExitCode> {
    const broken = this.#streams.out.failure;
    const needsAll = reason instanceof StoppedMidway && reason.soFar.needsWholeOutput === true;
    const isDueToOutput = broken !== undefined && (needsAll || followsFrom(reason, broken));
    if (isDueToOutput && broken instanceof OutputClosed && !needsAll)
      return this.end(EXIT.ok, settings);
    const error = isDueToOutput ? new OutputFailed(broken) : reason;
    const failure = withContainerAdvice(
      failureOf(error, settings.endpoints, command),
      this.#ports.env,
    );
    await this.#printer(settings).failure({ ...failure, message: `${place}${failure.message}` });
    return failure.exitCode;
  }

  release(): void {
    this.#streams.release();
  }

  #printer(settings: Settings): Printer {
    return new Printer(this.#streams, settings, this.#isShell);
  }
}

/**
 * Whether an error was caused by the broken output. The next write throws that failure, and calls
 * in flight are aborted.
 */
function followsFrom(reason: unknown, broken: Error): boolean {
  if (reason instanceof StoppedMidway) return followsFrom(reason.cause, broken);
  if (isClientError(reason)) return reason.code === "CLIENT_ABORTED";
  return reason === broken || (reason instanceof Error && reason.name === "AbortError");
}

/** How a command is declared, and what it gets when it runs. */

import { Argument, Command, Option } from "commander";
import type { Encodings } from "../encoding.js";
import { UsageError } from "../errors.js";
import type { ExitCode } from "../exit-codes.js";
import type { Inputs } from "../input/read.js";
import { oneOf } from "../output/format.js";
import type { Printer } from "../output/printer.js";
import type { ByteClient, CliPorts } from "../ports.js";
import { parseCount, parseDuration } from "../quantities.js";
import type { Settings } from "./settings.js";

export interface CommandContext {
  readonly client: ByteClient;
  /** Opens another client, for one endpoint alone. The caller closes it. */
  readonly connect: (endpoint: string) => Promise<ByteClient>;
  /** The servers that were named, or the default. Not empty. */
  readonly endpoints: readonly string[];
  /** The options of every call. `signal` fires on Ctrl-C and when nobody reads the output any more. */
  readonly call: { readonly timeoutMs: number; readonly signal: AbortSignal };
  readonly encodings: Encodings;
  readonly settings: Settings;
  readonly isShell: boolean;
  readonly ports: Omit<CliPorts, "stdin"> & Inputs;
  readonly print: Printer;
}

/** A command's exit code; none means success. It rejects with UsageError or the client's errors. */
export type Ending = Promise<ExitCode | void>;

/** A command with its arguments, ready to run. */
export type Work = (context: CommandContext) => Ending;

/** The result of parsing: the work to run, or text to print instead. */
export interface Chosen {
  work?: Work;
  command?: Command;
  text: string;
}

/**
 * A Commander command whose action does not run the work, but stores it in `chosen` for the
 * parser's caller.
 */
export class CliCommand extends Command {
  readonly isShell: boolean;
  readonly chosen: Chosen;

  constructor(name: string | undefined, isShell: boolean, chosen: Chosen) {
    super(name);
    this.isShell = isShell;
    this.chosen = chosen;
  }

  override createCommand(name?: string): CliCommand {
    return new CliCommand(name, this.isShell, this.chosen);
  }

  /** Adds a subcommand. `summary` is its line in the list of commands. */
  define(name: string, usage: string, summary: string): CliCommand {
    return this.command(name).usage(usage).summary(summary);
  }

  durationOption(flags: string, help: string, maxMs?: number): this {
    return this.option(flags, help, (text) => parseDuration(text, longName(flags), maxMs));
  }

  countOption(flags: string, help: string, max?: number): this {
    return this.option(flags, help, (text) => parseCount(text, longName(flags), max));
  }

  choiceOption(flags: string, help: string, choices: readonly string[], preset?: string): this {
    return this.addOption(new Option(flags, help).choices(choices).default(preset));
  }

  /** Adds an argument that is one of `choices`. `subject` begins the message that refuses another. */
  choiceArgument(name: string, help: string, choices: readonly string[], subject: string): this {
    const parse = (text: string): string => {
      if (choices.includes(text)) return text;
      throw new UsageError(`${subject} takes ${oneOf(choices)}, not '${text}'`);
    };
    return this.addArgument(new Argument(name, help).choices(choices).argParser(parse));
  }

  /** Adds the argument of a command that reads a file or standard input. */
  fileArgument(): this {
    const help = this.isShell ? "the file" : "the file; standard input if omitted or -";
    return this.argument("[file]", help);
  }

  /** Adds text below the help, except in the shell, where examples of command lines do not fit. */
  examples(text: string): this {
    return this.isShell ? this : this.addHelpText("after", text);
  }

  /** The command's own options that were given, except those with these attribute names. */
  givenOptions(...except: string[]): Option[] {
    return this.options.filter((option) => {
      const name = option.attributeName();
      return this.getOptionValueSource(name) === "cli" && !except.includes(name);
    });
  }

  /** Sets what the command does. `handler` gets the arguments in order, then the options. */
  run(handler: (context: CommandContext, ...args: never[]) => Ending): this {
    return this.plan(
      (...args: never[]) =>
        (context) =>
          handler(context, ...args),
    );
  }

  /** Like {@link run}, for a command that checks its options before any client is opened. */
  plan(toWork: (...args: never[]) => Work): this {
    return this.action((...args) => {
      this.chosen.work = toWork(...(args as never[]));
      this.chosen.command = this;
    });
  }
}

function longName(flags: string): string {
  return `--${new Option(flags).name()}`;
}

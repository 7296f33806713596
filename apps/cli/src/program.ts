/** Parses a command line, or a line of the shell, into work. Nothing runs here. */

import { type Command, CommanderError, type Help } from "commander";
import { COMMANDS, isBulk } from "./commands/all.js";
import { namesOf, outlineOf, type ProgramOutline } from "./completion/outline.js";
import { UsageError } from "./errors.js";
import { CliCommand, type Work } from "./parse/command.js";
import {
  applyFlags,
  declareRunSettings,
  declareSettings,
  type Settings,
} from "./parse/settings.js";
import { ignoresOption, trackFlags } from "./parse/unused-flags.js";

export interface ParsedWork {
  readonly kind: "work";
  readonly work: Work;
  readonly isBulk: boolean;
  readonly settings: Settings;
  /** Whether the command makes no use of a global option, such as `keyspace`. */
  readonly ignores: (option: string) => boolean;
  /** The command's usage line, for errors that show only when it runs. */
  readonly usage: string;
  readonly warnings: readonly string[];
}

export type Parsed =
  | ParsedWork
  /** No command was named. */
  | { readonly kind: "shell"; readonly settings: Settings; readonly warnings: readonly string[] }
  /** Help or the version was asked for. */
  | { readonly kind: "text"; readonly text: string; readonly warnings?: readonly string[] };

/** Who wrote a line: `"command"` is the process's arguments, `"shell"` a line of the shell. */
export type Audience = "command" | "shell";

/**
 * Parses `words`, which name a command and its arguments.
 * @param base settings where no option says otherwise
 * @throws UsageError
 */
export function parseWords(
  words: readonly string[],
  { audience, base, version }: { audience: Audience; base: Settings; version: string },
): Parsed {
  const program = buildProgram(audience, version);
  const { chosen } = program;
  const [command] = words.flatMap((word) =>
    program.commands.filter((one) => namesOf(one).includes(word)),
  );
  const usage = command === undefined ? undefined : usageOf(command, audience);
  const warningsOf = trackFlags(program);
  let parsed: Command | undefined;
  program.hook("preAction", (_, one) => void (parsed = one));
  try {
    program.parse([...words], { from: "user" });
    if (chosen.text !== "") return { kind: "text", text: chosen.text, warnings: warningsOf() };
    if (chosen.work === undefined) throw new UsageError("no command was given");
    const settings = applyFlags(base, program);
    return {
      kind: "work",
      work: chosen.work,
      isBulk: chosen.command !== undefined && isBulk(chosen.command),
      settings,
      ignores: (option) => parsed !== undefined && ignoresOption(parsed, option),
      usage: usage ?? "",
      warnings: warningsOf(),
    };
  } catch (error) {
    if (error instanceof CommanderError) {
      if (error.exitCode === 0) return { kind: "text", text: chosen.text };
      // Commander reports a missing command as an error. Here it starts the shell.
      if (error.code === "commander.help" && program.args.length === 0) {
        return { kind: "shell", settings: applyFlags(base, program), warnings: warningsOf() };
      }
      throw new UsageError(explain(error, program.args, audience), { usage });
    }
    throw error instanceof UsageError ? new UsageError(error.message, { usage }) : error;
  }
}

/** The commands that the shell takes, for completion. */
export function shellOutline(): ProgramOutline {
  return outlineOf(buildProgram("shell"));
}

/** What the shell's HELP prints without an argument. */
export function shellHelp(): string {
  const program = buildProgram("shell");
  const rows: (readonly [string, string])[] = [
    ...program.commands.map((command) => [usageOf(command, "shell"), command.summary()] as const),
    ["HELP [command]", "show help for a command"],
    ["QUIT", "exit the shell (also EXIT and Ctrl-D)"],
  ];
  const width = Math.max(...rows.map(([usage]) => usage.length));
  const list = rows.map(([usage, summary]) => `  ${usage.padEnd(width)}  ${summary}\n`).join("");
  return `${list}
Commands are case-insensitive. Quote text with spaces: PUT greeting "hello, world". In double quotes \\n is a
line break and \\xNN a byte; single quotes disable escapes. A line that begins with # is a comment.
`;
}

function buildProgram(audience: Audience, version = ""): CliCommand {
  const program = new CliCommand("titan", audience === "shell", { text: "" });
  program
    .description(
      "Command-line client for the Titan key-value store. Without a command it starts an interactive shell.",
    )
    .exitOverride()
    .configureOutput({
      writeOut: (text) => void (program.chosen.text += text),
      writeErr: () => {},
    })
    .configureHelp({
      showGlobalOptions: true,
      commandUsage: (command) => (command === program ? PROGRAM_USAGE : usageOf(command, audience)),
      subcommandTerm: termOf,
      subcommandDescription: (command: Command) => command.summary() || command.description(),
    } satisfies Partial<Help>);
  program.helpCommand("help [command]", "show help for a command");
  if (audience === "command") {
    declareRunSettings(program);
    program.version(version).addHelpText("after", EXIT_CODES);
  }
  declareSettings(program);
  for (const register of COMMANDS) register(program);
  return program;
}

const PROGRAM_USAGE = "titan [options] [command]";

function usageOf(command: Command, audience: Audience): string {
  const name = audience === "shell" ? command.name().toUpperCase() : `titan ${command.name()}`;
  return `${name} ${command.usage()}`.trimEnd();
}

function termOf(command: Command): string {
  return `${command.name()} ${command.usage()}`.replace(/ \[options\]$/, "").trimEnd();
}

function explain(error: CommanderError, args: readonly string[], audience: Audience): string {
  const list = audience === "shell" ? "HELP" : "titan help";
  // Commander answers `help nonsense` with all of its help, as an error without words.
  if (error.code === "commander.help")
    return `unknown command '${args[1]}'; ${list} lists the commands`;
  const hints: Readonly<Record<string, string>> = {
    "commander.excessArguments": '; quote text with spaces: "hello, world"',
    "commander.unknownOption": "; put -- before arguments that begin with a dash",
    "commander.unknownCommand": `; ${list} lists the commands`,
  };
  // Commander adds "(Did you mean …?)" on a line of its own; the hint goes before that.
  const [what = "", ...suggestion] = error.message.replace(/^error: /, "").split("\n");
  return [what.replace(/\.$/, "") + (hints[error.code] ?? ""), ...suggestion].join("\n");
}

const EXIT_CODES = `
Exit codes:
  0  success                        4  no server was reachable or responded in time;
  1  request refused or failed         the write was not applied
  2  invalid usage                  5  the outcome of the write is unknown
  3  key not found                  6  cas, txn: condition not met
                                    7  doctor, records: problem found

  121  lock: wait timed out         122  lock: lost while the command ran
  123  lock: children ran too long

'titan help <command>' explains a command. TITAN_ENDPOINTS names servers, NO_COLOR turns colours off.
`;

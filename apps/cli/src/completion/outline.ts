/** The commands, options and arguments as completion needs them, read from the parser itself. */
import type { Argument, Command, Option } from "commander";

/** The kind of value that an option or an argument takes. */
export type ValueOutline =
  | { readonly kind: "choice"; readonly choices: readonly string[] }
  | { readonly kind: "file" | "key" }
  /** A command of the system, with arguments of its own. */
  | { readonly kind: "command" }
  /** A value that cannot be completed. */
  | { readonly kind: "other" };

export interface OptionOutline {
  /** `-f`, `--file`. Not empty. */
  readonly names: readonly string[];
  readonly description: string;
  /** Is `undefined` for an option that takes no value. */
  readonly value: (ValueOutline & { readonly name: string }) | undefined;
}

export interface CommandOutline {
  /** Its name, then its aliases. */
  readonly names: readonly string[];
  readonly summary: string;
  /** Leaves out the global options. */
  readonly options: readonly OptionOutline[];
  readonly args: readonly { readonly name: string; readonly value: ValueOutline }[];
}

export interface ProgramOutline {
  /** The global options. */
  readonly options: readonly OptionOutline[];
  readonly commands: readonly CommandOutline[];
}

/** The commands are in the order of the help text, and include `help`. */
export function outlineOf(program: Command): ProgramOutline {
  const help = program.createHelp();
  const commands = help.visibleCommands(program);
  const names = commands.flatMap(namesOf);
  const options = help.visibleOptions(program).map(outlineOfOption);
  // Commander repeats --help for each command.
  const isEverywhere = ({ names }: OptionOutline): boolean =>
    options.some((option) => option.names.join() === names.join());
  const optionsOf = (command: Command): OptionOutline[] =>
    help
      .visibleOptions(command)
      .map(outlineOfOption)
      .filter((option) => !isEverywhere(option));
  return {
    options,
    commands: commands.map((command) => ({
      names: namesOf(command),
      summary: command.summary() || command.description(),
      options: optionsOf(command),
      args: command.registeredArguments.map((argument) => ({
        name: argument.name(),
        // Commander adds `help` itself. Its argument is the name of a command.
        value: command.name() === "help" ? { kind: "choice", choices: names } : valueOf(argument),
      })),
    })),
  };
}

export function namesOf(command: Command): string[] {
  return [command.name(), ...command.aliases()];
}

function outlineOfOption(option: Option): OptionOutline {
  const names = [option.short, option.long].filter((name) => name !== undefined);
  const name = /<(.+)>/.exec(option.flags)?.[1];
  const value = name === undefined ? undefined : { ...kindOf(name, option.argChoices), name };
  return { names, description: option.description, value };
}

function valueOf(argument: Argument): ValueOutline {
  return kindOf(argument.name(), argument.argChoices);
}

/** The kind follows from the placeholder in the help, such as `<path>`. */
function kindOf(name: string, choices: readonly string[] | undefined): ValueOutline {
  if (choices !== undefined) return { kind: "choice", choices };
  if (name === "path" || name === "file" || name === "dir") return { kind: "file" };
  if (name === "key" || name === "prefix") return { kind: "key" };
  return { kind: name === "command" ? "command" : "other" };
}

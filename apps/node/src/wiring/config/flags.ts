/** Settings from the command line. */

import { parseArgs } from "node:util";
import { HIDDEN } from "@titan/platform/secrets";
import { quote } from "../../model/settings/quote.js";
import { flagOf, helpOf, SETTING_NAMES, type SettingName } from "../../model/settings/settings.js";
import { foreignFlagAdvice } from "./foreign-settings.js";
import { ConfigError, SECRET_FILES } from "./sources.js";
import { didYouMean } from "./suggestions.js";

/** Flags without a value. */
type Switch = "help" | "version" | "print-config";

/** A parsed command line. Its values have not been validated. */
interface Flags {
  readonly switches: ReadonlySet<Switch>;
  readonly values: ReadonlyMap<SettingName, string>;
  readonly configFile: string | undefined;
}

const SWITCHES: ReadonlyMap<string, Switch> = new Map([
  ["--help", "help"],
  ["-h", "help"],
  ["--version", "version"],
  ["-v", "version"],
  ["--print-config", "print-config"],
]);
const CONFIG_FLAG = "--config";
const SETTINGS: ReadonlyMap<string, SettingName> = new Map(
  SETTING_NAMES.map((name) => [flagOf(name), name]),
);
const ALL_FLAGS = [...SETTINGS.keys(), ...SWITCHES.keys(), CONFIG_FLAG, "--compat"];
const VALUE_OPTIONS = Object.fromEntries(
  [...SETTING_NAMES.filter((name) => helpOf(name).placeholder !== "").map(flagOf), CONFIG_FLAG].map(
    (flag) => [flag.slice(2), { type: "string" } as const],
  ),
);

/**
 * `--name value` and `--name=value` are the same, but a boolean flag takes only the latter.
 * @throws ConfigError for unknown flags, flags given twice, missing and superfluous values
 */
export function parseFlags(args: readonly string[]): Flags {
  const switches = new Set<Switch>();
  const values = new Map<SettingName, string>();
  let configFile: string | undefined;
  const { tokens } = parseArgs({
    args: [...args],
    options: VALUE_OPTIONS,
    strict: false,
    tokens: true,
  });
  let lastName: SettingName | undefined;
  for (const token of tokens) {
    const argument = args[token.index] ?? "";
    if (!argument.startsWith("-")) {
      throw unexpectedArgument(argument, args[token.index - 1] ?? "", lastName);
    }
    // The name is taken as it was typed, because `parseArgs` reads `-port` as four flags.
    const [flag = ""] = argument.split("=");
    const isInline = flag !== argument;
    const name = SETTINGS.get(flag);
    lastName = name;
    const found = SWITCHES.get(flag);
    if (found !== undefined) {
      if (isInline) throw new ConfigError(`${flag} takes no value`);
      switches.add(found);
      continue;
    }
    if (token.kind !== "option" || (name === undefined && flag !== CONFIG_FLAG)) {
      const advice = flag.includes(" ")
        ? "; a flag and its value must be separate arguments"
        : (foreignFlagAdvice(flag) ?? didYouMean(flag, ALL_FLAGS));
      throw new ConfigError(`unknown flag ${withoutSecret(flag)}${advice}`);
    }
    const value = token.value ?? (token.name in VALUE_OPTIONS ? undefined : "true");
    if (value === undefined || (!isInline && value.startsWith("--"))) {
      throw new ConfigError(`${flag} needs a value`);
    }
    const before = name === undefined ? configFile : values.get(name);
    const isList = name !== undefined && helpOf(name).placeholder.endsWith("...");
    if (before !== undefined && !isList) throw new ConfigError(`${flag} is given twice`);
    if (name === undefined) configFile = value;
    else values.set(name, before === undefined ? value : `${before},${value}`);
  }
  return { switches, values, configFile };
}

/** Hides the value in an argument that begins with any spelling of a setting for a secret's file. */
function withoutSecret(argument: string): string {
  const [start = ""] = /^\s*[^\s=:]+[\s=:]/.exec(argument) ?? [];
  const letters = start.toLowerCase().replaceAll(/[^a-z]/g, "");
  const isSecret = SECRET_FILES.some((name) => letters.endsWith(name.toLowerCase()));
  return isSecret ? start + HIDDEN : argument;
}

/** @param lastName the setting of the flag before the argument */
function unexpectedArgument(
  argument: string,
  previous: string,
  lastName: SettingName | undefined,
): ConfigError {
  let advice = "settings are given as flags";
  if (SETTINGS.has(previous)) advice = `write ${previous}=true or ${previous}=false`;
  else if (/^[\u2010-\u2015]/.test(argument))
    advice = "it begins with a typographic dash, not with --";
  else if (argument.endsWith(".json")) advice = `pass a config file with ${CONFIG_FLAG}`;
  else if (argument === "dev") advice = "it must be the first argument";
  else if (/:\d+$/.test(argument)) advice += ", and lists have commas without spaces";
  // A shell splits the unquoted text of a key file into several arguments.
  const shown =
    lastName !== undefined && SECRET_FILES.includes(lastName)
      ? `${HIDDEN} after ${flagOf(lastName)}`
      : quote(withoutSecret(argument));
  return new ConfigError(`unexpected argument ${shown}; ${advice}`);
}

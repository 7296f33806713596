/** Settings from the command line. */

import { quote } from "../../model/settings/quote.js";
import { flagOf, helpOf, SETTING_NAMES, type SettingName } from "../../model/settings/settings.js";
import { ConfigError } from "./sources.js";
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
const ALL_FLAGS = [...SETTINGS.keys(), ...SWITCHES.keys(), CONFIG_FLAG];

/**
 * `--name value` and `--name=value` are the same, but a boolean flag takes only the latter.
 * @throws ConfigError for unknown flags, flags given twice, missing and superfluous values
 */
export function parseFlags(args: readonly string[]): Flags {
  const switches = new Set<Switch>();
  const values = new Map<SettingName, string>();
  let configFile: string | undefined;
  const queue = [...args];
  for (let argument = queue.shift(); argument !== undefined; argument = queue.shift()) {
    if (!argument.startsWith("-")) {
      throw unexpectedArgument(argument, args.at(-queue.length - 2) ?? "");
    }
    const [flag, inline] = splitOnce(argument);
    const found = SWITCHES.get(flag);
    if (found !== undefined) {
      if (inline !== undefined) throw new ConfigError(`${flag} takes no value`);
      switches.add(found);
      continue;
    }
    const name = SETTINGS.get(flag);
    if (name === undefined && flag !== CONFIG_FLAG) {
      const advice = flag.includes(" ")
        ? "; a flag and its value must be separate arguments"
        : didYouMean(flag, ALL_FLAGS);
      throw new ConfigError(`unknown flag ${flag}${advice}`);
    }
    const isOnOff = name !== undefined && helpOf(name).placeholder === "";
    const value = inline ?? (isOnOff ? "true" : queue.shift());
    if (value === undefined || (inline === undefined && value.startsWith("--"))) {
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

function unexpectedArgument(argument: string, previous: string): ConfigError {
  let advice = "settings are given as flags";
  if (SETTINGS.has(previous)) advice = `write ${previous}=true or ${previous}=false`;
  else if (/^[\u2010-\u2015]/.test(argument))
    advice = "it begins with a typographic dash, not with --";
  else if (argument.endsWith(".json")) advice = `pass a config file with ${CONFIG_FLAG}`;
  else if (argument === "dev") advice = "it must be the first argument";
  else if (/:\d+$/.test(argument)) advice += ", and lists have commas without spaces";
  return new ConfigError(`unexpected argument ${quote(argument)}; ${advice}`);
}

function splitOnce(argument: string): readonly [string, string | undefined] {
  const at = argument.indexOf("=");
  return at < 0 ? [argument, undefined] : [argument.slice(0, at), argument.slice(at + 1)];
}

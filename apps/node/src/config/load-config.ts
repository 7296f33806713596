/** Reads settings from flags, environment and a config file, in this order of precedence. */

import {
  DEFAULT_GRPC_ADDR,
  flagOf,
  helpOf,
  SETTING_NAMES,
  type SettingName,
  type Settings,
  settingsConflict,
  settingsSchema,
  variableOf,
} from "./settings.js";

export type Command =
  | ServeCommand
  | { readonly type: "print-config"; readonly settings: Settings }
  | { readonly type: "help" }
  | { readonly type: "version" };

export interface ServeCommand {
  readonly type: "serve";
  readonly settings: Settings;
  readonly warnings: readonly string[];
}

export interface ConfigInput {
  /** They do not include the node executable and the script. */
  readonly arguments: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Reads a text file; throws when it cannot. */
  readonly readFile: (path: string) => string;
}

/** A value before it is checked, and where it comes from. */
interface Given {
  readonly value: unknown;
  readonly source: string;
}

const CONFIG_VARIABLE = "TITAN_CONFIG";

/** @throws ConfigError for anything that is not understood, naming the setting and its source */
export function loadConfig(input: ConfigInput): Command {
  const { switches, values, configFile } = parseFlags(input.arguments);
  if (switches.has("help")) return { type: "help" };
  if (switches.has("version")) return { type: "version" };

  const given = new Map<SettingName, Given>();
  const file = configFile ?? input.environment[CONFIG_VARIABLE];
  if (file !== undefined && file !== "") {
    for (const [name, value] of readConfigFile(file, input.readFile)) {
      given.set(name, { value, source: `${name} in ${file}` });
    }
  }
  for (const name of SETTING_NAMES) {
    const variable = variableOf(name);
    const value = input.environment[variable];
    // An empty variable is how many tools say "not set".
    if (value !== undefined && value !== "") given.set(name, { value, source: variable });
  }
  for (const [name, value] of values) given.set(name, { value, source: flagOf(name) });

  const settings = check(given);
  if (switches.has("print-config")) return { type: "print-config", settings: shown(settings) };
  return { type: "serve", settings, warnings: misspeltVariables(input.environment) };
}

/** The default address is shown only for a node alone; others choose theirs at the start. */
function shown(settings: Settings): Settings {
  const isAlone = settings.join.length === 0 && settings.peers.length <= 1;
  return isAlone ? { grpcAddr: DEFAULT_GRPC_ADDR, ...settings } : settings;
}

function check(given: ReadonlyMap<SettingName, Given>): Settings {
  const values = Object.fromEntries([...given].map(([name, { value }]) => [name, value]));
  const result = settingsSchema.safeParse(values);
  if (result.success) {
    const problem = settingsConflict(result.data);
    if (problem !== undefined) throw new ConfigError(problem);
    return result.data;
  }
  const problems = result.error.issues.map((issue) => {
    const name = issue.path[0] as SettingName;
    const { value, source } = given.get(name) ?? { value: undefined, source: name };
    // Only the wrong entry of a list is shown.
    const at = issue.path[1];
    const part = Array.isArray(value) && typeof at === "number" ? value[at] : value;
    return `${source}: ${JSON.stringify(part)}: ${issue.message}`;
  });
  throw new ConfigError(problems.join("\n"));
}

function readConfigFile(
  file: string,
  readFile: (path: string) => string,
): readonly (readonly [SettingName, unknown])[] {
  let content: unknown;
  try {
    content = JSON.parse(readFile(file));
  } catch (error) {
    const why = error instanceof Error ? error.message : "unreadable";
    const what = error instanceof SyntaxError ? "is not JSON" : "cannot be read";
    throw new ConfigError(`config file ${file} ${what}: ${why}`, { cause: error });
  }
  if (typeof content !== "object" || content === null || Array.isArray(content)) {
    throw new ConfigError(`config file ${file}: expected an object of settings`);
  }
  return Object.entries(content).map(([key, value]) => {
    const name = SETTING_NAMES.find((candidate) => candidate === key);
    if (name !== undefined) return [name, value] as const;
    throw new ConfigError(
      `config file ${file}: there is no setting "${key}"${didYouMean(key, SETTING_NAMES)}`,
    );
  });
}

/**
 * Unknown TITAN_ variables are no error, since Kubernetes makes TITAN_PORT for a service named
 * titan. Those that are nearly ours get a warning.
 */
function misspeltVariables(environment: ConfigInput["environment"]): string[] {
  const known = [...SETTING_NAMES.map(variableOf), CONFIG_VARIABLE];
  return Object.keys(environment)
    .filter((name) => name.startsWith("TITAN_") && !known.includes(name))
    .map((name) => ({ name, hint: didYouMean(name, known) }))
    .filter(({ hint }) => hint !== "")
    .map(({ name, hint }) => `environment variable ${name} is not a setting${hint}`);
}

/** Flags without a value. */
type Switch = "help" | "version" | "print-config";

/** A command line taken apart; values are not checked yet. */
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
 * `--name value` and `--name=value` are the same, but a yes-or-no flag takes only the latter.
 * @throws ConfigError for unknown flags, flags given twice, missing and superfluous values
 */
function parseFlags(args: readonly string[]): Flags {
  const switches = new Set<Switch>();
  const values = new Map<SettingName, string>();
  let configFile: string | undefined;
  const queue = [...args];
  for (let argument = queue.shift(); argument !== undefined; argument = queue.shift()) {
    if (!argument.startsWith("-")) {
      throw new ConfigError(`unexpected argument "${argument}"; settings are given as flags`);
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
      throw new ConfigError(`unknown flag ${flag}${didYouMean(flag, ALL_FLAGS)}`);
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

function splitOnce(argument: string): readonly [string, string | undefined] {
  const at = argument.indexOf("=");
  return at < 0 ? [argument, undefined] : [argument.slice(0, at), argument.slice(at + 1)];
}

/** A setting, flag or file is not understood. The message is for the person who gave it. */
export class ConfigError extends Error {
  override readonly name: string = "ConfigError";
  readonly code = "NODE_CONFIG_INVALID";
}

/** `; did you mean "x"?`, or nothing when no candidate is near. */
function didYouMean(name: string, candidates: readonly string[]): string {
  const nearest = nearestName(name, candidates);
  return nearest === undefined ? "" : `; did you mean "${nearest}"?`;
}

/** The candidate with the fewest edits from `name`, when few enough to be a slip. */
function nearestName(name: string, candidates: readonly string[]): string | undefined {
  let best: string | undefined;
  let bestDistance = Math.max(2, Math.floor(name.length / 4)) + 1;
  for (const candidate of candidates) {
    const distance = editDistance(name, candidate);
    if (distance < bestDistance) [best, bestDistance] = [candidate, distance];
  }
  return best;
}

/** Insertions, deletions and substitutions that turn `a` into `b` (Wagner and Fischer 1974). */
function editDistance(a: string, b: string): number {
  let previous = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let i = 1; i <= a.length; i += 1) {
    const current = [i];
    for (let j = 1; j <= b.length; j += 1) {
      const substitution = (previous[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      current.push(Math.min(substitution, (previous[j] ?? 0) + 1, (current[j - 1] ?? 0) + 1));
    }
    previous = current;
  }
  return previous[b.length] ?? 0;
}

/** Decodes a file that a person wrote: UTF-8, or UTF-16 with a byte order mark. */
export function decodeText(bytes: Uint8Array): string {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return new TextDecoder("utf-16le").decode(bytes);
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return new TextDecoder("utf-16be").decode(bytes);
  return new TextDecoder().decode(bytes);
}

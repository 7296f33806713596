/** Merges flags, variables, the config file and container defaults, in this order of precedence. */

import { quote } from "../../model/settings/quote.js";
import {
  DEFAULT_GRPC_ADDR,
  flagOf,
  type SettingName,
  type Settings,
  settingsConflict,
  settingsSchema,
} from "../../model/settings/settings.js";
import { decodeValidText, readSettingsFile } from "../../model/settings/text-file.js";
import { readConfigFile } from "./config-file.js";
import { containerDefaults, readShortVariables } from "./container-defaults.js";
import {
  CONFIG_VARIABLE,
  CONTAINER_VARIABLE,
  checkVariableNames,
  readVariable,
  readVariables,
} from "./environment.js";
import { parseFlags } from "./flags.js";
import { foreignVariableWarnings } from "./foreign-settings.js";
import { ineffectiveSettings } from "./ineffective-settings.js";
import { dataDirWarnings, overrideWarnings, valueWarnings } from "./source-warnings.js";
import {
  ConfigError,
  type Environment,
  type Given,
  quoteGiven,
  type ReadFile,
  type Sources,
} from "./sources.js";

export type Command =
  | ({ readonly type: "serve" } & Config)
  | ({ readonly type: "print-config" } & Config)
  | { readonly type: "help" }
  | { readonly type: "version" };

export interface Config {
  readonly settings: Settings;
  readonly sources: Sources;
  readonly warnings: readonly string[];
}

export interface ConfigInput {
  /** Without the node executable and the script. */
  readonly arguments: readonly string[];
  readonly environment: Environment;
  readonly readFile: ReadFile;
  readonly mode?: ModeInput;
}

/** What `--compat` adds. Its flags and variables rank just below Titan's of the same kind. */
interface ModeInput {
  readonly given: readonly Given[];
  /** All variables that the mode reads. */
  readonly variables: readonly string[];
  /** Adds defaults and derived settings. @returns warnings @throws ConfigError */
  complete(sources: Map<SettingName, Given>): string[];
}

const MAX_LIST_ENTRIES = 1_000;
const LISTENERS: readonly SettingName[] = [
  "grpcAddr",
  "raftAddr",
  "httpAddr",
  "consoleAddr",
  "apiAddr",
];

/** An input that reads the files of this machine. */
export function configInput(args: readonly string[], environment: Environment): ConfigInput {
  return {
    arguments: args,
    environment,
    readFile: (path) => decodeValidText(readSettingsFile(path)),
  };
}

/** @throws ConfigError that names each invalid setting and its source */
export function loadConfig(input: ConfigInput): Command {
  const { arguments: args, environment, readFile, mode } = input;
  const flags = parseFlags(args);
  if (flags.switches.has("help")) return { type: "help" };
  if (flags.switches.has("version")) return { type: "version" };

  checkVariableNames(environment);
  const pathInVariable = readVariable(environment, CONFIG_VARIABLE);
  const path = flags.configFile ?? pathInVariable;
  const file = path === undefined || path === "" ? undefined : readConfigFile(path, readFile);
  const host = readVariable(environment, CONTAINER_VARIABLE);
  const ofMode = (kind: Given["kind"]) => mode?.given.filter((one) => one.kind === kind) ?? [];
  const short = host === undefined ? [] : readShortVariables(environment);
  // Later entries take precedence.
  const all = [
    ...(file?.values ?? []),
    ...short.filter(({ source }) => mode?.variables.includes(source) !== true),
    ...ofMode("variable"),
    ...readVariables(environment),
    ...ofMode("flag"),
    ...[...flags.values].map(
      ([name, value]): Given => ({ name, value, kind: "flag", source: flagOf(name) }),
    ),
  ].map(withListenHost);
  all.forEach(checkLength);
  const sources = new Map(all.map((given) => [given.name, given]));
  const overrides = overrideWarnings(all, sources);
  const modeWarnings = mode?.complete(sources) ?? [];
  if (host !== undefined) {
    for (const given of containerDefaults(host, sources, readFile)) sources.set(given.name, given);
  }
  const settings = validate(sources);
  const warnings = [
    ...unreadFileWarnings(path, pathInVariable),
    ...(file?.warnings ?? []),
    ...foreignVariableWarnings(environment, sources, mode?.variables ?? []),
    ...overrides,
    ...modeWarnings,
    ...[...sources.values()].flatMap((given) => valueWarnings(given, path)),
    ...dataDirWarnings(settings.dataDir, path, readFile),
    ...ineffectiveSettings(settings).map((warning) => withSources(warning, sources)),
  ];
  if (flags.switches.has("print-config")) {
    const printed = withDefaultAddress(settings);
    return { type: "print-config", settings: printed, sources, warnings };
  }
  return { type: "serve", settings, sources, warnings };
}

/** Messages name settings by their flags. This adds where they were set, if that was elsewhere. */
export function withSources(message: string, sources: Sources): string {
  const named = new Set(message.match(/--[a-z\d-]+/g));
  const notes = [...sources.values()]
    .filter(({ name, source }) => source !== flagOf(name) && named.has(flagOf(name)))
    .map(({ name, source }) => `${flagOf(name)} is set by ${source}`);
  return notes.length === 0 ? message : `${message} (${notes.join("; ")})`;
}

/** The value and source of each setting that has one, by name. */
export function describeSources(sources: Sources): Record<string, string> {
  return Object.fromEntries(
    [...sources].map(([name, given]) => [name, `${quoteGiven(given)} from ${given.source}`]),
  );
}

function unreadFileWarnings(path: string | undefined, inVariable: string | undefined): string[] {
  if (path === "") return ["--config is empty, so no config file is read"];
  if (inVariable === undefined || inVariable === path) return [];
  return [
    `--config (${quote(path)}) overrides ${CONFIG_VARIABLE} (${quote(inVariable)}), which is not read`,
  ];
}

/** Only a standalone node has a fixed default address. Others choose theirs at startup. */
function withDefaultAddress(settings: Settings): Settings {
  const isAlone = settings.join.length + settings.peers.length === 0;
  return isAlone ? { grpcAddr: DEFAULT_GRPC_ADDR, ...settings } : settings;
}

/** `:PORT` listens on all interfaces. */
function withListenHost(given: Given): Given {
  const { name, value } = given;
  const isPort = LISTENERS.includes(name) && typeof value === "string" && /^:\d+$/.test(value);
  return isPort ? { ...given, value: `0.0.0.0${value}` } : given;
}

/** Validation keeps an issue for each invalid entry, so lists are bounded first. */
function checkLength({ value, source }: Given): void {
  const entries = typeof value === "string" ? value.split(",") : Object.keys(value ?? {});
  if (entries.length <= MAX_LIST_ENTRIES) return;
  throw new ConfigError(`${source}: too many entries (${entries.length})`);
}

function validate(sources: Sources): Settings {
  const values = Object.fromEntries([...sources].map(([name, { value }]) => [name, value]));
  const result = settingsSchema.safeParse(values);
  if (result.success) {
    const conflict = settingsConflict(result.data);
    if (conflict !== undefined) throw new ConfigError(withSources(conflict, sources));
    return result.data;
  }
  const problems = [...sources.values()].flatMap(({ name, value, kind, source }) => {
    const issue = result.error.issues.find(({ path }) => path[0] === name);
    if (issue === undefined) return [];
    // Only the invalid entry of a list is shown.
    const at = issue.path[1];
    const part: unknown = Array.isArray(value) && typeof at === "number" ? value[at] : value;
    const subject = kind === "container" || kind === "mode" ? `${name} (${source})` : source;
    return [
      `${subject}: ${quoteGiven({ name, value: part })}: ${issue.message}${likelyCause(part)}`,
    ];
  });
  throw new ConfigError(problems.join("\n"));
}

const CAUSES: readonly (readonly [RegExp, string])[] = [
  [/\r$/, "it ends with a carriage return, as in a file with Windows line endings"],
  [/^\s|\s$/, "remove the surrounding white space"],
  [/^["']/, "the quotes are part of the value"],
  [/\$[{(A-Z]/, "variables are not expanded"],
  [/:\/\//, "omit the URL scheme"],
  [/^:\d+$/, "the host is missing"],
  [/^[\w.-]+=\S*:\d+/, "ID=ADDRESS is accepted with --compat kvstore"],
];

function likelyCause(value: unknown): string {
  if (value === null) return "; omit the key to use the default";
  const cause = CAUSES.find(([pattern]) => typeof value === "string" && pattern.test(value));
  return cause === undefined ? "" : `; ${cause[1]}`;
}

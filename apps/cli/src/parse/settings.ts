/** The global options: servers, timeout, keyspace, encodings and the form of the output. */

import { type Command, Option } from "commander";
import { ENCODINGS, type Encoding } from "../encoding.js";
import { UsageError } from "../errors.js";
import type { OutputSettings } from "../output/printer.js";
import type { ClientSettings, Environment } from "../ports.js";
import type { CliCommand } from "./command.js";
import { applyCredentialFlags, credentialsIn, declareCredentials } from "./credential-flags.js";

export interface Settings extends OutputSettings {
  /** `host:port` of servers. Not empty. */
  readonly endpoints: readonly string[];
  readonly timeoutMs: number;
  readonly credentials: Environment;
  /** Is `undefined` for the default keyspace. */
  readonly keyspace: string | undefined;
  /** Whether piped input of the shell continues after a failure. */
  readonly keepsGoing: boolean;
  /** The global options that were given, such as `--timeout`. */
  readonly givenFlags: readonly string[];
}

export const DEFAULT_ENDPOINT = "127.0.0.1:7420";
const DEFAULT_TIMEOUT_MS = 5_000;

/** Settings before any option is looked at. */
export function initialSettings(env: Environment): Settings {
  const named = splitEndpoints(env["TITAN_ENDPOINTS"] ?? "");
  return {
    endpoints: named.length === 0 ? [DEFAULT_ENDPOINT] : named,
    timeoutMs: DEFAULT_TIMEOUT_MS,
    credentials: credentialsIn(env),
    json: false,
    keyspace: undefined,
    color: undefined,
    encodings: { key: "utf8", value: "utf8" },
    keepsGoing: false,
    givenFlags: [],
  };
}

interface Flags {
  /** Set by a command that talks to no server. */
  readonly isOffline?: true;
  readonly server?: readonly string[];
  readonly endpoints?: readonly string[];
  readonly timeout?: number;
  readonly json?: true;
  readonly keyspace?: string;
  readonly color?: boolean;
  readonly keepGoing?: true;
  readonly hex?: true;
  readonly base64?: true;
  readonly keyEncoding?: Encoding;
  readonly valueEncoding?: Encoding;
}

/** Declares the options that fit any command. */
export function declareSettings(program: CliCommand): void {
  program
    .durationOption("--timeout <duration>", "request timeout (default: 5s)")
    .option("--keyspace <name>", "the keyspace to use (default: default)", (name) => {
      if (name === "") throw new UsageError("--keyspace takes the name of a keyspace");
      return name;
    })
    .option("--json", "print one JSON object per line, including errors")
    .option("--hex", "keys and values are hex, in arguments, text output and imported files")
    .option("--base64", "like --hex, but base64")
    .choiceOption("--key-encoding <encoding>", "the encoding of keys only", ENCODINGS)
    .choiceOption("--value-encoding <encoding>", "the encoding of values only", ENCODINGS);
}

/** Declares the options that a line of the shell cannot change. */
export function declareRunSettings(program: Command): void {
  program
    .option(
      "--endpoint, --endpoints <addresses>",
      `[https://]host:port, comma-separated (default: $TITAN_ENDPOINTS or ${DEFAULT_ENDPOINT})`,
      addEndpoints,
    )
    .addOption(
      new Option("--server <addresses>", "alias for --endpoint")
        .argParser(addEndpoints)
        .conflicts("endpoints"),
    )
    .option(
      "--compat <mode>",
      "accept the flags of titan-kv, kvstore or distkv, and use its keyspace (default: $TITAN_COMPAT)",
    )
    .option("--keep-going", "piped input of the shell: continue after a line has failed")
    .option("--color", "colour the output even if it is not a terminal")
    .option("--no-color", "do not colour the output (as NO_COLOR=1 does)");
  declareCredentials(program);
}

function addEndpoints(text: string, previous: readonly string[] | undefined): readonly string[] {
  const named = splitEndpoints(text);
  if (named.length === 0) throw new UsageError("--endpoint takes host:port");
  return [...(previous ?? []), ...named];
}

/** `base` with what the options of a parsed command line change. */
export function applyFlags(base: Settings, program: Command): Settings {
  const flags = program.opts<Flags>();
  const given = program.options.filter((option) => {
    const value: unknown = program.getOptionValue(option.attributeName());
    return value !== undefined && option.negate === (value === false);
  });
  if (flags.hex && flags.base64) throw new UsageError("give --hex or --base64, not both");
  const both = flags.hex ? "hex" : flags.base64 ? "base64" : undefined;
  return {
    endpoints: flags.endpoints ?? flags.server ?? base.endpoints,
    credentials: flags.isOffline ? {} : applyCredentialFlags(base.credentials, flags),
    timeoutMs: flags.timeout ?? base.timeoutMs,
    json: flags.json ?? base.json,
    keyspace: flags.keyspace ?? base.keyspace,
    color: flags.color ?? base.color,
    encodings: {
      key: flags.keyEncoding ?? both ?? base.encodings.key,
      value: flags.valueEncoding ?? both ?? base.encodings.value,
    },
    keepsGoing: flags.keepGoing ?? base.keepsGoing,
    givenFlags: [...base.givenFlags, ...given.map((option) => `--${option.name()}`)],
  };
}

/** One `https://` endpoint turns TLS on for every client of a run, also for those of single nodes. */
export function toClientSettings(
  settings: Settings,
  endpoints = settings.endpoints,
): ClientSettings {
  const { timeoutMs } = settings;
  const credentials = { ...settings.credentials };
  const isSecure = settings.endpoints.some((endpoint) => /^https:/i.test(endpoint));
  if (isSecure) credentials["TITAN_TLS_ENABLED"] = "true";
  const isEmpty = Object.keys(credentials).length === 0;
  return isEmpty ? { endpoints, timeoutMs } : { endpoints, timeoutMs, credentials };
}

function splitEndpoints(text: string): string[] {
  return text
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}

/** Translates another store's command line. This folder is loaded only for `--compat`. */

import { parseGoBoolean, parseGoDuration, splitGoFlag } from "@titan/platform";
import { UsageError } from "../errors.js";
import type { ExitCode } from "../exit-codes.js";
import { isClientError } from "../failure.js";
import { CliCommand, type Work } from "../parse/command.js";
import type { CompatMode } from "../parse/foreign-flags.js";
import { declareRunSettings, declareSettings, type Settings } from "../parse/settings.js";
import type { Environment } from "../ports.js";
import type { Parsed } from "../program.js";
import { distkvExitCode, translateDistkv } from "./distkv.js";

/** The options before the command, by name. A switch that is on has the value `true`. */
export type Flags = Map<string, string | true>;

export interface Translation {
  /** The command and its arguments. */
  readonly words: readonly string[];
  readonly warnings?: readonly string[];
  readonly adapt?: (parsed: Parsed) => Parsed;
}

export interface OpenMode {
  /** The settings where no option says otherwise. */
  readonly base: Settings;
  /** @throws UsageError */
  parse(parseTitan: (words: readonly string[]) => Parsed): Parsed;
  exitCodeOf(code: ExitCode): ExitCode;
}

const DEFAULTS = {
  "titan-kv": { endpoint: "localhost:50051", keyspace: undefined },
  kvstore: { endpoint: "localhost:50051", keyspace: "kvstore" },
  distkv: { endpoint: "localhost:8080", keyspace: "distkv" },
} as const;

export function openMode(
  mode: CompatMode,
  words: readonly string[],
  initial: Settings,
  env: Environment,
): OpenMode {
  const { endpoint, keyspace } = DEFAULTS[mode];
  const endpoints = env["TITAN_ENDPOINTS"] ? initial.endpoints : [endpoint];
  let command: string | undefined;
  return {
    // Only titan-kv has a shell of its own, whose scripts expect every line to run.
    base: { ...initial, endpoints, keyspace, keepsGoing: mode === "titan-kv" },
    parse: (parseTitan) => {
      const { flags, rest } = readFlags(mode, words, env);
      [command] = rest;
      const translated: Translation =
        mode === "distkv" ? translateDistkv(flags, rest, env) : { words: rest };
      const options = [...flags].map(([name, value]) =>
        value === true ? `--${name}` : `--${name}=${value}`,
      );
      const parsed = parseTitan([...options, ...translated.words]);
      const warnings = [...(parsed.warnings ?? []), ...(translated.warnings ?? [])];
      const warned = { ...parsed, warnings };
      if (command === "status" && warned.kind === "work")
        return { ...warned, work: onceListening(warned.work) };
      return translated.adapt?.(warned) ?? warned;
    },
    exitCodeOf: (code) => (mode === "distkv" ? distkvExitCode(command, code) : code),
  };
}

/**
 * Wraps `status` so that it waits for a node that is starting. The SDK never retries a status call,
 * so this waits with another call and then tries again.
 */
function onceListening(status: Work): Work {
  return async (context) => {
    try {
      return await status(context);
    } catch (error) {
      if (!isClientError(error) || error.code !== "CLIENT_UNAVAILABLE") throw error;
      await context.client.admin.listKeyspaces(context.call).catch(() => undefined);
      return status(context);
    }
  };
}

/** As in Go, flags have one or two dashes, the last value counts, and they end at the command. */
function readFlags(
  mode: CompatMode,
  words: readonly string[],
  env: Environment,
): { flags: Flags; rest: string[] } {
  const program = new CliCommand("titan", false, { text: "" });
  declareRunSettings(program);
  declareSettings(program);
  program.option("--consistency <level>").option("--help").option("--version");
  const flags: Flags = new Map();
  const remaining = words.values();
  for (const word of remaining) {
    const { name: given, value } = splitGoFlag(word) ?? {};
    const name = mode === "titan-kv" && given === "address" ? "endpoint" : given;
    const option = program.options.find(({ long, short }) => [long, short].includes(`--${name}`));
    if (name === undefined || option === undefined)
      return { flags, rest: [...(word === "--" ? [] : [word]), ...remaining] };
    if (!option.required) {
      const isOn = parseGoBoolean(value ?? "true");
      if (isOn === undefined) throw new UsageError(`-${given} takes true or false, not '${value}'`);
      const variable = `TITAN_${name.toUpperCase().replaceAll("-", "_")}`;
      if (!isOn && name.startsWith("tls-") && /^(true|1)$/.test(env[variable] ?? ""))
        throw new UsageError(`-${given}=${value} cannot turn off ${variable}: unset the variable`);
      if (isOn) flags.set(name, true);
      else flags.delete(name);
      continue;
    }
    const text = value ?? remaining.next().value;
    if (text === undefined) throw new UsageError(`-${given} needs a value`);
    const timeoutMs = name === "timeout" ? parseGoDuration(text) : undefined;
    const earlier = name.startsWith("endpoint") && flags.has(name) ? `${flags.get(name)},` : "";
    // In Go, an address without a host dials this machine.
    const host = /^(server|endpoint)/.test(name) && /^:\d+$/.test(text) ? "localhost" : "";
    flags.set(name, timeoutMs === undefined ? earlier + host + text : `${timeoutMs}ms`);
  }
  return { flags, rest: [] };
}

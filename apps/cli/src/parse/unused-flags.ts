/**
 * Warnings about options that a command accepts but does not apply. They are not refused, because
 * scripts pass one set of global options to every command.
 */
import type { Command } from "commander";
import type { CliCommand } from "./command.js";

const KEY = ["keyspace", "hex", "base64", "key-encoding"];
const KEY_AND_VALUE = [...KEY, "value-encoding"];

/**
 * For each command or action, the global keyspace and encoding options that it uses. Unlisted
 * commands use none.
 */
const DATA_OPTIONS: Readonly<Record<string, readonly string[]>> = {
  put: KEY_AND_VALUE,
  get: KEY_AND_VALUE,
  mget: KEY_AND_VALUE,
  cas: KEY_AND_VALUE,
  scan: KEY_AND_VALUE,
  take: KEY_AND_VALUE,
  watch: KEY_AND_VALUE,
  txn: KEY_AND_VALUE,
  export: KEY_AND_VALUE,
  import: KEY_AND_VALUE,
  settings: KEY_AND_VALUE,
  delete: KEY,
  increment: KEY,
  expire: KEY,
  persist: KEY,
  lock: KEY,
  locate: KEY,
  bench: KEY,
  backup: KEY,
  restore: KEY,
  "role grant": KEY,
  "role revoke": KEY,
  "role list": KEY.slice(1),
  whoami: KEY.slice(1),
  batch: ["keyspace"],
  records: ["keyspace"],
  queue: ["keyspace"],
  "backup verify": [],
  "backup list": [],
  "backup in-doubt": KEY.slice(1),
};
const OFFLINE = ["certs", "completion", "backup verify", "backup list", "backup in-doubt"];
const REPEATABLE = ["endpoints", "server", "role", "certName", "keyFile", "remove", "types"];
const CONNECTION_OPTION = /^(endpoints|server|timeout|token-file|tls-.*)$/;

/** Call before parsing. The returned function gives the warnings for the parsed command line. */
export function trackFlags(program: CliCommand): () => string[] {
  const overridden = new Set<string>();
  const given = new Map<string, string>();
  for (const command of [program, ...program.commands]) {
    for (const option of command.options) {
      const attribute = option.attributeName();
      command.on(`option:${option.name()}`, (value?: string) => {
        const isRepeatable = REPEATABLE.includes(attribute);
        const text = value === undefined ? `${option.long}` : `${option.long} ${value}`;
        const earlier = given.get(attribute) ?? text;
        if (earlier !== text && !isRepeatable) overridden.add(`${text} overrides ${earlier}`);
        given.set(attribute, text);
      });
    }
  }
  let chosen: Command | undefined;
  program.hook("preAction", (_, command) => void (chosen = command));
  return () => [
    ...overridden,
    ...(chosen === undefined ? [] : [...unusedGlobals(program, chosen), ...partlyUsed(chosen)]),
  ];
}

/** The parsed command's name, with its action if that decides which options it uses. */
function nameOf(command: Command): string {
  const action = `${command.name()} ${command.args[0]}`;
  const isDestination = command.name() === "backup" && command.args.length === 1;
  return action in DATA_OPTIONS && !isDestination ? action : command.name();
}

/** Whether a parsed command makes no use of a global option. */
export function ignoresOption(command: Command, option: string): boolean {
  const name = nameOf(command);
  if (option === "keep-going") return true;
  if (name === "batch" && command.args.length > 1) return false;
  const hasStore = command.getOptionValue("store") !== undefined;
  if (hasStore && option !== "timeout" && (option === "keyspace" || CONNECTION_OPTION.test(option)))
    return true;
  if (KEY_AND_VALUE.includes(option)) return DATA_OPTIONS[name]?.includes(option) !== true;
  if (name === "watch") return option === "timeout";
  if (option === "json") return name === "completion";
  return OFFLINE.includes(name) && CONNECTION_OPTION.test(option);
}

function unusedGlobals(program: CliCommand, command: Command): string[] {
  return program
    .givenOptions()
    .filter((one) => ignoresOption(command, one.name()))
    .map(
      ({ long }) =>
        `${long} has no effect on '${nameOf(command)}'${command.getOptionValue("store") === undefined ? "" : " with --store"}`,
    );
}

/** Options that another option cancels, or that do less than their name suggests. */
function partlyUsed(command: Command): string[] {
  const name = command.name();
  const { hex, base64, keyEncoding, valueEncoding, json, raw, file } =
    command.optsWithGlobals<Record<string, string | true | undefined>>();
  const both = hex ? "hex" : base64 ? "base64" : "utf8";
  const encoding = valueEncoding ?? both;
  const encodesValues = encoding !== "utf8";
  const readsFile =
    ["put", "cas"].includes(name) && (file !== undefined || command.args[1] === "-");
  const rules: readonly (readonly [unknown, string])[] = [
    [raw && json, "--raw has no effect with --json"],
    [raw && !json && encodesValues, `--raw prints the bytes of the value, not ${encoding}`],
    [
      json && encodesValues && ["get", "mget", "scan", "take", "watch"].includes(name),
      `${encoding} applies to arguments only: --json prints text, or {"base64":"…"} for other bytes`,
    ],
    [
      readsFile && encodesValues,
      `a value from a file or standard input is stored byte for byte, not decoded from ${encoding}`,
    ],
    [
      name === "txn" && (encodesValues || (keyEncoding ?? both) !== "utf8"),
      'the encoding applies to text output only; in the file, write {"base64":"…"} or {"hex":"…"}',
    ],
  ];
  return rules.filter(([applies]) => applies).map(([, text]) => text);
}

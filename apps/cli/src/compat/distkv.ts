/** The commands, TLS flags and exit codes of `--compat distkv`. */

import { UsageError } from "../errors.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import { printable } from "../output/printable.js";
import { toKey } from "../parse/arguments.js";
import type { Work } from "../parse/command.js";
import { DISTKV_FLAG } from "../parse/foreign-flags.js";
import type { Environment } from "../ports.js";
import type { Parsed } from "../program.js";
import type { Flags, Translation } from "./open-mode.js";

const LEVELS = ["one", "quorum", "all"] as const;
type Level = (typeof LEVELS)[number];

/** The commands on keys that distkv has, and the options that make Titan's behave alike. */
const ON_KEYS = new Map<string | undefined, readonly string[]>([
  ["put", []],
  ["get", []],
  ["delete", ["--ignore-missing"]],
  ["batch", ["--non-atomic"]],
]);

/** Removes from `flags` those that Titan's parser must not see. @throws UsageError */
export function translateDistkv(
  flags: Flags,
  words: readonly string[],
  env: Environment,
): Translation {
  const warnings = applyTlsDefaults(flags, env);
  const given = flags.get("consistency");
  const level = LEVELS.find((one) => one === String(given).toLowerCase());
  if (given !== undefined && level === undefined)
    throw new UsageError(`-consistency takes one, quorum or all, not '${given}'`);
  const [command, ...args] = words;
  if (command === "status" || command === "help") flags.delete("consistency");
  else if (level !== undefined) flags.set("consistency", level);
  const options = ON_KEYS.get(command);
  // If the arguments include a Titan option, parse them with Titan's syntax. Otherwise `-5` and `-`
  // are plain values.
  if (
    command === undefined ||
    options === undefined ||
    args.some((arg) => /^--([a-z]|$)/.test(arg))
  )
    return { words, warnings };
  for (const arg of args.filter((one) => DISTKV_FLAG.test(one.split("=")[0] ?? "")))
    warnings.push(`'${arg}' is taken as a key or value: put flags before the command`);
  const adapt = (parsed: Parsed): Parsed => {
    if (parsed.kind !== "work") return parsed;
    if (command === "get" && !parsed.settings.json)
      return { ...parsed, work: get(args[0] ?? "", level) };
    if (command !== "put") return parsed;
    // As in the shell, a value is never read from standard input.
    return { ...parsed, work: (context) => parsed.work({ ...context, isShell: true }) };
  };
  return { words: [command, ...options, "--", ...args], warnings, adapt };
}

/**
 * Applies distkv's TLS defaults: TLS is off unless enabled, and the server name defaults to
 * localhost.
 * @returns warnings about flags that have no effect
 */
function applyTlsDefaults(flags: Flags, env: Environment): string[] {
  const names = [...flags.keys()].filter((name) => name.startsWith("tls-"));
  for (const name of names) if (flags.get(name) === "") flags.delete(name);
  if (flags.has("tls-enabled")) {
    if (!flags.has("tls-server-name") && !env["TITAN_TLS_SERVER_NAME"])
      flags.set("tls-server-name", "localhost");
    return [];
  }
  const addresses = ["server", "endpoint", "endpoints"].map((name) => flags.get(name)).join();
  const isOnElsewhere =
    /^(true|1)$/.test(env["TITAN_TLS_ENABLED"] ?? "") ||
    /https:/i.test(`${addresses}${env["TITAN_ENDPOINTS"]}`);
  if (isOnElsewhere) return [];
  return names
    .filter((name) => flags.delete(name))
    .map((name) => `-${name} has no effect without -tls-enabled`);
}

function get(keyText: string, consistency: Level | undefined): Work {
  return async (context) => {
    const { client, call, print } = context;
    const key = toKey(keyText, context);
    const value = await client.get(key, { ...call, consistency });
    if (value === undefined) return print.streams.write(`Key ${print.quoted(key)} not found\n`);
    const { encodings, ports } = context;
    // A pipe gets the bytes themselves, and a terminal no control characters.
    const isRaw = encodings.value === "utf8" && !ports.stdout.isTTY;
    await print.streams.write(`Key: ${printable(key, encodings.key)}\nValue: `);
    await print.streams.write(isRaw ? value : printable(value, encodings.value));
    await print.streams.write("\n");
  };
}

/** distkv's commands exit with 0 on a miss and with 1 on any failure. Titan's others keep their codes. */
export function distkvExitCode(command: string | undefined, code: ExitCode): ExitCode {
  const isOwn = ON_KEYS.has(command) || command === "status";
  if (code === EXIT.usage) return EXIT.failed;
  if (!isOwn || code === EXIT.interrupted) return code;
  return code === EXIT.ok || code === EXIT.notFound ? EXIT.ok : EXIT.failed;
}

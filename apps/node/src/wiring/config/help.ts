/** What `--help` prints, made from the settings themselves. */
import { EXIT_CODES } from "../../model/exit-code.js";
import {
  flagOf,
  helpOf,
  SETTING_GROUPS,
  type SettingName,
  type Settings,
  settingsSchema,
  variableOf,
} from "../../model/settings/settings.js";
import { withLargestUnit } from "../../model/settings/value-types.js";

const WIDTH = 80;
const INDENT = "      ";

export function helpText(): string {
  const defaults = settingsSchema.parse({});
  const lines = [
    "titan-node: a durable, replicated key-value store over gRPC",
    "",
    "Usage: titan-node [flags]",
    "       titan-node dev [flags]   run a local cluster; see titan-node dev --help",
    "",
    "Each setting is a flag, an environment variable or a key in a JSON file, in this",
    "order of precedence. Sizes take the units KiB, MiB, GiB and TiB; durations take",
    "ms, s, m, h and d. Relative paths are resolved against the working directory.",
  ];
  for (const [heading, group] of Object.entries(SETTING_GROUPS)) {
    lines.push("", `${heading}:`);
    for (const name of Object.keys(group) as SettingName[])
      lines.push(...describe(name, defaults[name]));
  }
  lines.push(
    "",
    "Other:",
    "  --config FILE   (TITAN_CONFIG)",
    ...wrap("JSON file of settings, with keys in camelCase. Comments are allowed."),
    "  --compat MODE   (TITAN_COMPAT)",
    ...wrap(
      "Also accept the flags, variables and gRPC calls of another store: titan-kv, kvstore or distkv. With --help, it lists the mode's flags.",
    ),
    "  --print-config",
    ...wrap(
      "Validate the settings, print the effective values as JSON, and exit. The source of each value and any warnings go to standard error.",
    ),
    "  --version, -v   print the version",
    "  --help, -h      print this help",
    "",
    "Exit codes:",
    ...EXIT_CODES.map(({ code, meaning }) => `  ${String(code).padEnd(4)} ${meaning}`),
    "",
    "SIGINT or SIGTERM starts a graceful shutdown; a second signal exits immediately.",
    "SIGHUP reloads certificates and log levels, and logs the changed settings that",
    "need a restart. If the node writes to a terminal, SIGHUP shuts it down instead.",
  );
  return `${lines.join("\n")}\n`;
}

/** A default that is off, empty or absent is not shown. */
function hasDefault(value: Settings[SettingName]): value is string | number {
  return typeof value === "number" || (typeof value === "string" && value !== "");
}

function describe(name: SettingName, value: Settings[SettingName]): string[] {
  const { placeholder, text } = helpOf(name);
  const hasUnit = typeof value === "number" && (placeholder === "SIZE" || placeholder === "TIME");
  const shown = hasUnit ? withLargestUnit(value, placeholder) : value;
  const usage = `${flagOf(name)} ${placeholder}`.trimEnd();
  return [
    `  ${usage}   (${variableOf(name)})`,
    ...wrap(hasDefault(shown) ? `${text} [default: ${shown}]` : text),
  ];
}

function wrap(text: string): string[] {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
    if (line !== "" && INDENT.length + line.length + 1 + word.length > WIDTH) {
      lines.push(INDENT + line);
      line = word;
    } else {
      line = line === "" ? word : `${line} ${word}`;
    }
  }
  return [...lines, INDENT + line];
}

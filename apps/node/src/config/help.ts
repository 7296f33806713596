/** What `--help` prints, made from the settings themselves. */
import { EXIT_CODES } from "../exit-code.js";
import {
  flagOf,
  helpOf,
  SETTING_GROUPS,
  type SettingName,
  type Settings,
  settingsSchema,
  variableOf,
} from "./settings.js";
import { withLargestUnit } from "./value-types.js";

const WIDTH = 80;
const INDENT = "      ";

export function helpText(): string {
  const defaults = settingsSchema.parse({});
  const lines = [
    "titan-node: a durable, replicated key-value store over gRPC",
    "",
    "Usage: titan-node [flags]",
    "       titan-node dev [flags]   a cluster on this machine, in one terminal; see titan-node dev --help",
    "",
    "Each setting is a flag, an environment variable or a key in a JSON file; a flag wins over the",
    "environment, the environment over the file. Sizes take KiB, MiB, GiB; times take ms, s, m, h.",
  ];
  for (const [heading, group] of Object.entries(SETTING_GROUPS)) {
    lines.push("", `${heading}:`);
    for (const name of Object.keys(group) as SettingName[])
      lines.push(...describe(name, defaults[name]));
  }
  lines.push("", "Other:");
  lines.push(
    "  --config FILE   (TITAN_CONFIG)",
    ...wrap("JSON file of settings, keys in camelCase."),
  );
  lines.push("  --print-config", ...wrap("Print the settings that result, as JSON, and stop."));
  lines.push("  --version, -v   print the version");
  lines.push("  --help, -h      print this");
  lines.push("", "Exit codes:");
  for (const { code, meaning } of EXIT_CODES) lines.push(`  ${String(code).padEnd(4)} ${meaning}`);
  lines.push("", "SIGINT or SIGTERM stops it gracefully; a second one at once.");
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

/** Generates the reference pages from help texts, error code comments and metric definitions. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "..");
const NOTICE = "<!-- Generated from the source by `npm run docs`. Do not edit. -->";
const ERROR_CODES = /^(?:export )?(?:type (\w+Error)Code|const CLIENT_ERROR_CODES) =.*?;$/gms;

function run(command: string, ...args: string[]): string {
  return execFileSync(command, args, { cwd: ROOT, encoding: "utf8" }).trim();
}

function help(command: string, ...args: string[]): string {
  return run(process.execPath, run("git", "ls-files", `*/bin/${command}.js`), ...args, "--help");
}

/** Files are found by content, so that moving one needs no change here. Throws if none matches. */
function sourcesWith(pattern: string): string[] {
  const files = run("git", "grep", "-lE", pattern, "--", "*/src/*.ts", "proto/*.proto");
  return files.split("\n").map((file) => join(ROOT, file));
}

function textOf(pattern: string): string {
  return sourcesWith(pattern)
    .map((file) => readFileSync(file, "utf8"))
    .join("\n");
}

async function importFunction<F>(name: string): Promise<F> {
  const [file = ""] = sourcesWith(`^export function ${name}\\(`);
  return ((await import(file)) as Record<string, unknown>)[name] as F;
}

export function page(title: string, ...parts: string[]): string {
  return `${[NOTICE, `# ${title}`, ...parts].join("\n\n")}\n`;
}

export function table(header: string[], rows: string[][]): string {
  const cell = (text: string) => text.replaceAll(/\s+/g, " ").replaceAll("|", "\\|").trim();
  return [header, header.map(() => "---"), ...rows]
    .map((row) => `| ${row.map(cell).join(" | ")} |`)
    .join("\n");
}

function verbatim(heading: string, text: string): string {
  return `${heading}\n\n\`\`\`text\n${text.trim()}\n\`\`\``;
}

const serverHelp = help("titan-node");
/** Matches a help section in which every entry is a setting. */
const SETTINGS_GROUP = /^(\w[\w ]*):\n((?: {2}--.*\(TITAN_\w+\)\n(?: {6}.*\n)+)+)\n/gm;

export function settingsPage(): string {
  const groups = Array.from(serverHelp.matchAll(SETTINGS_GROUP), ([, title, body = ""]) => {
    const entries = body.matchAll(/(--.*?) +\((TITAN_\w+)\)\n((?: {6}.*\n)+)/g);
    const rows = Array.from(entries, ([, flag, variable, text = ""]) => {
      const [meaning = "", fallback = ""] = text.split(/\[default:(.*)\]/s);
      return [`\`${flag}\`<br>\`${variable}\``, fallback, meaning];
    });
    return `## ${title}\n\n${table(["Flag and variable", "Default", "Meaning"], rows)}`;
  });
  return page(
    "Server settings",
    "See [Configuration](../operate/configuration.md) for precedence and file syntax, and\n" +
      "[titan-node](cli.md#titan-node) for the remaining flags and the exit codes.",
    ...groups,
  );
}

export async function cliPage(): Promise<string> {
  // Called in this process, because one process per subcommand would take several seconds.
  const parse =
    await importFunction<(words: string[], options: object) => { text: string }>("parseWords");
  const options = { audience: "command", version: "0" };
  const overview = parse(["--help"], options).text;
  const list = /^Commands:\n(.*?)\n\n/ms.exec(overview)?.[1] ?? "";
  const commands = Array.from(list.matchAll(/^ {2}(?!help )([\w-]+)/gm), ([, name = ""]) => {
    const { text } = parse(["help", name], options);
    const shared = /^Global Options:\n(?: .*\n)+\n?|^(?:Options:\n)? {2}-h, --help.*\n/gm;
    return verbatim(`### titan ${name}`, text.replaceAll(shared, ""));
  });
  const exits = textOf("^  lockNotFree: ").matchAll(/\/\*\* (.*) \*\/\n +\w+: (\d+)/g);
  return page(
    "Commands",
    "[titan](#titan), [titan-node](#titan-node), [bitcask](#bitcask), [titan-raft-wal](#titan-raft-wal)",
    verbatim("## titan", overview.replace(/^Exit codes:\n(?: .*\n|\n)+/m, "")),
    table(
      ["Exit code", "Meaning"],
      Array.from(exits, ([, text = "", code = ""]) => [code, text]),
    ),
    ...commands,
    verbatim("## titan-node", serverHelp.replaceAll(SETTINGS_GROUP, "")),
    "All other flags are listed in [Server settings](settings.md).",
    verbatim("### titan-node dev", help("titan-node", "dev")),
    verbatim("## bitcask", help("bitcask")),
    verbatim("## titan-raft-wal", help("titan-raft-wal")),
  );
}

/** @param pattern captures a comment and the code that follows it */
function codeTable(source: string, pattern: RegExp): string {
  const rows = Array.from(source.matchAll(pattern), ([, comment, code]) => {
    if (!comment) throw new Error(`error code ${code} needs a comment that describes it`);
    return [`\`${code}\``, comment.replaceAll(/^ *(?:\*|\/\/)/gm, "")];
  });
  return table(["Code", "Meaning"], rows);
}

export function errorsPage(): string {
  const classes = [...textOf("type [A-Za-z]+ErrorCode =").matchAll(ERROR_CODES)]
    .filter(([source]) => source.includes('"'))
    .map(([source, name = "ClientError"]) => {
      const title = name === "CliError" ? "Command line" : name;
      return `## ${title}\n\n${codeTable(source, /(?:\/\*\*(.*?)\*\/[\s|]*)?"([A-Z_]+)"/gs)}`;
    });
  return page(
    "Error codes",
    "Codes are stable. Check an error's [outcome](../concepts.md#outcomes) before retrying a write.",
    ...classes.toSorted(),
    "## Server reasons",
    "These appear in `ClientError.reason`. Each description begins with the gRPC status.",
    codeTable(textOf("^enum ErrorReason"), /((?: +\/\/.*\n)*) +[A-Z]+_REASON_(\w+) = [1-9]/g),
  );
}

interface Metric {
  readonly name: string;
  readonly type: string;
  readonly help: string;
  readonly labelNames: readonly string[];
}

export async function metricsPage(): Promise<string> {
  const create =
    await importFunction<(clock: object) => { registry: { getMetricsAsArray(): Metric[] } }>(
      "createNodeMetrics",
    );
  const { registry } = create({ monotonicMs: () => 0, schedule: () => () => {} });
  const rows = registry
    .getMetricsAsArray()
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map((metric) => [
      `\`${metric.name}\``,
      metric.type,
      metric.labelNames.join(", "),
      metric.help,
    ]);
  return page(
    "Metrics",
    "See [Monitoring](../operate/monitoring.md) for how to collect and interpret these metrics.",
    table(["Metric", "Type", "Labels", "Meaning"], rows),
  );
}

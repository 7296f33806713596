/** Generates the reference pages from help texts, error code comments and metric definitions. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { listFiles } from "../../scripts/files.mjs";

const ROOT = join(import.meta.dirname, "..", "..");
const NOTICE = "<!-- Generated from the source by `npm run docs`. Do not edit. -->";
const ERROR_CODES = /^(?:export )?(?:type (\w+Error)Code|const CLIENT_ERROR_CODES) =.*?;$/gms;
const FILES = listFiles(ROOT);
const SOURCES = FILES.filter((file) => /\/src\/.*\.ts$|^proto\/.*\.proto$/.test(file));

function run(command: string, ...args: string[]): string {
  return execFileSync(command, args, { cwd: ROOT, encoding: "utf8" }).trim();
}

function help(command: string, ...args: string[]): string {
  const script = FILES.find((file) => file.endsWith(`/bin/${command}.js`));
  if (script === undefined) throw new Error(`no package has the command ${command}`);
  return run(process.execPath, script, ...args, "--help");
}

/** Files are found by content, so that moving one needs no change here. Throws if none matches. */
function sourcesWith(pattern: string): string[] {
  const wanted = new RegExp(pattern, "m");
  const files = SOURCES.map((file) => join(ROOT, file)).filter((file) =>
    wanted.test(readFileSync(file, "utf8")),
  );
  if (files.length === 0) throw new Error(`no source file matches ${pattern}`);
  return files;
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

/** Matches an option in a command's help, with its continuation lines. */
const OPTION = /^ {2}(--[\w-]+) .*\n(?: {20}.*\n)*/gm;
/** An option that at least this many commands describe alike is printed once. */
const SHARED_BY = 2;

/** The pages that show how to use a command. */
const GUIDES: Record<string, string> = {
  export: "guide/import-export.md",
  import: "guide/import-export.md",
  backup: "operate/backup.md",
  restore: "operate/restore.md",
  promote: "operate/standby.md#promote-it",
  status: "operate/cluster.md#inspect-the-cluster",
  doctor: "operate/cluster.md#restart-nodes",
  shards: "operate/shards.md",
  replication: "operate/cluster.md#change-the-replication-factor",
  "scale-down": "operate/kubernetes.md#scale",
  certs: "operate/tls.md#setup",
};

/** Maps each command to its help, without the global options. */
function commandHelps(overview: string, helpOf: (name: string) => string): Map<string, string> {
  const list = /^Commands:\n(.*?)\n\n/ms.exec(overview)?.[1] ?? "";
  const global = /^Global Options:\n(?: .*\n)+\n?|^(?:Options:\n)? {2}-h, --help.*\n/gm;
  return new Map(
    Array.from(list.matchAll(/^ {2}(?!help )([\w-]+)/gm), ([, name = ""]) => [
      name,
      helpOf(name).replaceAll(global, ""),
    ]),
  );
}

/** Removes the arguments whose description adds nothing to the usage line, such as "the key". */
function withoutObviousArguments(text: string): string {
  const argument = /^ {2}(\w+) +the (\w+)(?: \(choices: ([^)]+)\))?\n(?! {20})/gm;
  return text
    .replaceAll(argument, (entry, name: string, noun: string, choices: string | undefined) => {
      const placeholder = choices?.match(/[\w-]+/g)?.join("|") ?? (noun === name ? name : "");
      return text.includes(`<${placeholder}>`) ? "" : entry;
    })
    .replace(/^Arguments:\n(?! )\n*/m, "");
}

/** Returns a section with the options that several commands share, and one for each command. */
function commandSections(helps: Map<string, string>): string[] {
  const unwrapped = (entry: string) => entry.replaceAll(/\s+/g, " ");
  const commandsWith = (entry: string) =>
    [...helps]
      .filter(([, text]) => text.match(OPTION)?.map(unwrapped).includes(unwrapped(entry)))
      .map(([name]) => name);
  /** The shared options, keyed by the list of commands that share them and then by flag. */
  const shared = new Map<string, Map<string, string>>();
  const sections = Array.from(helps, ([name, text]) => {
    const flags: string[] = [];
    const own = text.replaceAll(OPTION, (entry, flag: string) => {
      const commands = commandsWith(entry);
      if (commands.length < SHARED_BY) return entry;
      const title = commands.join(", ");
      const group = shared.get(title) ?? new Map<string, string>();
      shared.set(title, group.set(flag, group.get(flag) ?? entry));
      flags.push(`\`${flag}\``);
      return "";
    });
    const guide = GUIDES[name];
    const shown = own.replace(/^Examples?:\n(?: .*\n?)+/m, "").replace(/^Options:\n(?! )/m, "");
    return [
      verbatim(`### titan ${name}`, withoutObviousArguments(shown)),
      ...(flags.length > 0 ? [`[Shared options](#shared-options): ${flags.join(", ")}`] : []),
      ...(guide === undefined ? [] : [`[Examples](../${guide})`]),
    ].join("\n\n");
  });
  const groups = Array.from(
    shared,
    ([title, group]) => `${title}:\n${[...group.values()].join("")}`,
  );
  return [verbatim("### Shared options", groups.join("\n")), ...sections];
}

export async function cliPage(): Promise<string> {
  // Called in this process, because one process per subcommand would take several seconds.
  const parse =
    await importFunction<(words: string[], options: object) => { text: string }>("parseWords");
  const options = { audience: "command", version: "0" };
  const overview = parse(["--help"], options).text;
  const helps = commandHelps(overview, (name) => parse(["help", name], options).text);
  const exits = textOf("^  lockNotFree: ").matchAll(/\/\*\* (.*) \*\/\n +\w+: (\d+)/g);
  return page(
    "Commands",
    "[titan](#titan), [titan-node](#titan-node), [bitcask](#bitcask), [titan-raft-wal](#titan-raft-wal)",
    "This page repeats the commands' help without its examples, which `titan help COMMAND` prints.",
    verbatim("## titan", overview.replaceAll(/^(?:Commands|Exit codes):\n(?: .*\n|\n)+/gm, "")),
    `Commands: ${Array.from(helps.keys(), (name) => `[${name}](#titan-${name})`).join(", ")}`,
    table(
      ["Exit code", "Meaning"],
      Array.from(exits, ([, text = "", code = ""]) => [code, text]).filter(
        ([, text]) => !text?.startsWith("`lock`:"),
      ),
    ),
    "[`titan lock`](#titan-lock) has further exit codes.",
    ...commandSections(helps),
    verbatim("## titan-node", serverHelp.replaceAll(SETTINGS_GROUP, "")),
    "All other flags are listed in [Server settings](settings.md).",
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

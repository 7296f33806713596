/** `bench:report`: runs the commands that docs/benchmarks.md names, and writes their results into it. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { describeCommit, describeEnvironment, ROOT } from "../checkout.js";
import { chosen, readArguments } from "../command.js";
import { runNode } from "../processes.js";
import { blocksOf, condense, fill, headlinesOf, wordsOf } from "./pages.js";

const USAGE = `npm run bench:report -- [WORD...]
Measures all figures of docs/benchmarks.md, and rewrites them there and in the README.
With words, it repeats the tables whose command has one of them, at the commit that the page names.
A command that fails leaves its table unmeasured, and the others still run.
All take about an hour. Use an idle machine.`;
const ENVIRONMENT = "environment";
const PEER_VERSION = /^\S+ \d+\.\d/;
/** Without one of these, a command would leave out a peer or fail, perhaps after most of the run. */
const PROGRAMS = [
  "etcd",
  "etcdctl",
  "go",
  "h2load",
  "redis-server",
  "mongod",
  "postgres",
  "initdb",
];
/** Only a command that hangs takes this long. */
const COMMAND_TIMEOUT_MS = 25 * 60_000;

const pageFile = join(ROOT, "docs", "benchmarks.md");
const commands = blocksOf(readFileSync(pageFile, "utf8")).filter((name) => name !== ENVIRONMENT);
const words = readArguments(USAGE, (args) => {
  const { positionals } = parseArgs({ args, allowPositionals: true });
  const commit = describeCommit();
  if (commit.endsWith("-dirty")) throw new Error("commit your changes before you measure");
  if (positionals.length === 0) {
    const missing = PROGRAMS.filter((program) => spawnSync(program, ["--version"]).error);
    if (missing.length > 0) throw new Error(`these are not on the PATH: ${missing.join(", ")}`);
    return undefined;
  }
  if (!readFileSync(pageFile, "utf8").includes(`commit ${commit}`))
    throw new Error("the other tables are from another commit, so measure all of them");
  return chosen("table", commands.flatMap(wordsOf), positionals.join());
});

/** Returns the parts of the command's first line, and its results, unless it fails. */
async function run(command: string): Promise<{ facts: string[]; results: string } | undefined> {
  const [name = "", ...args] = command.split(" ");
  const script = join(import.meta.dirname, "..", name, "main.js");
  const { output, status } = await runNode([script, ...args], COMMAND_TIMEOUT_MS);
  console.log(output);
  if (status !== 0) return undefined;
  const [first = "", ...lines] = output.split("\n");
  return { facts: first.split(", "), results: condense(lines.join("\n")) };
}

function rewrite(file: string, block: string, content: string): void {
  writeFileSync(file, fill(readFileSync(file, "utf8"), block, content));
}

const environment = describeEnvironment();
const common = environment.split(", ").length;
const named = words && /^Peers: (.+)\.$/m.exec(readFileSync(pageFile, "utf8"))?.[1];
const peers = new Set(named?.split(", "));
// A run that stops early must leave no table of an earlier commit.
if (words === undefined)
  for (const command of commands) rewrite(pageFile, command, "Not measured.");
const failed: string[] = [];
for (const command of commands) {
  if (words !== undefined && !wordsOf(command).some((word) => words.includes(word))) continue;
  const startedAt = performance.now();
  const outcome = await run(command);
  const seconds = Math.round((performance.now() - startedAt) / 1_000);
  console.error(`${outcome === undefined ? "FAILED after " : ""}${seconds} s: ${command}`);
  if (outcome === undefined) {
    failed.push(command);
    continue;
  }
  for (const fact of outcome.facts.slice(common)) if (PEER_VERSION.test(fact)) peers.add(fact);
  rewrite(pageFile, command, outcome.results);
  const summary = `${environment} at the start.\nPeers: ${[...peers].join(", ")}.`;
  rewrite(pageFile, ENVIRONMENT, summary);
}
if (failed.length > 0) {
  console.error(`These failed. To repeat one, pass a word of it:\n  ${failed.join("\n  ")}`);
  process.exitCode = 1;
}
rewrite(join(ROOT, "README.md"), "headlines", headlinesOf(readFileSync(pageFile, "utf8")));

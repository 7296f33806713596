/** `bench:report`: runs the commands that docs/benchmarks.md names, and writes their results into it. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { describeEnvironment, ROOT } from "../checkout.js";
import { chosen, readArguments } from "../command.js";
import { runNode } from "../processes.js";
import { blocksOf, condense, fill, headlinesOf, wordsOf } from "./pages.js";

const USAGE = `npm run bench:report -- [WORD...]
Measures all figures of docs/benchmarks.md, and rewrites them there and in the README.
With words, it measures only the tables whose command has one of them.
All take about 45 minutes. Use an idle machine and the current LTS release of Node.js.`;
const ENVIRONMENT = "environment";
const PEER_VERSION = /^\S+ \d+\.\d/;

const pageFile = join(ROOT, "docs", "benchmarks.md");
const words = readArguments(USAGE, (args) => {
  const { positionals } = parseArgs({ args, allowPositionals: true });
  const known = blocksOf(readFileSync(pageFile, "utf8")).flatMap(wordsOf);
  return positionals.length === 0 ? undefined : chosen("table", known, positionals.join());
});

/** Returns the parts of the command's first line, and its results. */
async function run(command: string): Promise<{ facts: string[]; results: string }> {
  const [name = "", ...args] = command.split(" ");
  const script = join(import.meta.dirname, "..", name, "main.js");
  const { output, status } = await runNode([script, ...args]);
  console.log(output);
  if (status !== 0) throw new Error(`bench:${command} failed`);
  const [first = "", ...lines] = output.split("\n");
  return { facts: first.split(", "), results: condense(lines.join("\n")) };
}

function rewrite(file: string, block: string, content: string): string {
  const page = fill(readFileSync(file, "utf8"), block, content);
  writeFileSync(file, page);
  return page;
}

const environment = describeEnvironment();
const common = environment.split(", ").length;
const peers = new Set<string>();
for (const command of blocksOf(readFileSync(pageFile, "utf8"))) {
  if (command === ENVIRONMENT) continue;
  if (words !== undefined && !wordsOf(command).some((word) => words.includes(word))) continue;
  const startedAt = performance.now();
  const { facts, results } = await run(command);
  console.error(`${Math.round((performance.now() - startedAt) / 1_000)} s: ${command}`);
  for (const fact of facts.slice(common)) if (PEER_VERSION.test(fact)) peers.add(fact);
  // The page's environment describes the last whole run.
  const own = facts.filter((fact) => /^(Node\.js|commit) /.test(fact)).join(", ");
  rewrite(
    pageFile,
    command,
    words === undefined ? results : `${results}\n\nMeasured separately: ${own}.`,
  );
}
const summary = `${environment} at the start.\nPeers: ${[...peers].join(", ")}.`;
if (words === undefined) rewrite(pageFile, ENVIRONMENT, summary);
rewrite(join(ROOT, "README.md"), "headlines", headlinesOf(readFileSync(pageFile, "utf8")));

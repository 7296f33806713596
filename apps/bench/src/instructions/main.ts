/** `bench:instructions`: the instructions and system calls of one call, for one build or two. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describeEnvironment, fromCaller, importFrom, ROOT, toCheckout } from "../checkout.js";
import { chosen, createDataDirectory, positive, readFlags } from "../command.js";
import { fixed, type Row, table } from "../figures.js";
import { countInstructions, UNOPTIMIZED } from "./callgrind.js";
import { CALL_ROWS, type CallRow, keyOf } from "./rows.js";
import { bundleSimulator } from "./simulated-cluster.js";
import { countSystemCalls } from "./system-calls.js";
import type { Job } from "./worker.js";

const ROWS = [...Object.keys(CALL_ROWS), "open", "system-calls"];
const USAGE = `npm run bench:instructions -- [options]
  --rows a,b       rows to count [${ROWS.join()}]
  --before dir     also count another built checkout
  --runs n         runs of each row; the table has the least count, and their spread [1]
  --unoptimized    turn off V8's optimizers
  --profiles dir   keep callgrind's profiles and the runs' data in this directory`;
/** V8 optimizes the code of a call only after some thousands of them. */
const WARM_UP_FACTOR = 4;
const OPENED_KEYS = 2_000;
/** Rarer system calls count only in the total. */
const MIN_SHOWN_CALLS = 0.5;

const options = readFlags(USAGE, {
  rows: (given) => chosen("row", ROWS, given),
  before: (given) => given && toCheckout(given),
  runs: (given = "1") => positive("runs", given, "integer"),
  unoptimized: Boolean,
  profiles: (given) => given && fromCaller(given),
});
const checkouts = options.before ? [options.before, ROOT] : [ROOT];
const nodeFlags = options.unoptimized ? UNOPTIMIZED : [];
const root = options.profiles || createDataDirectory(tmpdir());
mkdirSync(root, { recursive: true });

function requireProgram(name: string): void {
  if (spawnSync(name, ["--version"]).status === 0) return;
  console.error(`${name} is not installed`);
  process.exit(2);
}

async function countCall(row: CallRow, checkout: string, directory: string): Promise<number> {
  if (row.place === "cluster") await bundleSimulator(checkout, directory);
  const warmUpCalls = options.unoptimized ? row.calls : WARM_UP_FACTOR * row.calls;
  const job: Job = { ...row, checkout, directory, warmUpCalls };
  const args = [...nodeFlags, join(import.meta.dirname, "worker.js"), JSON.stringify(job)];
  return (await countInstructions(args, { isWhole: false, directory })) / row.calls;
}

/** Counts a whole process that opens a store and reads one key, less one that does nothing. */
async function countOpening(checkout: string, directory: string): Promise<number> {
  const library = "packages/bitcask/dist/index.js";
  const store = join(directory, "store");
  const db = await (await importFrom(checkout, library)).Bitcask.open(store);
  await db.putMany(Array.from({ length: OPENED_KEYS }, (_, at) => [keyOf(at), "value"] as const));
  await db.close();
  const countProgram = (source: string): Promise<number> => {
    const program = join(directory, "program.mjs");
    writeFileSync(program, source);
    return countInstructions([...nodeFlags, program], { isWhole: true, directory });
  };
  const opening = await countProgram(`
    import { Bitcask } from ${JSON.stringify(pathToFileURL(join(checkout, library)))};
    const db = await Bitcask.open(${JSON.stringify(store)});
    if ((await db.get(${JSON.stringify(keyOf(0))})) === undefined) throw new Error("no value");
    await db.close();`);
  return opening - (await countProgram(""));
}

/** The figure of each checkout, and their ratio if there are two. */
function cellsOf(figures: readonly number[], digits: number): string[] {
  const [before = Number.NaN, now] = figures;
  const cells = figures.map((figure) => fixed(figure, digits));
  return now === undefined ? cells : [...cells, fixed(now / before, 3)];
}

async function instructionRow(name: string): Promise<Row> {
  const row = CALL_ROWS[name];
  const leastCounts: number[] = [];
  let spread = 0;
  for (const checkout of checkouts) {
    const counts: number[] = [];
    while (counts.length < options.runs) {
      const directory = mkdtempSync(join(root, `${name}-`));
      const count = row ? countCall(row, checkout, directory) : countOpening(checkout, directory);
      counts.push(await count);
      console.error(`${name}: ${fixed(counts.at(-1))} in ${checkout}, run in ${directory}`);
    }
    leastCounts.push(Math.min(...counts));
    spread = Math.max(spread, Math.max(...counts) / Math.min(...counts) - 1);
  }
  return [name, ...cellsOf(leastCounts, 0), options.runs > 1 ? `${fixed(100 * spread, 2)}%` : "–"];
}

async function systemCallRows(): Promise<Row[]> {
  const results: Awaited<ReturnType<typeof countSystemCalls>>[] = [];
  for (const checkout of checkouts) results.push(await countSystemCalls(checkout, root));
  return (["put", "get"] as const).flatMap((work) => {
    const names = new Set(results.flatMap((result) => [...result[work].keys()]));
    return [...names].flatMap((name) => {
      const counts = results.map((result) => result[work].get(name) ?? 0);
      return Math.max(...counts) < MIN_SHOWN_CALLS
        ? []
        : [[`${work}: ${name}`, ...cellsOf(counts, 1)]];
    });
  });
}

const instructionRows = options.rows.filter((name) => name !== "system-calls");
const wantsSystemCalls = options.rows.includes("system-calls");
if (instructionRows.length > 0) requireProgram("valgrind");
if (wantsSystemCalls) requireProgram("strace");
console.log(describeEnvironment());
const columns = options.before ? ["Before", "Now", "Now ÷ before"] : ["Now"];
const rows: Row[] = [];
for (const name of instructionRows) rows.push(await instructionRow(name));
if (rows.length > 0) console.log(`\n${table(["Instructions", ...columns, "Spread"], rows)}`);
if (wantsSystemCalls) {
  console.log(`\n${table(["System calls of three nodes", ...columns], await systemCallRows())}`);
}

/** `pnpm sim --scale`: measures clusters of several sizes, and prints a Markdown table. */
import type { Arguments } from "../arguments.js";
import { Runner } from "../runner.js";

/** @returns whether all runs passed */
export async function measureSizes(args: Arguments, bundle: string): Promise<boolean> {
  const { sizes = [], history: isVerbose } = args;
  const columns: Readonly<Record<string, number>>[] = [];
  let hasPassed = true;
  for (const size of sizes) {
    const runner = new Runner(bundle);
    const job = { seed: Number(args.seed ?? 1), size, isVerbose };
    const { violation, counts, history } = await runner.run(job);
    runner.close();
    for (const line of history) console.log(line);
    columns.push(counts);
    if (violation === undefined) continue;
    console.log(`FAILED: ${size.nodes}x${size.shards}: ${violation.checker}: ${violation.message}`);
    hasPassed = false;
  }
  // The table's rows are the counts with capitalized names. A run's other counts are left out.
  const names = new Set(columns.flatMap(Object.keys).filter((name) => /^[A-Z]/.test(name)));
  const rows = [
    ["Nodes × shards", ...sizes.map(({ nodes, shards }) => `${nodes} × ${shards}`)],
    ["---", ...sizes.map(() => "---")],
    ...[...names].map((name) => [name, ...columns.map((counts) => figureOf(counts[name]))]),
  ];
  for (const cells of rows) console.log(`| ${cells.join(" | ")} |`);
  return hasPassed;
}

function figureOf(value: number | undefined): string {
  return value?.toLocaleString("en", { maximumFractionDigits: value < 10 ? 1 : 0 }) ?? "–";
}

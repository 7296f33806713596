/**
 * Runs a suite of real processes, test/NAME/main.ts, which lists its flags. After a build:
 *
 *   node scripts/suite.mjs NAME [flags]
 */
import { spawnSync } from "node:child_process";
import { join } from "node:path";

const SUITES = [
  "backup-restore",
  "chaos",
  "chart",
  "demos",
  "elastic",
  "growth",
  "histories",
  "kubernetes",
  "lifecycle",
  "memory",
  "quorum-chaos",
  "soak",
  "transaction-chaos",
];
const [name, ...flags] = process.argv.slice(2);
if (!SUITES.includes(name)) {
  console.error(`usage: suite.mjs ${SUITES.join("|")} [flags]`);
  process.exit(2);
}

// tsup resolves paths against the directory in which it was loaded.
process.chdir(join(import.meta.dirname, ".."));
const { build } = await import("tsup");
const outDir = join("node_modules", ".cache", name);
const entry = [`test/${name}/main.ts`];
await build({ config: false, silent: true, clean: true, entry, format: ["esm"], outDir });
const run = spawnSync(process.execPath, [join(outDir, "main.js"), ...flags], { stdio: "inherit" });
process.exit(run.status ?? 1);

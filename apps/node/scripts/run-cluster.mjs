/** Builds and runs a program of test/ that starts nodes as processes of their own. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";

const PACKAGE = join(import.meta.dirname, "..");

/** Runs test/`name`/main.ts with this process's arguments, from any directory; ends with its exit code. */
export async function runCluster(name) {
  // tsup takes paths as relative to the directory in which it was loaded.
  process.chdir(PACKAGE);
  const { build } = await import("tsup");
  const out = join("node_modules", ".cache", name);
  await build({
    config: false,
    silent: true,
    clean: true,
    entry: [`test/${name}/*.ts`],
    format: ["esm"],
    outDir: out,
  });
  const program = join(PACKAGE, out, "main.js");
  const { status } = spawnSync(process.execPath, [program, ...process.argv.slice(2)], {
    stdio: "inherit",
  });
  process.exit(status ?? 1);
}

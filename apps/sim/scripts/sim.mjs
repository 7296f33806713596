/** `pnpm sim`: bundles the simulator from its sources and runs it. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { build } from "esbuild";

const folder = join(import.meta.dirname, "..");
const cache = join(folder, "node_modules", ".cache");
mkdirSync(cache, { recursive: true });
// Each run has its own folder, so sources can be edited and tried while a long one goes on.
const outdir = mkdtempSync(join(cache, "sim-"));
process.once("exit", () => rmSync(outdir, { recursive: true, force: true }));
process.once("SIGINT", () => process.exit(130)).once("SIGTERM", () => process.exit(143));
await build({
  absWorkingDir: folder,
  entryPoints: ["src/main.ts", "src/worker.ts"],
  tsconfig: "tsconfig.sources.json",
  bundle: true,
  packages: "external",
  platform: "node",
  format: "esm",
  outdir,
  outExtension: { ".js": ".mjs" },
});
await import(pathToFileURL(join(outdir, "main.mjs")).href);

import { rmSync } from "node:fs";
import { defineConfig } from "tsup";
import { defineModuleUrl, programBundle } from "../../scripts/program-bundle.js";
import manifest from "./package.json" with { type: "json" };

export default defineConfig(({ clean }) => {
  // The builds run in parallel, so neither may clean up by itself.
  if (clean !== false) rmSync("dist", { recursive: true, force: true });
  return [
    {
      entry: ["src/main.ts", "src/lock-watchdog.ts"],
      format: ["cjs"],
      esbuildOptions: defineModuleUrl,
    },
    programBundle("src/process.ts", Object.keys(manifest.dependencies)),
  ];
});

import { rmSync } from "node:fs";
import { cp } from "node:fs/promises";
import { defineConfig } from "tsup";
import { compact, sharedCommonJs } from "../../scripts/build/compact-output.js";
import { NICE_GRPC, niceGrpcBundle } from "../../scripts/build/dependency-bundle.js";
import { defineModuleUrl, programBundle } from "../../scripts/build/program-bundle.js";
import { logSites } from "./log-sites.config.js";

const EXTERNAL = [
  "@opentelemetry/api",
  "@titan/client",
  "@titan/collections",
  "@prometheus-io/client",
];
const program = programBundle("src/wiring/process.ts", EXTERNAL);

export default defineConfig(({ clean }) => {
  // The builds run in parallel, so none may clean up by itself.
  if (clean !== false) rmSync("dist", { recursive: true, force: true });
  return [
    {
      entry: ["src/index.ts", "src/testing/index.ts"],
      format: ["esm", "cjs"],
      // Deno resolves built-in modules only with their prefix.
      removeNodeProtocol: false,
      // The console finds its files through `import.meta.url`.
      esbuildOptions: defineModuleUrl,
      noExternal: [NICE_GRPC],
      esbuildPlugins: [niceGrpcBundle(), compact, sharedCommonJs],
    },
    { entry: ["src/main.ts"], format: ["cjs"], esbuildOptions: defineModuleUrl },
    {
      ...program,
      esbuildPlugins: [...program.esbuildPlugins, logSites],
      onSuccess: () => cp("../console/dist", "dist/console", { recursive: true }),
    },
  ];
});

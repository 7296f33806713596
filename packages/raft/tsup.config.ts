import { defineConfig } from "tsup";
import { compact } from "../../scripts/build/compact-output.js";

const entry = [
  "src/index.ts",
  "src/service/index.ts",
  "src/core/index.ts",
  "src/wal/index.ts",
  "src/transport/index.ts",
  "src/testing/index.ts",
  "src/sim/index.ts",
];
// Deno resolves built-in modules only with their prefix.
const common = { entry, removeNodeProtocol: false };

// The two builds run at once; each leaves the other's files alone when it cleans.
export default defineConfig([
  { ...common, format: "esm", clean: ["!**/*.cjs"] },
  // Entry points share one copy of the host, as in the store's configuration.
  {
    ...common,
    format: "cjs",
    splitting: true,
    treeshake: "safest",
    esbuildPlugins: [compact],
    clean: ["!**/*.js"],
  },
]);

import { defineConfig } from "tsup";
import { compact } from "../../scripts/compact-output.js";
import { builtIns } from "./built-ins.config.js";

const entry = ["", "level/", "keyv/", "shared/", "testing/"].map((name) => `src/${name}index.ts`);

// The two builds run at once; each leaves the other's files alone when it cleans.
export default defineConfig([
  { entry: [...entry, "src/cli/main.ts"], format: "esm", clean: ["!**/*.cjs"], ...builtIns("esm") },
  // Entry points share one copy of the store. With `treeshake`, Rollup converts the chunks to
  // CommonJS; tsup's other converter also rewrites class fields and `?.` into slower code.
  {
    entry,
    format: "cjs",
    splitting: true,
    treeshake: "safest",
    clean: ["!**/*.js"],
    ...builtIns("cjs", compact),
  },
]);

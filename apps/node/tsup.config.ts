import { cp } from "node:fs/promises";
import { defineConfig } from "tsup";

export default defineConfig({
  entry: ["src/index.ts", "src/main.ts", "src/testing/index.ts"],
  format: ["esm", "cjs"],
  clean: true,
  // The console finds its files through `import.meta.url`.
  shims: true,
  onSuccess: () => cp("../console/dist", "dist/console", { recursive: true }),
});

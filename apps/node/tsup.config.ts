import { defineConfig } from "tsup";
import { keepConstants } from "../../scripts/tsup-plugins.js";

export default defineConfig({
  entry: ["src/index.ts", "src/main.ts", "src/testing/index.ts"],
  format: ["esm", "cjs"],
  sourcemap: true,
  clean: true,
  plugins: [keepConstants],
});

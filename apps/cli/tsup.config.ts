import { defineConfig } from "tsup";
import { keepConstants } from "../../scripts/tsup-plugins.js";

export default defineConfig({
  entry: ["src/main.ts"],
  format: ["esm"],
  sourcemap: true,
  clean: true,
  plugins: [keepConstants],
});

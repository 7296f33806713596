import { defineConfig } from "tsup";
import { keepConstants } from "../../scripts/tsup-plugins.js";

const SHIM = "./scripts/bundle-shim.mjs";

export default defineConfig({
  entry: ["src/index.ts"],
  format: ["esm", "cjs"],
  sourcemap: true,
  clean: true,
  plugins: [keepConstants],
  // protobufjs is bundled: docs/internals/decisions/0002-proto-codec.md.
  inject: [SHIM],
  esbuildOptions(options) {
    options.alias = { long: SHIM };
  },
});

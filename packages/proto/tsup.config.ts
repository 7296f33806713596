import { defineConfig } from "tsup";
import { sharedCommonJs } from "../../scripts/build/compact-output.js";

const SHIM = "./scripts/bundle-shim.mjs";

export default defineConfig({
  entry: ["src/index.ts"],
  format: ["esm", "cjs"],
  clean: true,
  // Deno resolves built-in modules only with their prefix.
  removeNodeProtocol: false,
  // protobufjs is bundled: docs/internals/design.md#codec.
  inject: [SHIM],
  esbuildPlugins: [sharedCommonJs],
  esbuildOptions(options) {
    options.alias = { long: SHIM };
  },
});

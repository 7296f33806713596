import { defineConfig } from "tsup";

const SHIM = "./scripts/bundle-shim.mjs";

export default defineConfig({
  entry: ["src/index.ts"],
  format: ["esm", "cjs"],
  clean: true,
  // Deno resolves built-in modules only with their prefix.
  removeNodeProtocol: false,
  // protobufjs is bundled: docs/internals/decisions/0002-proto-codec.md.
  inject: [SHIM],
  esbuildOptions(options) {
    options.alias = { long: SHIM };
  },
});

import { defineConfig } from "tsup";

export default defineConfig({
  entry: ["src/index.ts"],
  format: ["esm", "cjs"],
  clean: true,
  // Deno resolves built-in modules only with their prefix.
  removeNodeProtocol: false,
});

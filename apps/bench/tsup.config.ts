import { defineConfig } from "tsup";

export default defineConfig({
  entry: ["src/*/main.ts", "src/*/worker.ts", "src/cluster/workers/*.ts"],
  format: "esm",
  clean: true,
  silent: true,
});

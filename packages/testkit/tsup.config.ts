import { defineConfig } from "tsup";

export default defineConfig({
  entry: [
    "src/index.ts",
    "src/history/index.ts",
    "src/plant/index.ts",
    "src/transactions/index.ts",
    "src/world/index.ts",
  ],
  format: ["esm"],
  sourcemap: true,
  clean: true,
});

import { defineConfig } from "vitest/config";

export default defineConfig(({ mode }) => ({
  test: {
    include: ["test/*.test.ts", "test/collections/*.test.ts"],
    exclude: mode === "quick" ? ["test/collections/{cluster,kills,upgrades}.test.ts"] : [],
    // These start last in `npm test`, when the other cores would be idle.
    ...(mode === "quick" && { maxWorkers: "100%" }),
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 120_000 } },
    // The packages are loaded as users load them, without being transformed.
    server: { deps: { external: [/\/dist\//] } },
  },
}));

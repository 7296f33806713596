import { defineConfig } from "vitest/config";

const PLATFORM = new URL("../../packages/platform/src/index.ts", import.meta.url).pathname;

export default defineConfig({
  resolve: { alias: { "@titan/platform": PLATFORM } },
  test: {
    include: ["src/**/*.test.ts", "test/**/*.test.ts"],
    // Most of these tests wait for elections, so no core has to be left free.
    maxWorkers: "100%",
    // Generous: processes are started, and machines that run tests are busy. No test measures time.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 120_000 } },
  },
});

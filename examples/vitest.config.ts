import { preset } from "../scripts/check/vitest-preset.js";

export default preset({
  isolated: [
    "test/examples.long.test.ts",
    // This test expects a warning that a process gives only once.
    "test/coming-from.long.test.ts",
    // Hono's server replaces the global `Request` and `Response`.
    "test/conduit/api.test.ts",
  ],
  restoreMocks: true,
  // Many of these tests wait for child processes, so no core has to be left free.
  maxWorkers: "100%",
  // They all count as long tests.
  testTimeout: 1_800_000,
});

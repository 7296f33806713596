import { defineConfig } from "vitest/config";
import { ENV, WORKER_FLAGS } from "../scripts/check/vitest-preset.js";

/** These start a process for each program and command of the docs, so `test:thorough` runs them. */
const LONG = ["*.long.test.ts"];

export default defineConfig(({ mode }) => ({
  test: {
    root: import.meta.dirname,
    include: mode === "long" ? LONG : ["*.test.ts"],
    exclude: mode === "quick" ? LONG : [],
    env: ENV,
    execArgv: WORKER_FLAGS,
    isolate: false,
    // In `npm test`, these start last, when the other cores would be idle.
    ...(mode === "quick" && { maxWorkers: "100%" }),
    testTimeout: 300_000,
    hookTimeout: 300_000,
  },
}));

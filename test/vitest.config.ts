import { defineConfig } from "vitest/config";

/** It starts a process for each program and command of the docs, so `test:thorough` runs it. */
const LONG = ["readme.test.ts"];

export default defineConfig(({ mode }) => ({
  test: {
    root: import.meta.dirname,
    include: mode === "long" ? LONG : ["*.test.ts"],
    exclude: mode === "quick" ? LONG : [],
    isolate: false,
    testTimeout: 300_000,
    hookTimeout: 300_000,
  },
}));

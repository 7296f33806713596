/** Gives fast-check its default seed before each test file: `TITAN_SEED`, or 1. A failure prints it. */
import { createRequire } from "node:module";
import { expect } from "vitest";

interface FastCheck {
  configureGlobal(parameters: { seed: number }): void;
}

/** The copy that the test file would import, if its package has one. */
function findFastCheck(): FastCheck | undefined {
  try {
    return createRequire(expect.getState().testPath as string)("fast-check") as FastCheck;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "MODULE_NOT_FOUND") return undefined;
    throw error;
  }
}

findFastCheck()?.configureGlobal({ seed: Number(process.env["TITAN_SEED"] || 1) });

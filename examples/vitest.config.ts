import { preset } from "../scripts/check/vitest-preset.js";

export default preset({
  isolated: [
    "test/examples.long.test.ts",
    // This test expects a warning that a process gives only once.
    "test/coming-from.long.test.ts",
  ],
  restoreMocks: true,
  // In `npm test`, these start last, when the other cores would be idle.
  maxWorkers: "100%",
});

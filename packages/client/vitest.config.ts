import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({
  long: [
    "test/deadlines.test.ts",
    "test/faults.test.ts",
    "test/feed/planner.test.ts",
    "test/giving-back.test.ts",
    "test/outcomes.test.ts",
    "test/waiting-in-line.test.ts",
  ],
});

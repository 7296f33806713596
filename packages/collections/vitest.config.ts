import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({
  // These expect warnings that a process gives only once, or replace a module.
  isolated: [
    "test/hidden-data.test.ts",
    "test/migration-faults.long.test.ts",
    "test/live/load.long.test.ts",
  ],
  restoreMocks: true,
});

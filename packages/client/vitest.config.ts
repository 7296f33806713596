import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({
  isolated: [
    // This test counts the timers of its process.
    "test/closed-channels.test.ts",
  ],
});

import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({
  // This test counts the timers of its process.
  isolated: ["src/cluster/join/dialer-timers.test.ts"],
  // Most of these tests wait for elections, so no core has to be left free.
  maxWorkers: "100%",
});

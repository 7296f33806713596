import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({
  isolated: [
    // This test counts the timers of its process.
    "test/closed-channels.test.ts",
  ],
  again: {
    name: "direct",
    env: { TITAN_CARRIER: "direct" },
    files: [
      "test/calls.test.ts",
      "test/cluster.test.ts",
      "test/lifecycle.test.ts",
      "test/many.test.ts",
      "test/put-runs.test.ts",
      "test/pipeline.test.ts",
      "test/faults.long.test.ts",
      "test/outcomes.long.test.ts",
    ],
  },
});

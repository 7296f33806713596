import { preset } from "../../scripts/vitest-preset.js";

export default preset({
  long: [
    "test/client.test.ts",
    "test/process.test.ts",
    "test/full-disk.test.ts",
    "test/full-memory.test.ts",
    "test/buf-curl.test.ts",
    "test/burst-then-scan.test.ts",
    "test/hostile-input.test.ts",
    "test/load-and-cancellation.test.ts",
    "test/kill-loop.test.ts",
    "test/cluster/addresses.test.ts",
    "test/cluster/founding.test.ts",
    "test/cluster/refusals.test.ts",
    "test/testing/compaction.test.ts",
    "test/testing/damage.test.ts",
    "test/testing/damaged-files.test.ts",
    "test/testing/divergence.test.ts",
    "test/testing/election.test.ts",
    "test/testing/majority.test.ts",
    "test/testing/members.test.ts",
    "test/testing/time.test.ts",
    "test/testing/watch.test.ts",
    "test/adapters/keyv-suite.test.ts",
  ],
  // Most of these tests wait for elections, so no core has to be left free.
  maxWorkers: "100%",
});

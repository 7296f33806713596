import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({
  long: [
    "test/host/forks.test.ts",
    "test/host/lease.test.ts",
    "test/host/random-faults.test.ts",
    "test/host/snapshots.test.ts",
    "test/mutants/mutants.test.ts",
    "test/sim/own-machine.test.ts",
    "test/sim/simulator.test.ts",
    "test/sim/trace-hashes.test.ts",
    "test/transport/conformance.test.ts",
    "test/wal/crash.test.ts",
    "test/wal/damage.test.ts",
    "test/wal/faults.test.ts",
  ],
  setupFiles: ["test/support/property-seed.ts"],
});

import { preset } from "../../scripts/vitest-preset.js";

export default preset({
  long: [
    "test/sim/own-machine.test.ts",
    "test/wal/crash.test.ts",
    "test/wal/damage.test.ts",
    "test/wal/faults.test.ts",
  ],
  setupFiles: ["test/support/property-seed.ts"],
});

import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({
  long: ["test/linearizability-twin.test.ts", "test/simulated-register.test.ts"],
});

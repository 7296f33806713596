import { preset } from "../../scripts/check/vitest-preset.js";

// This test expects a warning that a process gives only once.
export default preset({ isolated: ["test/lenient-observe.long.test.ts"] });

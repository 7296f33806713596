import { preset } from "../../scripts/vitest-preset.js";

export default preset({
  long: ["test/waiting-in-line.test.ts"],
});

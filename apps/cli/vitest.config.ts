import { preset } from "../../scripts/vitest-preset.js";

export default preset({
  long: ["test/real-server.test.ts"],
  // Node's readline edits lines only where the terminal can.
  env: { TERM: "xterm" },
});

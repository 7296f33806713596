import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({
  long: [
    "test/certs-command.test.ts",
    "test/expire-and-take.test.ts",
    "test/import-command.test.ts",
    "test/no-server.test.ts",
    "test/real-server.test.ts",
  ],
  // Node's readline edits lines only where the terminal can.
  env: { TERM: "xterm" },
});

import { preset } from "../../scripts/check/vitest-preset.js";

export default preset({
  isolated: [
    "test/atomic/range-warning.test.ts",
    "test/behaviour/abandoned-scans.long.test.ts",
    "test/behaviour/compression.test.ts",
    "test/behaviour/in-memory.test.ts",
    "test/behaviour/moved-directory.test.ts",
    "test/behaviour/write-through.test.ts",
    "test/disk-index/rebuild-memory.long.test.ts",
    "test/golden/later-release.long.test.ts",
  ],
});

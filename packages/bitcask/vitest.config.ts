import { preset } from "../../scripts/vitest-preset.js";

export default preset({
  long: [
    "src/keydir/keydir-model.test.ts",
    "src/keydir/keydir-scale.test.ts",
    "src/keydir/renumbering.test.ts",
    "test/behaviour/cached-reads.test.ts",
    "test/behaviour/full-of-small-values.test.ts",
    "test/behaviour/image-kept.test.ts",
    "test/behaviour/index-image.test.ts",
    "test/maintenance/checkpoint.test.ts",
    "test/maintenance/repair.test.ts",
    "test/crash/crash.test.ts",
    "test/faults/bit-flip.test.ts",
    "test/faults/by-hand.test.ts",
    "test/faults/every-operation.test.ts",
    "test/level/abstract-level-suite.test.ts",
    "test/level/iterator-model.test.ts",
  ],
  isolated: [
    "test/behaviour/abandoned-scans.test.ts",
    "test/behaviour/compression.test.ts",
    "test/behaviour/moved-directory.test.ts",
    "test/behaviour/write-through.test.ts",
    "test/golden/later-release.test.ts",
  ],
});

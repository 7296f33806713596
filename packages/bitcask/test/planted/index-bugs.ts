/** Deliberate bugs in the disk index, each with the test file and title pattern that finds it. */
export const INDEX_BUGS = [
  {
    name: "a run is published before its data is synced",
    file: "src/index/disk/index-flusher.ts",
    before: "log.syncInBackground()",
    after: "undefined",
    foundBy: ["test/disk-index/unsynced.test.ts", "."],
  },
  {
    name: "a merge input is retired before its flush",
    file: "src/engine/merge/merge-step.ts",
    before: "if (created !== undefined) await this.#moveRecords(created);",
    after: "$& await this.#swap(undefined, this.#inputIds);",
    foundBy: ["test/crash/crash.long.test.ts", "disk index.*a merge dropped data"],
  },
  {
    name: "a relocation replaces a newer write",
    file: "src/engine/merge/merge-step.ts",
    before: " || found.sequence !== sequence",
    after: "",
    foundBy: ["test/disk-index/random-use.long.test.ts", "."],
  },
  {
    name: "a tombstone is dropped early",
    file: "src/index/disk/runs/compaction.ts",
    before: " || mayContain(older, key)",
    after: "",
    foundBy: ["test/disk-index/random-use.long.test.ts", "."],
  },
  {
    name: "a level with several tiers becomes levelled",
    file: "src/index/disk/runs/reshaping.ts",
    before: ", ...depths",
    after: "",
    foundBy: ["test/runs/strategies.long.test.ts", "from size-tiered to levelled takes effect"],
  },
  {
    name: "a damaged block reads as an absent key",
    file: "src/index/disk/disk-index.ts",
    before: "throw this.noteFailure(error);",
    after: "this.noteFailure(error); return false;",
    foundBy: ["test/faults/bit-flip.long.test.ts", "with a disk index, plain"],
  },
] as const;

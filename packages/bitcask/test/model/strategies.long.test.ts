/** The model test of the disk index with the other strategies. `TITAN_RUNS` asks for more runs. */
import { describe } from "vitest";
import { TUNINGS } from "../disk-index/tunings.js";
import { testRandomLives } from "./random-lives.js";

const RUNS = 12;

describe.each(["levelled", "size-tiered"] as const)("%s compaction", (strategy) => {
  testRandomLives("disk", [TUNINGS[strategy]], RUNS);
});

describe("a store that is reopened with different compaction settings each time", () => {
  testRandomLives("disk", Object.values(TUNINGS), RUNS);
});

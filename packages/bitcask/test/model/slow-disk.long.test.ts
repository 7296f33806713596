/** The models again, with the paths that a store takes when its reads go to the device. */
import { afterEach, beforeEach, vi } from "vitest";
import { DiskLatency } from "../../src/engine/read/disk-latency.js";
import { RunFiles } from "../../src/index/disk/runs/run-files.js";
import { testAtomicBursts } from "./atomic-bursts.js";
import { testRandomLives } from "./random-lives.js";

beforeEach(() => {
  vi.spyOn(DiskLatency.prototype, "isSlow", "get").mockReturnValue(true);
  vi.spyOn(RunFiles.prototype, "isSlow", "get").mockReturnValue(true);
});
afterEach(() => void vi.restoreAllMocks());

testRandomLives("disk");
testAtomicBursts("disk");

/** The models again, with the paths that a store takes when its reads go to the device. */
import { beforeEach } from "vitest";
import { DiskLatency } from "../../src/engine/read/disk-latency.js";
import { RunFiles } from "../../src/index/disk/runs/run-files.js";
import { testAtomicBursts } from "./atomic-bursts.js";
import { testRandomLives } from "./random-lives.js";

// A spy would record each call with its store, and so exhaust the heap in 10,000 runs.
beforeEach(() => {
  const restores = [DiskLatency, RunFiles].map(({ prototype }) => {
    const original = Object.getOwnPropertyDescriptor(prototype, "isSlow");
    if (original === undefined) throw new Error("the getter isSlow is missing");
    Object.defineProperty(prototype, "isSlow", { get: () => true });
    return () => Object.defineProperty(prototype, "isSlow", original);
  });
  return () => {
    for (const restore of restores) restore();
  };
});

testRandomLives("disk");
testAtomicBursts("disk");

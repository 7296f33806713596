import { expect, test } from "vitest";
import { verdictOf } from "./rescue.js";

const pin = { shard: 0, node: 1, revision: 5, pinnedAtMs: 1, keys: 2 };
const found = { pins: [pin], doubts: [], completedParts: 0, unconfirmedEntries: 0 };

test.each([
  ["the check failed: timed out", [pin, undefined], "unproved"],
  ["the check failed: timed out", [pin], "proved"],
  ["the node runs an older release", [pin, undefined], "proved"],
  ["", [pin, undefined], "proved"],
])(
  "without cross-shard commits, a rescue with the check error %j and shard snapshots %j is %s",
  (unproved, pins, verdict) => {
    expect(verdictOf({ ...found, unproved }, pins).verdict).toBe(verdict);
  },
);

import {
  type BalancerActivity,
  formatActivity,
  type TroubleValue,
  toTrouble,
} from "@titan/platform/status-sentences";
import { expect, test } from "vitest";
import { parseActivity, parseTrouble } from "./sentence-parser.js";

const STOPPED = "the shard has stopped on this node; see the node's log";

test.each<[TroubleValue, string]>([
  [{ kind: "forked-map" }, "the cluster map has a forked history on this node"],
  [
    { kind: "full-disk" },
    "its disk is full (free space is below --min-free-bytes): reads and deletes still work",
  ],
  [
    { kind: "no-descriptors" },
    "it is out of file descriptors: raise its open file limit (ulimit -n)",
  ],
  [{ kind: "cannot-write" }, "it cannot write, so its replicas store nothing new"],
  [{ kind: "slow-disk" }, "its disk is slow, so it leads only groups that have no other leader"],
  [
    { kind: "full-key-memory" },
    "its key memory is at the limit (--max-key-memory): new keys are rejected",
  ],
  [{ kind: "forked-replica", shard: 12 }, "shard 12 has a forked history on this node"],
  [
    { kind: "damaged-replica", shard: 0, reason: "a: b\nc" },
    "shard 0 is damaged on this node: a: b\nc",
  ],
  [
    { kind: "stopped-replica", shard: 1, reason: STOPPED },
    `shard 1 is damaged on this node: ${STOPPED}`,
  ],
  [
    { kind: "unopened-replica", shard: 3, reason: "EIO" },
    "shard 3 cannot be opened on this node: EIO",
  ],
  [
    { kind: "missing-key", peer: "n2" },
    "it lacks the encryption key of node n2, and cannot receive replicas from it: add that key to its --encryption-key-file",
  ],
])("the trouble %j has the words of 0.8.0, and is read back", (value, meaning) => {
  expect(toTrouble(value)).toEqual({ ...value, meaning });
  expect(parseTrouble(meaning)).toEqual({ ...value, meaning });
});

test("an unknown sentence is kept, with its shard", () => {
  expect(parseTrouble("it is odd")).toEqual({ kind: "other", meaning: "it is odd" });
  expect(parseTrouble("shard 2 is odd")).toMatchObject({ kind: "damaged-replica", shard: 2 });
});

const NONE = { stalls: [], blocked: [] };
const FAILED = "add learner: shard 1 (the last step failed: y; z)";

test.each<[string, BalancerActivity]>([
  ["", NONE],
  [
    "everything is in its place",
    { ...NONE, plan: { kind: "in-place", meaning: "everything is in its place" } },
  ],
  [
    "checking for changes",
    { ...NONE, plan: { kind: "checking", meaning: "checking for changes" } },
  ],
  ["waiting: a", { ...NONE, plan: { kind: "wait", reason: "a", meaning: "waiting: a" } }],
  [FAILED, { ...NONE, plan: { kind: "step", failure: "y; z", meaning: FAILED } }],
  [
    "waiting: cannot split: a; stalled: shard 4: slow",
    {
      plan: { kind: "cannot-split", reason: "a", meaning: "waiting: cannot split: a" },
      stalls: [{ kind: "move", shard: 4, meaning: "shard 4: slow" }],
      blocked: [],
    },
  ],
  [
    "stalled: shard 2 is being split; blocked: rebalancing waits for node n2: free some; " +
      "blocked: splitting shards and feature level 12 wait for node n3: repair its disk",
    {
      stalls: [{ kind: "split", shard: 2, meaning: "shard 2 is being split" }],
      blocked: [
        { kinds: ["rebalance"], cause: "rebalancing waits for node n2", remedy: "free some" },
        {
          kinds: ["split", "feature-level"],
          cause: "splitting shards and feature level 12 wait for node n3",
          remedy: "repair its disk",
          remedyKind: "repair",
        },
      ],
    },
  ],
])("the activity %j is read, and written in the same words", (text, activity) => {
  expect(parseActivity(text)).toEqual(activity);
  expect(formatActivity(activity)).toBe(text);
});

import { expect, test } from "vitest";
import type { NodeStatus } from "../features/admin/cluster-status.js";
import { checkMemory } from "./memory-checks.js";

const GIB = 1024 ** 3;
const index = {
  maxMemoryBytes: 2_000,
  levels: [{ bytes: 4 * GIB }],
  compactionBacklogBytes: 2 * GIB,
};
const memory = { maxBytes: GIB, writeBytesPerSecond: 0 };

test.each([
  [{ store: { keys: 1_000, index }, activity: { memory } }, /^$/],
  [{ store: { keyMemoryBytes: 85, maxKeyMemoryBytes: 100 } }, /^$/],
  [{ store: { keyMemoryBytes: 86, maxKeyMemoryBytes: 100 } }, /rejected.*--index disk/],
  [{ store: { keys: 1_001, index } }, /extra disk reads/],
  [{ store: { keys: 1, index: { ...index, compactionBacklogBytes: 3 * GIB } } }, /GiB behind/],
  [
    { activity: { residentBytes: GIB, memory: { ...memory, writeBytesPerSecond: 9 } } },
    /limits writes/,
  ],
])("the memory check of a node with %j gives findings that match %s", (status, expected) => {
  const findings = checkMemory([{ nodeId: "n1", ...status } as unknown as NodeStatus]);
  expect(findings.map(({ meaning, advice }) => `${meaning} ${advice}`).join()).toMatch(expected);
});

import { expect, test } from "vitest";
import { appendResponse, ofType } from "../support/messages.js";
import { PAPER, TestNode } from "../support/test-node.js";

function leader(): TestNode {
  const options = { ...PAPER, maxAppendBytes: 1, maxInflightBytes: 10_000 };
  const node = new TestNode({ id: 1, voters: [1, 2], options });
  node.becomeLeader();
  node.step(appendResponse({ from: 2, to: 1, term: 1, index: 1 }));
  return node;
}

test("a running leader respects a resized flow-control window", () => {
  const node = leader();
  const sends = () =>
    ofType(node.propose("x".repeat(100)), "append-request").flatMap(({ entries }) => entries)
      .length;
  expect([sends(), sends()]).toEqual([1, 1]);
  node.core.setWindows({ maxInflightBytes: 150, maxApplyingBytes: 1 });
  expect(sends()).toBe(0);
  node.step(appendResponse({ from: 2, to: 1, term: 1, index: 3 }));
  expect(node.core.appliedIndex).toBe(3);
});

test("a flow-control window that is too small is refused", () => {
  expect(() => leader().core.setWindows({ maxInflightBytes: 0 })).toThrow(/maxInflightBytes/);
});

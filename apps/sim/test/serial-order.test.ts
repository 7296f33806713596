import { expect, test } from "vitest";
import { findContradiction, type Operation } from "../src/collections/serial-order.js";

/** The state is the text of all appends so far. */
function append(text: string, invokedAt: number, returnedAt = Infinity): Operation<string> {
  return { text, invokedAt, returnedAt, isReadOnly: false, apply: (state) => state + text };
}

function read(text: string, invokedAt: number, returnedAt: number): Operation<string> {
  const apply = (state: string) => (state === text ? state : undefined);
  return { text: `read ${text}`, invokedAt, returnedAt, isReadOnly: true, apply };
}

test.each([
  ["overlapping writes in either order", [append("a", 0, 5), append("b", 1, 4), read("ba", 6, 7)]],
  ["a read before an overlapping write", [append("a", 0, 5), read("", 1, 2), read("a", 3, 4)]],
  ["an unknown write that is late", [append("a", 0), append("b", 1, 2), read("ba", 3, 4)]],
  ["an unknown write that is lost", [append("a", 0), append("b", 0), read("b", 3, 4)]],
])("the serializability checker accepts %s", (_, history) => {
  expect(findContradiction("", history, String)).toBeUndefined();
});

test.each([
  ["a stale read", [append("a", 0, 1), read("", 2, 3)]],
  ["a later write without an earlier one", [append("a", 1, 2), append("b", 3, 4), read("b", 0, 9)]],
  ["a read that goes back", [append("a", 0), read("a", 1, 2), read("", 3, 4)]],
  ["an unknown write before its call", [read("a", 0, 1), append("a", 2)]],
  ["an unknown write that is applied twice", [append("a", 0), read("aa", 1, 2)]],
])("the serializability checker rejects %s", (_, history) => {
  expect(findContradiction("", history, String)).toMatch(/^no order explains.*\n {2}read/);
});

test("the serializability checker abandons an order that overwrites a version before it is read", () => {
  let steps = 0;
  const overwrite = (version: string) => {
    steps++;
    return version;
  };
  const versions = Array.from({ length: 16 }, (_, at) => `v${at}`);
  const history = versions.flatMap((version, at) => [
    { ...append(version, 0, 100), apply: () => overwrite(version) },
    { ...read(version, 2 * at + 1, 2 * at + 2), seen: [version] },
  ]);
  const replaced = (before: string, after: string) => (before === after ? [] : [before]);
  expect(findContradiction("", history, String, replaced)).toBeUndefined();
  expect(steps).toBeLessThan(versions.length ** 3);
  const stale = { ...read("v0", 40, 41), seen: ["v0"] };
  expect(findContradiction("", [...history, stale], String, replaced)).toMatch(/^no order/);
});

import { expect, test } from "vitest";
import { readSelection } from "./selection-message.js";

const bytes = (text: string): Uint8Array => Buffer.from(text, "latin1");
const GRANTED = { from: bytes("in/"), to: bytes("in0") };

function read(...given: [head: string, start?: string, end?: string][]) {
  const parts = given.map(([head, start, end]) => ({
    head: bytes(head),
    start: start === undefined ? undefined : bytes(start),
    end: end === undefined ? undefined : bytes(end),
  }));
  const message = { parts, match: 0, skip: 0, countOnly: false };
  return readSelection(message, GRANTED, (_, problem) => new Error(problem)).parts;
}

test("a part without bounds has those of the part before", () => {
  expect(read(["in/a", "1", "2"], ["in/b"])).toEqual([
    { head: "in/a", from: "1", to: "2" },
    { head: "in/b", from: "1", to: "2" },
  ]);
});

test("no part may leave the range for which permissions were checked", () => {
  expect(read(["in", "/", "0"])).toHaveLength(1);
  expect(() => read(["in", ".", "0"])).toThrow("within the range");
  expect(() => read(["in", "/", "0\0"])).toThrow("within the range");
  expect(() => read(["in/a", "", "z"], ["out/"])).toThrow("within the range");
  expect(() => read(["in/a", "a", ""])).toThrow("before their end");
});

test("the number and size of the parts are limited", () => {
  const heads = (length: number) => Array.from({ length }, (): [string] => ["in/a"]);
  expect(read(["in/", "", "z"], ...heads(999))).toHaveLength(1000);
  expect(() => read(["in/", "", "z"], ...heads(1000))).toThrow("more than 1000");
  expect(() => read(["in/", "", "z".repeat(100_000)], ...heads(999))).toThrow("too long");
});

import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { Output } from "./output.js";
import { StatusLine } from "./status-line.js";

/** What a terminal of so many columns gets. */
async function shownOn(columns: number | undefined, text: string): Promise<string> {
  const stream = new PassThrough();
  const output = new Output(stream);
  const status = new StatusLine(output, columns);
  await status.show(text);
  await status.clear();
  await status.clear();
  await output.flush();
  return String(stream.read() ?? "");
}

const CLEAR = "\r\u001b[K";

test("a status line is updated in place and cleared once", async () => {
  expect(await shownOn(80, "half way")).toBe(`${CLEAR}half way${CLEAR}`);
});

test("a status line is truncated to the terminal's width, or 80 columns by default", async () => {
  expect(await shownOn(5, "half way")).toBe(`${CLEAR}half${CLEAR}`);
  expect(await shownOn(0, "x".repeat(100))).toBe(`${CLEAR}${"x".repeat(79)}${CLEAR}`);
});

test("output that is not a terminal gets no status line", async () => {
  expect(await shownOn(undefined, "half way")).toBe("");
});

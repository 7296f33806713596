import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { linesOf } from "./lines.js";

test.each([
  ["PUT a 1\r\rPUT b 2\r", ["PUT a 1", "", "PUT b 2"]],
  ['PUT a "1\r2"', ['PUT a "1\r2"']],
  ['PUT a "1\r2"\r\nGET a\r', ['PUT a "1\r2"', "GET a"]],
])("CR ends the lines of a script only if nothing else does: %j", async (script, expected) => {
  const lines = [];
  for await (const line of linesOf(Readable.from([Buffer.from(script)]))) lines.push(line);
  expect(lines).toEqual(expected.map((text, at) => ({ number: at + 1, text })));
});

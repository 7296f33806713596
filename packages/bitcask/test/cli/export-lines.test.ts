/** `bitcask load` reads every kind of line that `titan import` reads. */
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { load } from "../../src/cli/load.js";
import { Bench } from "../behaviour/bench-store.js";

async function loaded(text: string): Promise<unknown[]> {
  await using db = await new Bench().open();
  await load(db, Readable.from([Buffer.from(text)]), 10);
  return [...db.view().entriesSync()];
}

test("ttlMs, hex, type, revision and a byte order mark are understood", async () => {
  const line = '\uFEFF{"type":"put","key":{"hex":"6B"},"value":"v","revision":7,"ttlMs":50}\r\n';
  expect(await loaded(line)).toEqual([{ key: "k", value: "v", ttlMs: 50 }]);
});

test.each([
  ['"value":"v","ttlMs":0', "ttlMs is no positive integer"],
  ['"value":"v","ttlMs":1,"expiresAtMs":1', "it has both"],
  ['"value":"v","type":"delete"', "its type is not"],
  ['"value":{"hex":"6"}', "its value is not hexadecimal"],
])("%s is refused", async (fields, message) => {
  await expect(loaded(`{"key":"k",${fields}}`)).rejects.toThrow(`line 1: ${message}`);
});

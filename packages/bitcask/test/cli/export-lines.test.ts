/** `bitcask load` reads every kind of line that `titan import` reads. */
import { Readable } from "node:stream";
import { createEntryReader } from "@titan/kv-common/import-reader";
import { ManualClock } from "@titan/platform/testing";
import { expect, test } from "vitest";
import { load } from "../../src/cli/load.js";
import { StoreFixture } from "../behaviour/store-fixture.js";

async function loaded(text: string): Promise<unknown[]> {
  await using db = await new StoreFixture().open();
  await load(db, createEntryReader({}).read(Readable.from([Buffer.from(text)])), {
    batchEntries: 10,
    clock: new ManualClock(),
  });
  return [...db.view().entriesSync()];
}

test("load accepts ttlMs, hex, type and revision fields, and a byte order mark", async () => {
  const line = '\uFEFF{"type":"put","key":{"hex":"6B"},"value":"v","revision":7,"ttlMs":50}\r\n';
  expect(await loaded(line)).toEqual([{ key: "k", value: "v", ttlMs: 50 }]);
});

test("the progress indicator is shown and then cleared", async () => {
  let nowMs = 0;
  const clock = Object.assign(new ManualClock(), { monotonicMs: () => (nowMs += 100) });
  const shown: string[] = [];
  const entries = createEntryReader({}).read(Readable.from([Buffer.from('{"a":1,"b":2,"c":3}')]));
  await load(undefined, entries, {
    batchEntries: 1,
    clock,
    showStatus: (text) => void shown.push(text),
  });
  expect(shown).toEqual(["2 entries read", ""]);
});

test.each([
  ['"value":"v","ttlMs":0', '"ttlMs" must be a whole number'],
  ['"value":"v","type":"delete"', '"type" must be "put", not "delete"'],
  ['"value":{"hex":"6"}', 'the value "6" is not hex'],
])("load refuses a line with %s", async (fields, message) => {
  await expect(loaded(`{"key":"k",${fields}}`)).rejects.toThrow(`line 1: ${message}`);
});

import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { createEntryReader } from "./create-reader.js";
import type { ImportOptions } from "./records.js";

async function read(input: string | Buffer, options: ImportOptions = {}, size = 65_536) {
  const bytes = Buffer.from(input);
  const chunks = [];
  for (let at = 0; at < bytes.length; at += size) chunks.push(bytes.subarray(at, at + size));
  const entries = [];
  for await (const entry of createEntryReader(options).read(Readable.from(chunks))) {
    entries.push(entry);
  }
  return entries;
}

const MONGO = { keyField: "_id", wholeRecord: true };
const UUID = "00112233-4455-6677-8899-aabbccddeeff";

test.each([
  ['{"$numberInt":"-7"}', "-7"],
  ['{"$numberLong":"9007199254740993"}', "9007199254740993"],
  ['{"$numberDouble":"1.5"}', "1.5"],
  ['{"$numberDecimal":"19.90"}', "19.90"],
  ['{"$symbol":"a"}', "a"],
  [`{"$uuid":"${UUID}"}`, UUID],
  ['{"$binary":{"base64":"ABEiM0RVZneImaq7zN3u/w==","subType":"04"}}', UUID],
  ['{"$type":"04","$binary":"ABEiM0RVZneImaq7zN3u/w=="}', UUID],
  ['{"$binary":{"base64":"/wA=","subType":"00"}}', "\xff\0"],
  ['{"$date":"2024-01-01T01:00:00+01:00"}', "2024-01-01T00:00:00.000Z"],
  ['{"$date":{"$numberLong":"1704067200000"}}', "2024-01-01T00:00:00.000Z"],
  ['{"$date":-1}', "1969-12-31T23:59:59.999Z"],
  ['{"$timestamp":{"t":1704067200,"i":2}}', "1704067200:2"],
])("the ID %s of Extended JSON is a key", async (id, key) => {
  const record = `{"_id":${id}}`;
  const [entry] = await read(record, MONGO);
  expect([entry?.key.toString("latin1"), String(entry?.value)]).toEqual([key, record]);
});

test.each([
  '{"$numberLong":1}',
  '{"$date":"2024-01-01T00:00:00"}',
  '{"$date":{"$numberLong":"9007199254740993"}}',
  '{"$binary":{"base64":"/wA=","subType":"04"}}',
  '{"$binary":{"base64":"*","subType":"00"}}',
  '{"region":"eu","number":1}',
  "{}",
])("the ID %s is refused", async (id) => {
  await expect(read(`{"_id":${id}}`, MONGO)).rejects.toThrow(/^line 1: the key/);
});

test("a binary ID that is not text keeps its bytes, with a warning", async () => {
  const uuid = "ABEiM0RVZneImaq7zN3u/w==";
  const line = (base64: string, subType: string) =>
    `${JSON.stringify({ _id: { $binary: { base64, subType } } })}\n`;
  const input = Buffer.from(line(uuid, "04") + line("YWJj", "00") + line(uuid, "03"));
  const reader = createEntryReader(MONGO);
  const keys = [];
  for await (const { key } of reader.read(Readable.from([input]))) keys.push(key);
  expect(keys).toEqual([Buffer.from(UUID), Buffer.from("abc"), Buffer.from(uuid, "base64")]);
  expect(reader.warnings).toEqual(["line 3: the binary ID is not text, so read its key as bytes"]);
});

test.each(["\n", "\r\n", "\r", "\r\r\n"])("lines that end with %j are counted", async (end) => {
  const lines = ['{"key":"a","value":1}', "", '{"key":"b","value":2}', ""].join(end);
  for (const size of [1, 2, 3, 100]) {
    expect((await read(lines, {}, size)).map(({ line }) => line)).toEqual([1, 3]);
    const invalid = Buffer.from(`${lines}\xff`, "latin1");
    await expect(read(invalid, {}, size)).rejects.toThrow("not UTF-8 near line 4");
  }
});

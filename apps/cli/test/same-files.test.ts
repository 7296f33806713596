import { expect, test } from "vitest";
import { titan } from "./rig.js";

const RECORDS = [
  { key: "a", value: "é" },
  { key: "b", value: "2" },
];
const LINES = RECORDS.map((record) => JSON.stringify(record));

async function pairsAfter(words: string[], stdin: string | Buffer) {
  const { code, stderr, client } = await titan(words, { stdin });
  const stored = [...(await client.stored()).values()];
  const pairs = stored.map(({ key, value }) => [Buffer.from(key), Buffer.from(value)].join("="));
  return { code, stderr, pairs };
}

test.each<[string, string | Buffer, string[]?]>([
  ["an indented array", JSON.stringify(RECORDS, null, 2)],
  ["indented records", RECORDS.map((record) => JSON.stringify(record, null, 2)).join("\n")],
  ["CR line ends", `${LINES.join("\r")}\r`],
  ["joined files with byte order marks", LINES.map((line) => `\uFEFF${line}\n`).join("")],
  ["an object", '{"a":"é","b":2}', ["--format", "object"]],
  ["CSV", "Key;Value\r\na;é\r\nb;2\r\n"],
  [
    "Consul's export",
    '[{"key":"a","flags":0,"value":"w6k="},{"key":"b","flags":0,"value":"Mg=="}]',
  ],
  ["Latin-1", Buffer.from(LINES.join("\n"), "latin1"), ["--encoding", "windows-1252"]],
  ["a table without a header", "é:a\n2:b", ["--columns", "value,key", "--delimiter", ":"]],
  [
    "other fields",
    '{"_id":{"$oid":"a"},"type":"delete","v":"é"}\n{"_id":"b","v":2}',
    ["--key-field", "_id", "--value-field", "v"],
  ],
])("import and batch read %s alike", async (_what, stdin, flags = []) => {
  for (const command of ["import", "batch"]) {
    const expected = { code: 0, stderr: "", pairs: ["a=é", "b=2"] };
    expect(await pairsAfter([command, ...flags], stdin), command).toEqual(expected);
  }
});

test.each([
  JSON.stringify([...RECORDS, { type: "delete", key: "a" }], null, 2),
  "type,key,value,ttlMs\nput,a,1,\n,b,2,60000\ndelete,a,,\n",
])("a batch deletes, without a warning about the repeated key, in %j", async (stdin) => {
  expect(await pairsAfter(["batch"], stdin)).toEqual({ code: 0, stderr: "", pairs: ["b=2"] });
});

test.each([
  ['{"type":"delete"}', '"key" is missing'],
  ['{"type":"delete","key":"a","value":"1"}', 'a "delete" has no field "value"'],
  ["type,key,value\ndelete,a,1", 'line 2: a "delete" has no field "value"'],
  ["type,key,value\nremove,a,", 'line 2: "type" must be "put" or "delete"'],
  ['{"error":"rate limited"}', "use --format object"],
  ['{"k":"a","v":"1"}', "use --format object"],
  ['{"then":[{"type":"put","key":"a","value":"1"}]}', 'inside "then"'],
])("a batch refuses %j", async (stdin, message) => {
  const stderr = expect.stringContaining(message);
  expect(await pairsAfter(["batch"], stdin)).toEqual({ code: 2, stderr, pairs: [] });
});

test("the options of a file are refused with pairs", async () => {
  expect(await pairsAfter(["batch", "a", "1", "--whole-record"], "")).toMatchObject({ code: 2 });
});

test.each([
  ['{"key":"a","value":"1","value":"2"}', "a=2"],
  ['{"key":"a","value":{"hex":"61","hex":"62"}}', 'a={"hex":"61","hex":"62"}'],
  ['{"type":"put","key":5,"value":"v"}', "5=v"],
])("a batch reads %s as an import does", async (stdin, pair) => {
  const imported = await pairsAfter(["import"], stdin);
  expect(imported).toMatchObject({ code: 0, pairs: [pair] });
  expect(await pairsAfter(["batch"], stdin)).toEqual(imported);
});

test.each([
  "key,Type,value\na,book,é\nb,7,2",
  "key,Type,value\na,put,é\nb,delete,2",
  "key,type,Type,value\na,,,é\nb,,,2",
])("a batch names the column that import skips in %j, and the way out", async (stdin) => {
  const pairs = ["a=é", "b=2"];
  expect(await pairsAfter(["import"], stdin)).toMatchObject({ code: 0, pairs });
  const stderr = expect.stringMatching(/"Type" is an ordinary column.* --value-field value/);
  expect(await pairsAfter(["batch"], stdin)).toEqual({ code: 2, stderr, pairs: [] });
  const advised = await pairsAfter(["batch", "--value-field", "value"], stdin);
  expect(advised).toEqual({ code: 0, stderr: "", pairs });
});

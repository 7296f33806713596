import { expect, test } from "vitest";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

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
    ["--format", "consul"],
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
  "Type,Key,Value\r\nPut,a,1\r\nPUT,b,2\r\n Delete ,a\r\n",
  '{"type":"Put","key":"b","value":2}\n{"type":"DELETE","key":"a","value":null}',
])("a batch deletes, without a warning about the repeated key, in %j", async (stdin) => {
  expect(await pairsAfter(["batch"], stdin)).toEqual({ code: 0, stderr: "", pairs: ["b=2"] });
});

test("a list of deletes needs no column for values", async () => {
  const client = testClient();
  await client.seed("a", "1");
  const { code } = await titan(["batch"], { client, stdin: "type,key\nDELETE,a\n" });
  expect([code, (await client.stored()).size]).toEqual([0, 0]);
});

test.each([
  ["type,key\nput,a", 'line 2: "value" is missing'],
  ["action,key,value\ndelete,a,", 'if it says put or delete, name it "type"'],
  ['{"key":"a","value":"1","value":"2"}', '"value" is given twice'],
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
])("a batch and an import name the column in %j, and the way out", async (stdin) => {
  const pairs = ["a=é", "b=2"];
  expect(await pairsAfter(["import"], stdin)).toEqual({
    code: 2,
    stderr: expect.stringMatching(/use titan batch; otherwise skip it with --value-field value/),
    pairs: [],
  });
  const stderr = expect.stringMatching(/"Type" is an ordinary column.* --value-field value/);
  expect(await pairsAfter(["batch"], stdin)).toEqual({ code: 2, stderr, pairs: [] });
  for (const command of ["import", "batch"]) {
    const advised = await pairsAfter([command, "--value-field", "value"], stdin);
    expect(advised).toEqual({ code: 0, stderr: "", pairs });
  }
});

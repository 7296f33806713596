/** The forms of files that `titan records import` reads, or refuses because they could mean two things. */
import { gzipSync } from "node:zlib";
import { openCollection } from "@titan/collections";
import { expect, test } from "vitest";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const SAMPLES = [
  {
    id: 1,
    name: "Ada",
    zip: "01234",
    price: 1.5,
    active: true,
    born: "1815-12-10",
    seenAt: "2027-01-08T10:00:00.000Z",
    tags: ["a"],
    address: { city: "London" },
    note: null,
  },
  { id: 2, name: "Bob", note: "late" },
];

async function load(stdin: string | Uint8Array, flags = "", samples: readonly object[] = SAMPLES) {
  const client = testClient();
  const users = await openCollection(client.other, "users", { key: "id" });
  await users.putMany(samples);
  const words = ["records", "import", "users", ...flags.split(" ").filter(Boolean)];
  const { code, stderr } = await titan(words, { client, stdin });
  return { code, stderr, records: (await users.list()).items.slice(samples.length) };
}

const ZOE = { id: 7, name: "Zoë", zip: "10115" };
const TABLE = "id,name,zip\r\n7,Zoë,10115\r\n";

test.each<[string, string | Uint8Array, string?]>([
  ["JSON lines", JSON.stringify(ZOE)],
  ["an indented array", `\ufeff${JSON.stringify([ZOE], undefined, 2)}`],
  ["CSV", TABLE],
  ["gzip", gzipSync(TABLE)],
  ["UTF-16 with tabs", Buffer.from(`\ufeff${TABLE.replaceAll(",", "\t")}`, "utf16le")],
  ["Windows-1252", Buffer.from(TABLE, "latin1"), "--encoding windows-1252"],
  ["a sheet with a title", "sep=;\nUsers;;\n\nID;Name;ZIP;\n7;Zoë;10115;\n;;;\n"],
  ["a table without a header", "7,Zoë,10115", "--columns id,name,zip"],
])("it reads %s", async (_, input, flags) => {
  expect(await load(input, flags)).toMatchObject({ code: 0, records: [ZOE] });
});

test.each([
  ["price", " 12.50 ", { price: 12.5 }],
  ["price", "1.2345E+03", { price: 1234.5 }],
  ["price", "0.125", { price: 0.125 }],
  ["price", "1.234,5", { price: 1234.5 }, "--decimal comma"],
  ["price", "1.234", { price: 1234 }, "--decimal comma"],
  ["price", "1,234.5", { price: 1234.5 }, "--decimal point"],
  ["price", "", {}],
  ["price", "free", { price: "free" }, "--types price=string"],
  ["name", "", { name: "" }],
  ["name", "true", { name: "true" }],
  ["note", "", { note: null }],
  ["Active", "FALSE", { active: false }],
  ["born", "2000-02-29", { born: "2000-02-29" }],
  ["Seen at", "2027-01-08 12:00+02:00", { seenAt: "2027-01-08T10:00:00.000Z" }],
  ["tags", '"[""x"",1]"', { tags: ["x", 1] }],
  ["address.city", "Rome", { address: { city: "Rome" } }],
  ["No. of pets", "2", { "No. of pets": "2" }, "--types *=string"],
  ["colour", "red", { colour: "red" }],
])("the column %s reads %j as %j", async (column, cell, fields, flags = "") => {
  const { records, stderr } = await load(`id;${column}\n7;${cell}\n`, flags);
  expect(records, stderr).toEqual([{ id: 7, ...fields }]);
});

test.each([
  ["id;price\n7;1,5", "--decimal"],
  ["id;price\n7;1.234", "--decimal"],
  ["id;price\n7;1.5", "--decimal", "--decimal comma"],
  ["id;price\n7;$5", "takes a number"],
  ["id;price\n7;0x10", "takes a number"],
  ["id;price\n7;9007199254740993", "would be rounded"],
  ["id;zip\n7;1.23457E+11", "a spreadsheet seems to have rounded"],
  ["id;active\n7;maybe", "true or false"],
  ["id;born\n7;01/02/2024", "2027-01-31"],
  ["id;born\n7;2023-02-29", "2027-01-31"],
  ["id;seenAt\n7;2027-01-08 12:00", "offset"],
  ["id;tags\n7;a,b", "takes JSON"],
  ["id;floor\n7;3", '--types "floor=number"'],
  ["id;name\n;Zoë", "primary key"],
  ["id;name\n7;Zoë\n7;Zoe", "is not unique"],
  ["id;address;address.city\n7;;Rome", "is a part of"],
  ["name\nZoë", 'header with "id"'],
  ["id\n7", '--types names "age"', "--types age=number"],
  [Buffer.from(TABLE, "latin1"), "--encoding"],
  ['{"id":7,"name":"a","name":"b"}', "given twice"],
  ['{"id":7,"big":[12345678901234567890]}', "would be rounded"],
  ['{"id":"7"}', "another key than 7"],
  ['{"id":7,"big":1e999}', "Infinity"],
  ['{"users":[{"id":7}]}', "primary key"],
  ['[[7,"Zoë"]]', "JSON object"],
])("it refuses %j, and names the cause", async (input, cause, flags = "") => {
  expect(await load(input, flags)).toEqual({
    code: 2,
    stderr: expect.stringContaining(cause),
    records: [],
  });
});

test("in an empty collection, the user names the types of the columns that may not be text", async () => {
  const table = "id,name,zip,active\n7,Zoë,01234,true\n";
  const types = "id=number,zip=string,active=boolean";
  expect((await load(table, "", [])).stderr).toContain(`--types "${types}"`);
  expect((await load(table, `--types ${types}`, [])).records).toEqual([
    { ...ZOE, zip: "01234", active: true },
  ]);
});

test("JSON is stored as it is written, with a warning where it differs from the existing records", async () => {
  const { records, stderr } = await load('{"id":7,"price":"5","nmae":"Zoë"}');
  expect(records).toEqual([{ id: 7, price: "5", nmae: "Zoë" }]);
  expect(stderr).toMatch(/"price" has another type.*"nmae" is new/s);
});

const ADA = { id: "a", name: "Ada", address: { city: "London", zip: "N1" } };

async function loadOver(stdin: string, ...flags: string[]) {
  const client = testClient();
  const users = await openCollection(client.other, "users", { key: "id" });
  await users.put(ADA);
  const { code, stderr } = await titan(["records", "import", "users", ...flags], { client, stdin });
  return { code, stderr, records: (await users.list()).items };
}

test.each([
  ["id,name\nb,Bob\na,Eva\n", "address"],
  ["id,name,address.city\na,Eva,Rome\n", "address.zip"],
  ['{"id":"a","address":{}}', "name"],
  ['{"id":"a","name":"Eva","address":{"city":"Rome"}}', "address.zip"],
])("%j would remove the stored field %s, which needs --replace", async (input, field) => {
  const stderr = expect.stringContaining(`"a" of 'users' would lose its field "${field}"`);
  for (const flags of [[], ["--dry-run"], ["--accept-loss"]])
    expect(await loadOver(input, ...flags)).toEqual({ code: 2, stderr, records: [ADA] });
  const { code, records } = await loadOver(input, "--replace");
  expect([code, records[0]]).toEqual([0, expect.objectContaining({ id: "a" })]);
  expect(records[0]).not.toHaveProperty(field);
});

test("an empty cell is a stated value, and a new record needs no further columns", async () => {
  expect((await loadOver("id,name,address\na,Eva,\n")).records).toEqual([{ id: "a", name: "Eva" }]);
  expect((await loadOver("id,name\nb,Bob\n")).records).toEqual([ADA, { id: "b", name: "Bob" }]);
});

test("a row without a key, such as one with totals, is refused where keys are strings too", async () => {
  for (const key of ["", " "])
    expect(await loadOver(`id,name\nb,Bob\n${key},Total\n`)).toMatchObject({
      code: 2,
      records: [ADA],
    });
});

test("text is stored unchanged, even if it could be a date or the label of a total", async () => {
  expect((await load("id,since\nTotal,01/02/2027\n", "", [])).records).toEqual([
    { id: "Total", since: "01/02/2027" },
  ]);
});

test("a row that is repeated exactly is stored once", async () => {
  const { code, records } = await load("id,name\n7,Zoë\n8,Max\n7,Zoë\n");
  expect([code, records]).toMatchObject([0, [{ id: 7, name: "Zoë" }, { id: 8 }]]);
});

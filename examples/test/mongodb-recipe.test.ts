/** The recipe "A MongoDB collection", with each type that `mongoexport` writes. */
import { readFileSync, writeFileSync } from "node:fs";
import { Readable } from "node:stream";
import { Bitcask } from "@titan/bitcask";
import { expect, onTestFinished, test } from "vitest";
import { writeDocPrograms } from "../scripts/doc-programs.mjs";

const { file, code } = writeDocPrograms("mongodb", ["docs/recipes.md"])
  .map(({ file }) => ({ file, code: readFileSync(file, "utf8") }))
  .find(({ code }) => code.includes("function importPosts("))!;
const body = code
  .slice(0, code.lastIndexOf("\n}\n") + 3)
  .replace(/^await using db.*/m, "export async function make(db) {");
writeFileSync(file, `${body}return { posts, importPosts };\n}`);

const ADA = "65a1b2c3d4e5f60718293a4b";

async function setUp() {
  const db = await Bitcask.open(":memory:");
  onTestFinished(() => db.close());
  const { posts, importPosts } = await (await import(file)).make(db);
  const load = (...lines: string[]) =>
    importPosts(Readable.from([Buffer.from(lines.join("\r\n"))]));
  return { posts, load, importPosts };
}

function post(id: string, date: string, more = ""): string {
  return `{"_id":${id},"author":{"$oid":"${ADA}"},"created":{"$date":${date}}${more}}`;
}

test("IDs and dates of every form are usable in an index, also after a second import", async () => {
  const { posts, load } = await setUp();
  const uuid = '{"$binary":{"base64":"ABEiM0RVZneImaq7zN3u/w==","subType":"04"}}';
  const lines = [
    `\uFEFF${post(uuid, '"2024-03-01T10:00:00.5Z"')}`,
    post('{"$numberLong":"9007199254740993"}', '{"$numberLong":"-86400000"}'),
    "",
    post(`{"$oid":"${ADA}"}`, '{"$numberLong":"1704067200000"}'),
  ];
  await load(...lines);
  await load(...lines);
  const { items } = await posts.by.author.list({ prefix: [ADA] });
  expect(items).toEqual([
    { _id: "9007199254740993", author: ADA, created: new Date("1969-12-31") },
    { _id: ADA, author: ADA, created: new Date("2024-01-01") },
    {
      _id: "00112233-4455-6677-8899-aabbccddeeff",
      author: ADA,
      created: new Date("2024-03-01T10:00:00.500Z"),
    },
  ]);
  expect(await posts.by.author.count({ prefix: [ADA], gte: new Date("2024-02-01") })).toBe(1);
});

test("fields that the schema does not name are kept and converted, at any depth", async () => {
  const { posts, load } = await setUp();
  const values: [unknown, unknown][] = [
    [{ $numberInt: "0" }, 0],
    [{ $numberLong: "-5" }, -5],
    [{ $numberDouble: "1.5E+300" }, 1.5e300],
    [{ $numberDecimal: "19.90" }, "19.90"],
    [{ $binary: { base64: "/w==", subType: "00" } }, "/w=="],
    [{ at: { $date: { $numberLong: "0" } } }, { at: new Date(0) }],
    [null, null],
  ];
  const list = JSON.stringify(values.map(([exported]) => exported));
  await load(post('"a"', '"2024-01-01T00:00:00Z"', `,"list":${list}`));
  expect((await posts.get("a")).list).toEqual(values.map(([, stored]) => stored));
});

test.each([
  ["9007199254740993", /"views" may have lost digits/],
  ['{"$numberDouble":"NaN"}', /NaN/],
])("the number %s, which would change, is refused", async (json, message) => {
  const { posts, load } = await setUp();
  const line = post('"a"', '"2024-01-01T00:00:00Z"', `,"views":${json}`);
  await expect(load(line)).rejects.toThrow(message);
  expect(await posts.count()).toBe(0);
});

const VALID = post('"a"', '"2024-01-01T00:00:00Z"');

test.each([
  ["an indented document", JSON.stringify(JSON.parse(VALID), undefined, 2)],
  ["a repeated _id", VALID],
  ["an array", `[${VALID}]`],
  ["a document that does not fit the schema", '{"_id":"b"}'],
  ["NaN", post('"b"', '"2024-01-01T00:00:00Z"', ',"views":{"$numberDouble":"NaN"}')],
  ["infinity", post('"b"', '"2024-01-01T00:00:00Z"', ',"views":{"$numberDouble":"-Infinity"}')],
])("the error for %s names its line", async (_what, text) => {
  const { load } = await setUp();
  await expect(load(VALID, "", text)).rejects.toThrow("line 3 is not one valid document");
});

test.each(["utf8", "latin1", "utf16le"] as const)(
  "text in %s is stored unchanged if that is UTF-8, and otherwise refused",
  async (encoding) => {
    const { posts, importPosts } = await setUp();
    const id = "Grüner\u2028Tee";
    const mark = encoding === "latin1" ? "" : "\uFEFF";
    const bytes = Buffer.from(mark + post(`"${id}"`, '"2024-01-01T00:00:00Z"'), encoding);
    const importing = importPosts(Readable.from([...bytes].map((byte) => Buffer.of(byte))));
    if (encoding === "utf8") await importing;
    else await expect(importing).rejects.toThrow(/^line 1 .*utf-8/);
    expect((await posts.get(id))?._id).toBe(encoding === "utf8" ? id : undefined);
  },
);

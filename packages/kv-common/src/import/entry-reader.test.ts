import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import { SeededRandom, seedFrom } from "@titan/platform/testing";
import { expect, test, vi } from "vitest";
import { EntryReader } from "./entry-reader.js";
import { checkJson, type ImportOptions, InputError } from "./index.js";
import { JsonScanner } from "./json-scanner.js";

const seed = seedFrom(process.env, 1);
const RUNS = Number(process.env["TITAN_RUNS"] ?? 200);
type Pair = [string, string];

async function read(input: string | Buffer, options: ImportOptions = {}, size = 65_536) {
  const bytes = Buffer.from(input);
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
  }
  const reader = new EntryReader(options);
  const pairs: Pair[] = [];
  for await (const { key, value } of reader.read(chunks())) {
    pairs.push([Buffer.from(key).toString(), Buffer.from(value).toString()]);
  }
  return { pairs, warnings: reader.warnings };
}

test.each<[string, string, ImportOptions?]>([
  [
    '{"a":9007199254740993,"b":1.10,"c":{ "n": [1e400, " x "] }}',
    'a,9007199254740993,b,1.10,c,{"n":[1e400," x "]}',
  ],
  ['{"Key":12345678901234567890,"Value":true,"ttl_ms":null}', "12345678901234567890,true"],
  ['{"__proto__":"a","header":"b","red":{"hex":"ff"}}', '__proto__,a,header,b,red,{"hex":"ff"}'],
  ['{"key":"a","value":"b"}', "key,a,value,b", { format: "object" }],
  ['{"id":7,"n":1.0}', '7,{"id":7,"n":1.0}', { keyField: "id", wholeRecord: true }],
  ['[{"key":"a","flags":0,"value":"abcd"}]', "a,abcd", { valueField: "value" }],
  ['[{"LockIndex":0,"Key":"dir/","Flags":0,"Value":null}]', "dir/,", { format: "consul" }],
  ['{"key":"YQ==","mod_revision":2,"value":"Yg=="}', "a,b", { format: "etcd" }],
  ['{"key":"a","colour":{"hex":"336633"}}', 'a,{"hex":"336633"}', { valueField: "colour" }],
  [
    '{"name":"a","value":{"base64":"YQ=="}}',
    'a,{"base64":"YQ=="}',
    { keyField: "name", valueField: "value" },
  ],
  ['name,"Price\n(EUR)",id\r\ntea,3,a', "a,3", { keyField: "id", valueField: "Price (EUR)" }],
  ['"Price\r\n(EUR)";id\n3;a', "a,3", { keyField: "id", valueField: "Price (EUR)" }],
  ['"A list of\nkey,value\npairs"\nkey,value\na,1', "a,1"],
  ['"Notes\nkey;value\nend",x\nkey,value\na,1', "a,1"],
  ['{"kvs":[{"key":"YQ==","mod_revision":"2","value":"Yg=="}],"count":"1"}', "a,b"],
  ['{"id":1,"ID":2,"_id":3,"v":4}', "1,4", { keyField: "id", valueField: "v" }],
  ['{"header":{"revision":1}}', ""],
  [
    '{"key":"YQ","value":{"hex":"62"}}',
    "a,b",
    { format: "jsonl", keyEncoding: "base64", valueEncoding: "base64" },
  ],
  ['\uFEFF[["a","1"]]\n\uFEFF[["b","2"]]', "a,1,b,2"],
])("the import reader parses %s", async (input, expected, options) => {
  expect((await read(input, options)).pairs.join()).toBe(expected);
});

test("the import reader decodes an explicitly named encoding", async () => {
  const { pairs } = await read(Buffer.from('{"\xe9":"\x80"}', "latin1"), { encoding: "cp1252" });
  expect(pairs).toEqual([["é", "€"]]);
});

test.each<[RegExp, string | Buffer, ImportOptions?]>([
  [/no field "flags".*--format consul/, '[{"key":"a","flags":0,"value":"abcd"}]'],
  [/no field "mod_revision".*--format etcd/, '{"key":"abcd","value":"abcd","mod_revision":1}'],
  [/"value" is missing/, '[{"key":"a","flags":0}]', { format: "consul" }],
  [/bytes or JSON; add --value-field/, '{"id":"a","value":{"hex":"61"}}', { keyField: "id" }],
  [
    /bytes or JSON; omit --value-field/,
    '{"key":"a","value":{"hex":"61"}}',
    { valueField: "value" },
  ],
  [/the key must be a string/, '{"id":{"hex":"61"}}', { keyField: "id", wholeRecord: true }],
  [/"value" is given twice/, '{"key":"a","value":"1","value":"2"}'],
  [/"value" is given twice/, '{"key":"a","value":"1","Value":"2"}'],
  [/"id" is given twice/, '{"ID":1,"Id":2}', { keyField: "id", wholeRecord: true }],
  [/not seconds/, '{"key":"a","value":"","expiresAtMs":2000000000}'],
  [/^line 1: the column "note" would not be imported.*--value-field/, "key,value,note\na,1,x"],
  [/^line 4: the row has 3 cells/, '"i\nd",value\na,1\nb,1,5', { keyField: "id" }],
  [/^line 1: "key" is missing.*--key-field/, '{"id":1}\n{"id":2}'],
  [/--format object/, '{"name":"a","key":"b"}'],
  [/inside "data"/, '{"data":[{"key":"a","value":"b"}]}'],
  [/^line 1, entry 2: "value" is missing/, '[{"key":"a","value":""},{"key":"b"}]'],
  [/^line 2: .*truncated/, '[\n["a","b"]'],
  [/^line 3: not JSON/, '[{\n"key":"a"\n"value":"b"}]'],
  [/^line 1: not JSON/, '{"key":"a","value":"b"\n{"key":"c","value":"d"}'],
  [/after the comma/, '{"a":"b",}'],
  [/surrogate/, '{"a":"\\ud800"}'],
  [/nested/, "[".repeat(20_000)],
  [/^the input is not UTF-8 near line 2/, Buffer.from('{\n"\xe9":1}', "latin1")],
  [/gzip data is truncated/, gzipSync('{"a":"b"}').subarray(0, -3)],
  [/spreadsheet/, "PK\x03\x04"],
  [/UTF-16 without a byte order mark.*--encoding/, Buffer.from("key,value\na,1", "utf16le")],
  [/UTF-16 without a byte order mark.*--encoding/, Buffer.from('{"a":1}', "utf16le").swap16()],
])("the import reader refuses invalid input: %s", async (message, input, options) => {
  await expect(read(input, options)).rejects.toThrow(message);
});

test("the import reader warns about an empty input", async () => {
  expect((await read("")).warnings).toEqual([expect.stringContaining("no entries")]);
});

test("accepted repeats of a key share one warning", async () => {
  const { warnings } = await read('{"a":1,"a":2,"a":3}', { acceptLoss: true });
  expect(warnings).toEqual([expect.stringContaining("line 1, entry 2 and 1 more: the key occurs")]);
});

test.each<[string, string, ImportOptions?]>([
  ['{"key":"YQ==","value":"","lease":7}', "lease is not imported", { format: "etcd" }],
  ['{"header":{"revision":1},"kvs":[{"key":"YQ==","value":""}],"more":true}', "incomplete"],
  ['{"header":{"revision":1},"kvs":[{"key":"YQ=="}]}', "has no value"],
  ["key\tvalue\na\tMain St\\nOslo", "line 2: backslash escapes"],
  ['[{"key":"a","flags":42,"value":""}]', '"flags" is not imported', { format: "consul" }],
  ['{"id":1,"n":1}\n{"id":1,"n":2}', "not unique", { keyField: "id", wholeRecord: true }],
  ['{"key":"a","value":1}\n{"key":"a","value":2,"sibling":true}', "only the newest sibling"],
  ['{"key":"a","value":1}\n{"key":"a","value":2}', "line 2: the key occurs earlier"],
  ["key,value\na,1\nb,2\na,3", "line 4: the key occurs earlier"],
  [
    '{"key":"a","value":1}\n{"key":"a","value":1,"expiresAtMs":4102444800000}',
    "line 2: the key occurs earlier",
  ],
  [
    '{"key":"a","value":1}\n{"key":"a","value":2,"sibling":true}\n{"key":"a","value":1}',
    "line 3: the key occurs earlier",
    { handlesSiblings: true },
  ],
  ['{"key":"a","value":1,"sibling":true}', "does not follow"],
  ["key,,value\na,,1\nb,x,2", "line 3: column 2 has no heading"],
  ["key,value,expiresAtMs\na,1,1.8E+12", "may be rounded"],
])("the loss in %s is refused, unless it is accepted", async (input, text, options) => {
  await expect(read(input, options)).rejects.toThrow(new RegExp(`${text}.*--accept-loss`));
  const { warnings } = await read(input, { ...options, acceptLoss: true });
  expect(warnings).toEqual([expect.stringContaining(text)]);
});

test.each([
  ["[", '["a","#"],'],
  ["{", '"a":"#",'],
  ['{"header":{"revision":1},"kvs":[', '{"key":"YQ==","value":"#"},'],
])(
  "the import reader streams input that begins with %s, and closes its source when stopped early",
  async (head, item) => {
    let chunks = 0;
    let isClosed = false;
    async function* source(): AsyncGenerator<Uint8Array> {
      try {
        yield Buffer.from(head);
        while (++chunks < 100) yield Buffer.from(item.replace("#", "A".repeat(100_000)));
      } finally {
        isClosed = true;
      }
    }
    const entries = new EntryReader().read(source());
    expect((await entries.next()).done).toBe(false);
    await entries.return(undefined);
    expect(chunks).toBeLessThan(13);
    expect(isClosed).toBe(true);
  },
);

function randomFile(random: SeededRandom): {
  pairs: Pair[];
  bytes: Buffer;
  options: ImportOptions;
} {
  const pick = <Item>(items: readonly Item[]): Item => items[random.nextInt(items.length)] as Item;
  const alphabet = Array.from('a0 "\\{}[],:\n\r\0é😀\uFEFF\uFFFD');
  const text = () => Array.from({ length: random.nextInt(8) }, () => pick(alphabet)).join("");
  const pairs = Array.from(
    { length: random.nextInt(5) },
    (_, n): Pair => [`k${n}${text()}`, text()],
  );
  const base64 = (plain: string) => Buffer.from(plain).toString("base64");
  const records = pairs.map(([key, value]) => ({ key, value }));
  const kvs = pairs.map(([key, value]) => ({
    key: base64(key),
    value: base64(value) || undefined,
  }));
  const etcd = { header: { revision: 1 }, kvs };
  const consul = [pairs.map(([key, value]) => ({ key, flags: 0, value: base64(value) }))];
  const values = pick<readonly unknown[]>([
    records,
    [records],
    [pairs],
    [Object.fromEntries(pairs)],
    [etcd],
    consul,
  ]);
  const json = values.map((value) => JSON.stringify(value, null, pick([0, 1]))).join("\n");
  const file = pick(["", "\uFEFF", "\n "]) + json.replaceAll("\n", pick(["\n", "\r\n"]));
  const utf16 = () => Buffer.from(file.replace(/^\uFEFF?/, "\uFEFF"), "utf16le");
  const bytes = pick([Buffer.from(file), Buffer.from(file), utf16(), utf16().swap16()]);
  const omitsValue = values[0] === etcd && kvs.some(({ value }) => value === undefined);
  const options = values === consul ? ({ format: "consul" } as const) : { acceptLoss: omitsValue };
  return { pairs, options, bytes: random.nextInt(8) === 0 ? gzipSync(bytes) : bytes };
}

test(`every format and encoding reads back at any chunk size (seed ${seed})`, async () => {
  const random = new SeededRandom(seed);
  for (let run = 0; run < RUNS; run++) {
    const { pairs, bytes, options } = randomFile(random);
    assert.deepEqual((await read(bytes, options, 1 + random.nextInt(20))).pairs, pairs);
  }
});

test(`any bytes give the same entries or InputError at any chunk size (seed ${seed})`, async () => {
  const random = new SeededRandom(seed);
  for (let run = 0; run < RUNS; run++) {
    const { bytes, options } = randomFile(random);
    for (let left = run % 10 === 0 ? bytes.length : 1; left > 0; left--) {
      const other = bytes[random.nextInt(bytes.length + 1)] ?? 0;
      bytes[random.nextInt(bytes.length + 1)] = run % 2 === 0 ? random.nextInt(256) : other;
    }
    const outcome = (size?: number) =>
      read(bytes, options, size).catch((error: unknown) => {
        assert.ok(error instanceof InputError, String(error));
        // Corrupt gzip data can fail as text before its checksum is reached.
        return bytes[0] === 0x1f ? "refused" : error.message;
      });
    const [inChunks, whole] = [await outcome(1 + random.nextInt(20)), await outcome()];
    // Invalid text fails its whole chunk, so smaller chunks may name another line, or an earlier fault.
    if (typeof whole === "string" && whole.includes(" near line "))
      assert.equal(typeof inChunks, "string");
    else assert.deepEqual(inChunks, whole);
  }
});

test.each([
  String.raw`{"key":"a\"\u00e9","value":"\\\n","revision":3,"ttlMs":5}`,
  '{"key": {"base64":"/w=="}, "value": "", "expiresAtMs": 1800000000}',
  '{"key":"a","value":"b","ttlMs":1,"expiresAtMs":2}',
  '{"key":"a","value":"b","ttlMs":01}',
  '{"key":"a","value":"b","ttlMs":99999999999999999999}',
  '{"key":"a","value":{"base64":"?"}}',
  '{"key":"a","value":"\t"}',
  String.raw`{"key":"a","value":"\x41"}`,
  String.raw`{"key":"\ud800","value":"b"}`,
])("the import reader parses %s the same whether it arrives whole or in chunks", async (line) => {
  const input = `{"key":"k","value":"v"}\n${line}\r\n${line}\n\n{"key":"k","value":null}`;
  expect(await read(input).catch(String)).toEqual(await read(input, {}, 1).catch(String));
});

test("the import reader parses exported lines after the first without the general JSON scanner", async () => {
  const scan = vi.spyOn(JsonScanner.prototype, "value");
  const input = '{"key":"k","value":"{\\"a\\":1}","expiresAtMs":1800000000000}\n'.repeat(100);
  const { pairs } = await read(input, { format: "jsonl", acceptLoss: true });
  expect([pairs.length, scan.mock.calls.length]).toEqual([100, 1]);
  scan.mockRestore();
});

test("expiresAtMs takes precedence over ttlMs", async () => {
  async function* source(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('{"key":"a","value":"","ttlMs":5,"expiresAtMs":7}');
  }
  const { value } = await new EntryReader().read(source()).next();
  expect(value).toMatchObject({ ttlMs: undefined, expiresAtMs: 7 });
});

test("a large JSON value is validated and minified without being parsed into objects", async () => {
  const items = '{ "a" : "\\" \\\\" },'.repeat(20_000);
  const parse = vi.spyOn(JSON, "parse");
  const { pairs } = await read(`{"k":[${items}1]}`);
  expect(parse.mock.calls.filter(([text]) => text.length > 1_000)).toEqual([]);
  parse.mockRestore();
  expect(pairs).toEqual([["k", JSON.stringify(JSON.parse(`[${items}1]`))]]);
  await expect(read(`{"k":[${items}\n01]}`)).rejects.toThrow(/^line 2: not JSON: unexpected "1]"/);
});

test.each([
  '{"key":"cafe","value":"00"}',
  '{"key":"user:1","value":"Ada"}',
  '{"value": "62", "key": "61"}',
])("the JSON line %s is not decoded unless its format is named", async (line) => {
  for (const options of [{ keyEncoding: "hex" }, { valueEncoding: "base64" }] as const) {
    await expect(read(line, options)).rejects.toThrow(/omit the \w+ option .* --format jsonl/);
  }
});

test.each<[string, ImportOptions]>([
  ['{"key":"61","value":"62"}', { format: "jsonl" }],
  ['{"id":"61","value":"62"}', { keyField: "id" }],
  ['[{"key":"61","value":"62"}]', {}],
  ['{"61":"62"}', {}],
  ["key,value\n61,62", {}],
])("%s is decoded with %j, since it is no export", async (input, options) => {
  const { pairs } = await read(input, { ...options, keyEncoding: "hex", valueEncoding: "hex" });
  expect(pairs).toEqual([["a", "b"]]);
});

test.each([
  ["utf-16le", Buffer.from('{"é":1}', "utf16le")],
  ["utf-16be", Buffer.from('{"é":1}', "utf16le").swap16()],
  ["utf-16", Buffer.from('\uFEFF{"é":1}', "utf16le").swap16()],
])("--encoding %s reads UTF-16", async (encoding, bytes) => {
  expect((await read(bytes, { encoding })).pairs).toEqual([["é", "1"]]);
});

test("an encoding that contradicts the byte order mark is refused", async () => {
  const reading = read('\uFEFF{"é":1}', { encoding: "windows-1252" });
  await expect(reading).rejects.toThrow("--encoding is windows-1252, but the input is UTF-8");
});

test(`checkJson agrees with JSON.parse (seed ${seed})`, () => {
  const random = new SeededRandom(seed);
  const valid = '{"a":[1,-0.5e+3,true,null,{},[]], "b\\u00e9\\n":{"c":"d"}}';
  const alphabet = '{}[],:"\\ \n01e.-ut';
  for (let run = 0; run < 10 * RUNS; run++) {
    const at = random.nextInt(valid.length + 1);
    const inserted = alphabet.charAt(random.nextInt(alphabet.length + 4));
    const text = valid.slice(0, at) + inserted + valid.slice(at + random.nextInt(3));
    const parse = (): unknown => JSON.parse(text);
    if (checkJson(text).faultAt === undefined) assert.doesNotThrow(parse, text);
    else assert.throws(parse, text);
  }
});

test("a mongoexport ObjectId becomes a hex string as a key, and stays JSON in a value", async () => {
  const id = "0123456789abcdef01234567";
  const record = `{"_id":{"$oid":"${id}"}}`;
  const options = { keyField: "_id", wholeRecord: true };
  for (const input of [record, `[${record}]`]) {
    expect(await read(input, options)).toEqual({ pairs: [[id, record]], warnings: [] });
  }
  const { pairs } = await read(record, { keyField: "_id", valueField: "_id" });
  expect(pairs).toEqual([[id, `{"$oid":"${id}"}`]]);
  for (const key of ['{"$oid":7}', `{"$oid":"${id}","more":1}`]) {
    await expect(read(`{"_id":${key}}`, options)).rejects.toThrow("must be a string or a number");
  }
});

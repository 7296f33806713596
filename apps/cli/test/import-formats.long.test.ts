import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { InputError } from "@titan/kv-common/import";
import { createEntryReader } from "@titan/kv-common/import-reader";
import { SeededRandom, seedFrom, VirtualClock } from "@titan/platform/testing";
import { expect, test, vi } from "vitest";
import { titan } from "./rig.js";
import { type TestClient, testClient } from "./test-client.js";

const seed = seedFrom(process.env, 1);
const RUNS = Number(process.env["TITAN_RUNS"] ?? 100);
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const contents = async (client: TestClient): Promise<string> =>
  [...(await client.stored()).values()]
    .map(({ key, value }) => `${text(key)}=${text(value)}`)
    .join(" ");
const run = (flags: string, stdin: string) => titan(`import ${flags}`.trim().split(" "), { stdin });

test.each([
  ["key,value\n007,9223372036854775807\nb,", "", "007=9223372036854775807 b=", /^$/],
  ['sep=;\r\nValue;Key;\r\n;;\r\n1,50;a;\r\n5" disk;b;', "", 'a=1,50 b=5" disk', /^$/],
  ['"Prices, May\n\nkey\tvalue\na\t{"n":1,"m":""}', "", 'a={"n":1,"m":""}', /line 1: skipped/],
  ['key, value\na, "b, c"', "", "a=b, c", /padded/],
  ["key,value,note\na,1,x\nkey,value,note", "--value-field value", "a=1", /line 3: skipped/],
  ["key,value,ttlMs\na,1,6E+04\nTotal,1", "--accept-loss", "Total=1 a=1", /rounded/],
  ["{t}a;1", "--columns key,value", "{t}a=1", /^$/],
  ["id,zip\n1,01", "--key-column id --whole-record", '1={"id":"1","zip":"01"}', /^$/],
  ['id:v:x\n1:"a":', "--key-column id --value-column v --delimiter : --no-quotes", '1="a"', /^$/],
  ['{"key":"YQ==","value":"Yg=="}', "--base64 --format jsonl", "a=b", /^$/],
  ['{"key":"61","value":"62"}', "--hex --format jsonl", "a=b", /^$/],
])("%j is imported with '%s'", async (stdin, flags, expected, warning) => {
  const { code, client, stderr } = await run(flags, stdin);
  expect(stderr).toMatch(warning);
  expect([code, await contents(client)]).toEqual([0, expected]);
});

test.each([
  ["a,1", "", /line 1: expected JSON, or a CSV.*--columns/],
  ["// note\n{}", "", /line 1: remove the comment/],
  ["a;1,5", "--columns key,value", /more than one delimiter/],
  ['key,value\r\na,"x\r\ny"\r\nb,1,5', "", /line 4: the row has 3 cells/],
  ["key,value\nTotal", "", /line 2: .*no cell for "value"/],
  ["key,value\n,1", "", /line 2: the key is empty/],
  ['key,value\na,"x\nb,y', "", /line 2: a quoted cell is not closed/],
  ['key,value\na,"x\nb,"y"', "", /line 2: text follows a closing quote/],
  ["key,value,ttl\na,b,60", "", /unit of the column "ttl"/],
  ["key,value,ttlMs\na,b,60.000", "", /line 2: "ttlMs" must be a whole number/],
  ["key,value,Value\na,b,c", "", /occurs twice/],
  ["{}", "--format object --delimiter ;", /CSV and TSV only/],
  ['{"key":"face","value":"00"}', "--hex", /could be text or hex.*--format jsonl/],
  ['{"key":"user","value":"true"}', "--base64", /could be text or base64/],
  ["key,value\n\n\na,1\n\nb,1,5", "", /line 6: the row has 3 cells/],
  ["{}", "--encoding ansi", /--encoding takes/],
  ['[["a","1"],["","2"]]', "", /line 1, entry 2: .*1 key was written\n/],
])("%j is refused with '%s'", async (stdin, flags, message) => {
  const { code, stderr } = await run(flags, stdin);
  expect(stderr).toMatch(message);
  expect(code).toBe(2);
});

test.each<[("batch" | "txn")[], string]>([
  [["batch"], '{"key":"a","value":"é"}'],
  [["txn"], '{"then":[{"key":"a","value":"é"}]}'],
  [[], "PUT a é"],
])("%j reads gzip and UTF-16, and refuses invalid text", async (words, file) => {
  const stdin = gzipSync(Buffer.from(`\uFEFF${file}\r\n`, "utf16le"));
  const client = testClient();
  const call = vi.spyOn(client, words[0] ?? "put");
  expect((await titan(words, { stdin, client })).code).toBe(0);
  expect(JSON.stringify(call.mock.calls)).toContain(JSON.stringify(Buffer.from("é")));
  const { code, stderr } = await titan(words, { stdin: Buffer.from(file, "latin1") });
  expect([code, stderr]).toEqual([2, expect.stringContaining("not UTF-8 near line 1")]);
});

test.each(["import", "batch"])(
  "%s does not revive a key that expired after its export",
  async (command) => {
    const client = testClient();
    await client.seed("a", "1", 1_000);
    await client.seed("b", "2", 5_000);
    const ports = { clock: new VirtualClock() };
    const { stdout: stdin } = await titan(["export"], { client, ports });
    ports.clock.stall(1_000);
    const stored = await (await titan([command], { stdin, ports })).client.stored();
    expect([...stored.values()].map(({ key, ttlMs }) => [text(key), ttlMs])).toEqual([
      ["b", 4_000],
    ]);
    expect((await titan(["export", "--ttl", "remaining"], { client })).stdout).toContain(
      '"ttlMs":1000}',
    );
  },
);

test("a slow scan or output does not extend expiry times", async () => {
  const clock = new VirtualClock();
  const expiresAtMs = clock.wallMs() + 60_000;
  const client = Object.assign(testClient(), {
    async *scan({ start = Buffer.of() }) {
      const ttlMs = expiresAtMs - clock.wallMs();
      for (const key of ["a", "b", "c"].filter((one) => one >= text(start))) {
        clock.stall(700);
        yield { key: Buffer.from(key), value: Buffer.of(), ttlMs };
      }
    },
  });
  const { stdout } = await titan(["export"], { client, ports: { clock } });
  expect(JSON.parse(`[${stdout.trim().replaceAll("\n", ",")}]`)).toMatchObject(
    ["a", "b", "c"].map((key) => ({ key, value: "", expiresAtMs })),
  );
});

test.each(["--hex", "--base64"])(
  "an export is refused with %s, and is imported unchanged without it",
  async (flag) => {
    const client = testClient();
    await client.seed("cafe", "1234");
    const { stdout } = await titan(["export", flag], { client });
    const refused = await run(flag, stdout);
    expect([refused.code, await contents(refused.client)]).toEqual([2, ""]);
    expect(await contents((await run("", stdout)).client)).toBe("cafe=1234");
  },
);

test.each([
  ["key,value\n", ",", /line 2: the row has more than 250000 cells/],
  ['key,value\na,"', "x", /line 2: the record is too large for .* 1000 bytes/],
  ['{"key":"a","value":[', "{},", /line 1: the record is too large for .* 1000 bytes/],
  ['{"a":"', "é", /line 1: the record is too large/],
])("%j followed by endless %j is refused early", async (head, unit, message) => {
  const client = testClient();
  const limits = (await client.status()).limits;
  client.nodeStatus = { limits: limits && { ...limits, valueBytes: 1_000 } };
  let chunks = 0;
  function* endless(): Generator<string> {
    yield head;
    while (++chunks < 1_000) yield unit.repeat(65_536);
  }
  const ports = { stdin: Readable.from(endless(), { highWaterMark: 1 }) };
  const { code, stderr } = await titan(["import"], { client, ports });
  expect([code, stderr]).toEqual([2, expect.stringMatching(message)]);
  expect(chunks).toBeLessThan(100);
});

async function readTable(bytes: Buffer, size: number): Promise<string[][] | string> {
  const chunks: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += size) chunks.push(bytes.subarray(at, at + size));
  // The random keys may repeat.
  const reader = createEntryReader({ acceptLoss: true });
  const rows: string[][] = [];
  try {
    for await (const { key, value } of reader.read(Readable.from(chunks))) {
      rows.push([text(key), text(value)]);
    }
    return rows;
  } catch (error) {
    assert.ok(error instanceof InputError, String(error));
    return error.message;
  }
}

test(`valid tables round-trip, and damaged ones parse the same at any chunk size (seed ${seed})`, async () => {
  const random = new SeededRandom(seed);
  const pick = (items: readonly string[]): string => items[random.nextInt(items.length)] ?? "";
  const alphabet = Array.from('a0 "",;\t|\\\n\ré😀');
  const cell = () => Array.from({ length: random.nextInt(6) }, () => pick(alphabet)).join("");
  for (let round = 0; round < RUNS; round++) {
    const delimiter = pick([",", ";", "\t", "|"]);
    const quote = (one: string) =>
      /["\r\n]/.test(one) || one.includes(delimiter) ? `"${one.replaceAll('"', '""')}"` : one;
    const rows = Array.from({ length: random.nextInt(5) }, () => [`${cell()}k`, cell()]);
    const lines = [["key", "value"], ...rows].map((row) => row.map(quote).join(delimiter));
    const title = pick(["", "\uFEFF", "Keys, all; May\n\n"]);
    const bytes = Buffer.from(title + lines.join(pick(["\n", "\r\n", "\r", "\n\n"])));
    const size = 1 + random.nextInt(12);
    assert.deepEqual(await readTable(bytes, size), rows);
    bytes[random.nextInt(bytes.length)] = round % 2 ? random.nextInt(256) : 0x22;
    assert.deepEqual(await readTable(bytes, size), await readTable(bytes, bytes.length));
  }
});

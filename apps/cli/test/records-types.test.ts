/** The commands keep dates, bigints, bytes and Temporal's values. */
import { openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import { afterEach, expect, test, vi } from "vitest";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const BIG = 2n ** 70n + 1n;
const INDEXES = { cents: { fields: ["cents"] }, sent: { fields: ["sent"] } } as const;
const invoice = (id: number, cents: bigint) => ({
  id,
  sent: new Date(Date.UTC(2030, 0, id)),
  cents,
  lines: [{ hash: Uint8Array.of(id, 255), salt: Buffer.from("a"), zero: -0 }],
  note: "2030-01-05T00:00:00.000Z",
  imitation: { "#bigint": "5" },
});
const INVOICES = [invoice(1, 900n), invoice(2, BIG), invoice(3, -25n)];

afterEach(() => vi.unstubAllGlobals());

async function setUp(records: readonly object[] = INVOICES) {
  const client = testClient();
  const open = (name: string) =>
    openCollection(client.other, name, { key: "id", indexes: INDEXES });
  const [invoices, copy] = [await open("invoices"), await open("copy")];
  await invoices.putMany(records);
  const run = (words: string | string[], stdin?: string) =>
    titan(typeof words === "string" ? words.split(" ") : words, {
      client,
      ...(stdin && { stdin }),
    });
  const ids = async (query: string): Promise<unknown[]> => {
    const { stdout, stderr, code } = await run(`records list invoices ${query}`);
    expect(code, stderr).toBe(0);
    return stdout.split("\n").flatMap((line) => (line ? [JSON.parse(line).id] : []));
  };
  return { client, invoices, copy, run, ids };
}

test("an export and its import give equal records, also after formatting", async () => {
  const { copy, run } = await setUp();
  const { stdout } = await run("records export invoices");
  const formatted = `[\n${stdout.trim().replaceAll(",", ",\n\t").replaceAll("}\n", "},\n")}]`;
  for (const stdin of [stdout, formatted]) {
    expect(await run("records import copy", stdin)).toMatchObject({ code: 0 });
    expect((await copy.list()).items).toStrictEqual(INVOICES);
  }
});

test("get shows tags, which put takes", async () => {
  const { copy, run } = await setUp();
  const { stdout } = await run("records get invoices 2");
  expect(JSON.parse(stdout)).toMatchObject({
    sent: { "#Date": "2030-01-02T00:00:00.000Z" },
    cents: { "#bigint": `${BIG}` },
    note: "2030-01-05T00:00:00.000Z",
  });
  const { record } = JSON.parse((await run("records get invoices 2 --json")).stdout);
  expect(record).toEqual(JSON.parse(stdout));
  await run(["records", "put", "copy", stdout]);
  expect(await copy.get(2)).toStrictEqual(INVOICES[1]);
});

test("patch keeps the other types, and refuses to replace one by a string or number", async () => {
  const { invoices, run } = await setUp();
  const patch = (json: string) => run(["records", "patch", "invoices", "1", json, "--json"]);
  expect(await patch('{"cents":{"#bigint":"901"}}')).toMatchObject({ code: 0 });
  for (const [json, advice] of [
    ['{"cents":5}', "#bigint"],
    ['{"sent":"2031-01-01T00:00:00Z"}', "#Date"],
    ['{"lines":[{"hash":"Af8="}]}', "lines[0].hash"],
    ['{"sent":{"#Date":"tomorrow"}}', "with its offset"],
  ] as const) {
    const { code, stdout, stderr } = await patch(json);
    expect([code, stdout + stderr]).toEqual([2, expect.stringContaining(advice)]);
  }
  expect(await invoices.get(1)).toStrictEqual(invoice(1, 901n));
});

test("bounds and exact values can be bigints and dates", async () => {
  const { ids } = await setUp();
  expect(await ids("--by cents --gte -100")).toEqual([3, 1, 2]);
  expect(await ids(`--by cents --gt ${BIG - 1n}`)).toEqual([2]);
  expect(await ids(`--by cents --gt ${BIG}`)).toEqual([]);
  expect(await ids(`--by cents ${BIG}`)).toEqual([2]);
  expect(await ids("--by sent --gte 2030-01-02")).toEqual([2, 3]);
  expect(await ids("--by sent --lte 2030-01-02T01:00+01:00")).toEqual([1, 2]);
  expect(await ids("--by sent 2030-01-02T00:00:00Z")).toEqual([2]);
  expect(await ids('--by sent {"#Date":"2030-01-03T00:00:00Z"}')).toEqual([3]);
});

test.each([
  [BIG, `${BIG}`],
  [2n ** 60n, `${2n ** 60n}`],
  [7n, "7"],
  [new Date(0), "1970-01-01T00:00:00Z"],
])("a primary key can be %o", async (id, text) => {
  const { invoices, copy, run } = await setUp([{ id }]);
  expect(await run(`records patch invoices ${text} {"n":1} --json`)).toMatchObject({ code: 0 });
  const { stdout } = await run(`records get invoices ${text}`);
  for (const _ of [1, 2])
    expect(await run("records import copy", stdout)).toMatchObject({ code: 0 });
  expect((await copy.list()).items).toStrictEqual([{ id, n: 1 }]);
  expect(await run(`records delete invoices ${text} --json`)).toMatchObject({ code: 0 });
  expect(await invoices.count()).toBe(0);
});

test("a column takes the type of its field, or the one that --types names", async () => {
  const first = { id: 1, sent: new Date(0), cents: 1n, hash: Uint8Array.of(1), note: "a" };
  const { invoices, copy, run } = await setUp([first, { id: 2, sent: new Date(0).toJSON() }]);
  const table = `id,sent,cents,hash,note\n7,2030-01-05 01:00+01:00,${BIG},Af8=,2030-01-05T00:00:00.000Z`;
  const sent = new Date("2030-01-05");
  const row = { id: 7, sent, cents: BIG, hash: Uint8Array.of(1, 255), note: sent.toJSON() };
  await run("records import invoices", table);
  await run("records import copy --types id=number,sent=Date,cents=bigint,hash=Uint8Array", table);
  expect([await invoices.get(7), await copy.get(7)]).toStrictEqual([row, row]);
});

test.each([
  ["cents", "12.50", "takes an integer"],
  ["cents", "1.234", "takes an integer"],
  ["cents", "1.23457E+11", "rounded"],
  ["sent", "2030-01-05", "with its offset"],
  ["mixed", "2030-01-05T00:00:00Z", '--types "mixed=Date"'],
])("the column %s refuses %s", async (column, cell, advice) => {
  const { run } = await setUp([
    { ...invoice(1, 1n), mixed: new Date(0) },
    { id: 2, mixed: "never" },
  ]);
  const { code, stderr } = await run("records import invoices", `id,${column}\n7,${cell}`);
  expect([code, stderr]).toEqual([2, expect.stringContaining(advice)]);
});

test("Temporal's values survive a runtime without Temporal", async () => {
  const { client, run } = await setUp([]);
  const json = '{"id":1,"sent":{"#Instant":"2030-01-05T00:00:00.000000000Z"},"n":1}\n';
  await run(["records", "put", "invoices", json]);
  const stored = (name: string) => client.other.get(`${name}#r#n:a1`);
  const before = await stored("invoices");
  expect(before).toBeDefined();
  vi.stubGlobal("Temporal", undefined);
  expect(await run('records patch invoices 1 {"n":1}')).toMatchObject({ code: 0 });
  const { stdout } = await run("records export invoices --by sent 2030-01-05T00:00:00Z");
  expect(stdout).toBe(json);
  await run("records import copy", stdout);
  expect([await stored("invoices"), await stored("copy")]).toEqual([before, before]);
  expect(await run("records verify copy")).toMatchObject({ code: 0 });
});

test("the commands on keys copy a value with its types", async () => {
  const { client, run } = await setUp([]);
  const values = client.other.view({ values: "json" });
  await values.put("v/a", invoice(2, BIG));
  const { stdout } = await run("export v/");
  await run("put v/b -", (await run("get v/a")).stdout);
  await values.delete("v/a");
  await run("import -", stdout);
  expect(await values.getMany(["v/a", "v/b"])).toStrictEqual([INVOICES[1], INVOICES[1]]);
});

test("a job is shown with tags", async () => {
  const { client, run } = await setUp([]);
  await (await openQueue(client.other, "mails")).add({ cents: BIG });
  const job = { cents: { "#bigint": `${BIG}` } };
  expect((await run("queue jobs mails")).stdout).toContain(`\t${JSON.stringify(job)}\n`);
  expect(JSON.parse((await run("queue jobs mails --json")).stdout).job).toEqual(job);
});

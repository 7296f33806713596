/** `TITAN_RECORDS=1000000` runs this on a million records and 100,000 jobs. */
import { openCollection } from "@titan/collections";
import { openQueue } from "@titan/collections/queue";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { Gateway } from "../../src/frontends/console/gateway.js";
import { TlsRig } from "../tls/rig.js";
import { Browser } from "./browser.js";

const RECORDS = Number(process.env["TITAN_RECORDS"] ?? 20_000);
const JOBS = RECORDS / 10;
const JOBS_PER_COMMIT = 200;
const OWNERS = ["later", "mails", "users"];
/** A page has 25 rows, and a row may take two reads. */
const MAX_KEYS_READ = 60;
/** A filter by state gives up after 500 other jobs, in reads that double. */
const MAX_KEYS_SKIPPED = 1_000;
/** The search reads 64 keys of each collection and queue. */
const MAX_KEYS_SEARCHED = 70 * OWNERS.length;

const rig = new TlsRig();
afterAll(() => rig.close());

/** The entries at any depth of an answer, and those that it has counted. */
function keysIn(answer: unknown): number {
  if (typeof answer !== "object" || answer === null || answer instanceof Uint8Array) return 0;
  if ("key" in answer || "found" in answer) return 1;
  if ("packed" in answer && answer.packed instanceof Uint8Array) {
    // A packed page begins with its numbers of keys and of rows.
    const page = Buffer.from(answer.packed);
    return page.readUInt32LE(0) + page.readUInt32LE(4);
  }
  const counted = "count" in answer ? Number(answer.count) : 0;
  return Object.values(answer).reduce((sum: number, part) => sum + keysIn(part), counted);
}

/** Counts the keys that the node's handlers return to the console, or that it has them count. */
function meterReads(): { keys: number } {
  const meter = { keys: 0 };
  // oxlint-disable-next-line typescript/unbound-method -- Both are applied to their gateway.
  const { call, stream } = Gateway.prototype;
  vi.spyOn(Gateway.prototype, "call").mockImplementation(async function (this: Gateway, ...args) {
    const answer = await call.apply(this, args);
    meter.keys += keysIn(answer);
    return answer;
  });
  vi.spyOn(Gateway.prototype, "stream").mockImplementation(async function* (
    this: Gateway,
    ...args
  ) {
    for await (const page of stream.apply(this, args)) {
      meter.keys += keysIn(page);
      yield page;
    }
  });
  onTestFinished(() => void vi.restoreAllMocks());
  return meter;
}

function* users(): Generator<{ id: number; city: string }> {
  for (let id = 0; id < RECORDS; id++) yield { id, city: `city-${id % 10}` };
}

test("a page of records or jobs reads only about what it shows", {
  timeout: 120_000 + 3 * RECORDS,
}, async () => {
  const node = await rig.node({ consoleAddr: "127.0.0.1:0", shards: 1 });
  const client = rig.client({ endpoints: [node.address], timeoutMs: 120_000 });
  const indexes = { city: { fields: ["city"] } } as const;
  await (await openCollection(client, "users", { key: "id", indexes })).putMany(users());
  const queue = await openQueue(client, "mails");
  for (let added = 0; added < JOBS; added += JOBS_PER_COMMIT) {
    await client.transaction(async (tx) => {
      for (let at = 0; at < JOBS_PER_COMMIT; at++) await queue.in(tx).add({ to: added + at });
    });
  }
  const later = await openQueue(client, "later");
  for (let added = 0; added < JOBS; added += JOBS_PER_COMMIT) {
    await client.transaction(async (tx) => {
      for (let at = 0; at < JOBS_PER_COMMIT; at++) await later.in(tx).add({}, { delayMs: 1e9 });
    });
  }
  await queue.add({}, { key: "last", delayMs: 3_600_000 });

  const browser = new Browser(node);
  const meter = meterReads();
  const reads: Record<string, number> = {};
  const measure = async <Result>(name: string, page: () => Promise<Result>): Promise<Result> => {
    meter.keys = 0;
    const result = await page();
    reads[name] = meter.keys;
    return result;
  };
  const keyspace = "default";
  const { owners } = await browser.call("listOwners", { keyspace });
  expect(meter.keys).toBeLessThan(MAX_KEYS_SEARCHED);
  expect(owners.map(({ name }) => name)).toEqual(OWNERS);
  const filters = {
    all: {},
    byIndex: { index: "city", equals: ["city-7"] },
    middle: { gte: `${RECORDS / 2}` },
  };
  for (const [name, filter] of Object.entries(filters)) {
    const request = { keyspace, name: "users", filter };
    const { cursor } = await measure(name, () => browser.call("listRecords", request));
    const second = await measure(`${name} 2`, () =>
      browser.call("listRecords", { ...request, cursor }),
    );
    expect(second.rows).toHaveLength(25);
    expect(meter.keys).toBeGreaterThanOrEqual(25);
  }
  const mails = { keyspace, name: "mails" };
  const { cursor } = await measure("jobs", () => browser.call("listJobs", mails));
  const second = await measure("jobs 2", () => browser.call("listJobs", { ...mails, cursor }));
  expect(second.rows).toHaveLength(25);
  for (const only of [{ key: "last" }, { state: "delayed" as const }]) {
    const { rows } = await measure(JSON.stringify(only), () =>
      browser.call("listJobs", { ...mails, ...only }),
    );
    expect(rows).toMatchObject([{ key: "last" }]);
  }
  const delayed = { keyspace, name: "later" };
  await measure("delayed", () => browser.call("listJobs", { ...delayed, state: "delayed" }));
  meter.keys = 0;
  const unfinished = await browser.call("listJobs", { ...delayed, state: "running" });
  expect(unfinished).toEqual({
    rows: [],
    cursor: expect.any(String),
    searchedToMs: expect.any(Number),
  });
  expect(meter.keys).toBeLessThan(MAX_KEYS_SKIPPED);
  process.stdout.write(`Keys read among ${RECORDS} records: ${JSON.stringify(reads)}\n`);
  expect(Object.entries(reads).filter(([, keys]) => keys === 0 || keys > MAX_KEYS_READ)).toEqual(
    [],
  );
});

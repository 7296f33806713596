/** `titan queue`, on the in-memory server. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Bitcask } from "@titan/bitcask";
import { openShared } from "@titan/bitcask/shared";
import { openQueue } from "@titan/collections/queue";
import { expect, onTestFinished, test } from "vitest";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

const ID = "0123456789abcdef0123456789abcdef";
const UNSAFE = "a\n\u001b[2J\u009b\u202e";

async function setUp() {
  const client = testClient();
  const queue = await openQueue(client.other, "q");
  const key = `q~queue{q}#dead#${ID}#000000000001000#0004`;
  await client.seed(key, JSON.stringify(UNSAFE));
  await client.seed(`${key}#error`, UNSAFE);
  const run = (line: string) => titan(["queue", ...line.split(" ")], { client });
  const json = async (line: string) => {
    const { code, stdout, stderr } = await run(`${line} --json`);
    return [code, JSON.parse(stdout + stderr)];
  };
  return { client, queue, run, json };
}

test("stats prints the figures, and writes nothing", async () => {
  const { client, queue, run, json } = await setUp();
  for (const delayMs of [0, 0, 1e9]) await queue.add("job", { delayMs });
  const stats = { due: 2, delayedOrRunning: 1, dead: 1, oldestWaitMs: expect.any(Number) };
  expect(await json("stats q")).toEqual([0, { queue: "q", ...stats }]);
  expect((await run("stats q")).stdout).toMatch(/^DUE.*\n2 +1 +1 +\d/);
  expect(client.methods).not.toContain("txn");
});

test("queue dead escapes the job and its error in text output, and leaves them unchanged in JSON", async () => {
  const { run, json } = await setUp();
  const { stdout } = await run("dead q");
  expect(stdout).toContain(`${ID}\t1970-01-01T00:00:01Z\t4\ta\\n\\x1b[2J`);
  expect(stdout).toMatch(/^[ -~\t]+\n$/);
  expect((await run("dead q --json")).stdout).toMatch(/^[ -~]+\n$/);
  expect(await json("dead q")).toMatchObject([0, { id: ID, job: UNSAFE, error: UNSAFE }]);
});

test("schedules lists each schedule with its next time, escaped in text output", async () => {
  const { queue, run, json } = await setUp();
  expect(await run("schedules q")).toMatchObject({ code: 0, stdout: "" });
  await queue.schedule(UNSAFE, UNSAFE, { cron: "0 9 1 1 *", timeZone: "Asia/Tokyo" });
  const { stdout } = await run("schedules q");
  expect(stdout).toMatch(/^a\\n\S+\t\d{4}-01-01T00:00:00Z\t0 9 1 1 \*\tAsia\/Tokyo\t"a[ -~]+\n$/);
  const nextAt = expect.stringContaining("-01-01T00:00:00");
  expect(await json("schedules q")).toMatchObject([0, { key: UNSAFE, job: UNSAFE, nextAt }]);
});

test.each([
  ["retry", "retried", 1],
  ["discard", "discarded", 0],
])("%s removes a dead letter once", async (action, field, due) => {
  const { queue, json } = await setUp();
  expect(await json(`${action} q ${ID}`)).toEqual([0, { queue: "q", id: ID, [field]: true }]);
  expect(await json(`${action} q ${ID}`)).toEqual([3, { queue: "q", id: ID, [field]: false }]);
  expect(await queue.stats()).toMatchObject({ due, dead: 0 });
});

test("jobs and get show jobs, escaped in text output, and remove and cancel delete them", async () => {
  const { queue, run, json } = await setUp();
  const plain = await queue.add(UNSAFE);
  const id = await queue.add("later", { key: UNSAFE, delayMs: 1e9 });
  const lines = (await run("jobs q")).stdout.split("\n").map((line) => line.split("\t"));
  const [time, escaped] = [expect.stringMatching(/Z$/), expect.stringMatching(/^"?a\\+n[ -~]+$/)];
  expect(lines).toEqual([
    [plain, time, "due", "0", "", escaped],
    [id, time, "delayed", "0", escaped, '"later"'],
    [""],
  ]);
  expect(await json("jobs q --limit 1")).toMatchObject([0, { id: plain, job: UNSAFE }]);
  expect(await json(`get q ${UNSAFE}`)).toEqual(await json("jobs q --state delayed"));
  expect(await json(`remove q ${plain}`)).toEqual([0, { queue: "q", id: plain, removed: true }]);
  expect(await json(`cancel q ${UNSAFE}`)).toMatchObject([0, { cancelled: true, running: false }]);
  for (const line of [`remove q ${plain}`, `cancel q ${UNSAFE}`, `get q ${UNSAFE}`]) {
    expect((await run(line)).code).toBe(3);
  }
  expect(await json("list")).toEqual([0, { queue: "q" }]);
});

test("cancel says that a running attempt continues", async () => {
  const { queue, json } = await setUp();
  await queue.add("job", { key: "k" });
  const stop = new AbortController();
  let result: unknown;
  const handler = async () => {
    stop.abort();
    result = await json("cancel q k");
    throw new Error("failed");
  };
  await queue.work(handler, { signal: stop.signal, onError: () => {} });
  expect(result).toEqual([0, { queue: "q", key: "k", cancelled: false, running: true }]);
  expect(await queue.count()).toBe(0);
});

test("retry --all counts the dead letters", async () => {
  const { run, json } = await setUp();
  expect((await run("retry q --all")).stdout).toBe("OK: Retried 1 dead letter\n");
  expect(await json("retry q --all")).toEqual([0, { queue: "q", count: 0, outdated: 0 }]);
});

test("cancel with --id or --schedule leaves whatever else has the key", async () => {
  const { queue, run, json } = await setUp();
  const id = await queue.add("job", { key: "k" });
  expect((await run("cancel q k --schedule")).code).toBe(3);
  expect(await json(`cancel q k --id ${id}`)).toEqual([
    0,
    { queue: "q", key: "k", id, cancelled: true },
  ]);
  await queue.schedule("k", "job", { cron: "@daily" });
  expect((await run(`cancel q k --id ${id}`)).code).toBe(3);
  expect(await json("cancel q k --schedule")).toMatchObject([0, { cancelled: true }]);
});

test("an outdated dead letter is retried only with --force", async () => {
  const { client, run, json } = await setUp();
  const queue = await openQueue(client.other, "q", { backoffMs: [] });
  const id = await queue.add("job", { key: "k" });
  const stop = new AbortController();
  await queue.work(() => Promise.reject(new Error("failed")), {
    signal: stop.signal,
    onError: () => stop.abort(),
  });
  await queue.cancel("k");
  expect((await run("retry q --all")).stdout).toContain("1 dead letter, and left 1 outdated");
  expect(await json("dead q")).toMatchObject([0, { id, key: "k", isOutdated: true }]);
  expect(await run(`retry q ${id}`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("is outdated"),
  });
  expect(await json(`retry q ${id} --force`)).toMatchObject([0, { retried: true }]);
});

test.each([
  ["holds", Bitcask.open, false],
  ["shares", openShared, true],
])(
  "--store works beside a program that %s the store",
  async (_, open, mayWrite) => {
    const folder = await mkdtemp(join(tmpdir(), "titan-queue-"));
    onTestFinished(() => rm(folder, { recursive: true }));
    const run = (line: string) => titan(["queue", ...line.split(" "), "--store", folder]);
    const db = await open(folder);
    const queue = await openQueue(db, "q");
    const ids = [await queue.add("first", { key: "k" }), await queue.add("second")];
    expect((await run("list")).stdout).toBe("q\n");
    expect((await run("get q k")).stdout).toContain(ids[0]);
    const { code } = await run("cancel q k");
    expect([code === 0, await queue.count()]).toEqual([mayWrite, mayWrite ? 1 : 2]);
    await db.close();
    expect((await run(`remove q ${ids[1]}`)).code).toBe(0);
    expect((await run("jobs q")).stdout).not.toContain(ids[1]);
  },
  60_000,
);

test.each(["stats q", "schedules q", "dead q", `retry q ${ID}`, `discard q ${ID}`])(
  "%s creates no queue",
  async (line) => {
    const { client, json } = await setUp();
    await client.other.admin.createKeyspace("other");
    expect(await json(`${line} --keyspace other`)).toEqual([3, { queue: "q", found: false }]);
    expect((await client.stored("other")).size).toBe(0);
  },
);

test.each([
  ["discard q", 2, "needs the ID"],
  [`dead q ${ID}`, 2, "takes no ID"],
  ["show q", 2, "dead, retry or discard"],
  ["list q", 2, "takes no name"],
  ["jobs", 2, "needs the name"],
  ["get q", 2, "needs the key"],
  [`retry q ${ID} --all`, 2, "not both"],
  ["retry q --all --force", 2, "only with the ID"],
  [`cancel q k --id ${ID} --schedule`, 2, "not both"],
  ["discard q --all", 2, "takes no --all"],
  ["dead q --state due", 2, "takes no --state"],
  [`stats ${UNSAFE}`, 2, "a queue's name"],
  [`retry q ${UNSAFE}`, 3, "has no dead letter"],
])("a wrong argument is explained (%#)", async (line, exitCode, text) => {
  const { code, stderr } = await (await setUp()).run(line);
  expect([code, stderr]).toEqual([exitCode, expect.stringContaining(text)]);
  expect(stderr).toMatch(/^[ -~\n]+$/);
});

test("a queue of a newer format is refused with its code", async () => {
  const { client, json } = await setUp();
  await client.seed("q~queue{q}#format", '{"format":2}');
  expect(await json("stats q")).toMatchObject([1, { error: { code: "COLLECTION_UNSUPPORTED" } }]);
});

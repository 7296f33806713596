/** Commands that change the keys of a collection. */
import { openQueue } from "@titan/collections/queue";
import { expect, test } from "vitest";
import { titan } from "./rig.js";
import { type TestClient, testClient } from "./test-client.js";

const RECORD = "users#r#s:ada";
const MARK = "users#unverified";
const BYPASS = "--bypass-collections";
const WARNING = 'call rebuild() on "users"';
const DELETE = `{"type":"delete","key":"${RECORD}"}`;

async function withCollection(): Promise<TestClient> {
  const client = testClient();
  await client.seed("users#definition", '{"format":1,"indexes":[]}');
  await client.seed("users#i#age.1#n:a1#s:ada", "#s:ada");
  await client.seed(RECORD, "1");
  return client;
}

const WRITES = [
  [`put ${RECORD} 2`, ""],
  [`delete ${RECORD}`, ""],
  ["delete --prefix users#r", ""],
  ["delete --prefix users#i#age", ""],
  [`cas ${RECORD} 2 --if-present`, ""],
  [`increment ${RECORD}`, ""],
  [`expire ${RECORD} 1h`, ""],
  [`persist ${RECORD}`, ""],
  ["take users#r", ""],
  [`batch other 1 ${RECORD} 2 users#r#s:bob 3`, ""],
  ["batch", DELETE],
  ["txn", `{"then":[${DELETE}]}`],
];

test.each([
  ...WRITES,
  ["put users#definition {}", ""],
  ["delete --prefix users#", ""],
  ["delete --prefix use", ""],
  ["take --start a --reverse", ""],
  ["take use --hold 1s", ""],
  ["txn", `{"otherwise":[${DELETE}]}`],
  [`lock ${RECORD} -- true`, ""],
  ["bench --prefix users#r#s:", ""],
])("%s is refused, and changes nothing", async (line, stdin) => {
  const client = await withCollection();
  const before = await client.stored();
  const { code, stderr } = await titan(line.split(" "), { client, stdin });
  expect([code, stderr]).toEqual([
    2,
    expect.stringMatching(/collection "users".*titan records.*--bypass-collections/),
  ]);
  expect(await client.stored()).toEqual(before);
});

test.each(["mails", "{shop}mails"])("the keys of the queue %s are refused too", async (name) => {
  const client = testClient();
  await (await openQueue(client.other, name)).add("hello");
  const keys = [...(await client.stored()).keys()].map((hex) => Buffer.from(hex, "hex").toString());
  for (const words of [
    ...keys.map((key) => ["delete", key]),
    ["delete", "--prefix", name],
    ["take", ""],
  ]) {
    const { code, stderr } = await titan(words, { client });
    expect([code, stderr]).toEqual([2, expect.stringContaining(`the queue "${name}"`)]);
  }
  expect((await client.stored()).size).toBe(keys.length);
});

test("other keys are written as before, also if a definition cannot be read", async () => {
  const client = await withCollection();
  expect((await titan(["put", "users", "1"], { client })).code).toBe(0);
  expect(client.methods).toHaveLength(1);
  const failure = { code: "CLIENT_TIMEOUT", message: "no answer", outcome: "not-applied" } as const;
  client.failures.push(failure);
  expect((await titan(["put", "issue#12", "1"], { client })).code).toBe(0);
  client.failures.push(failure);
  expect((await titan(["put", RECORD, "2"], { client })).code).toBe(4);
  expect((await titan(["delete", "--prefix", "issue"], { client })).code).toBe(0);
});

test("take looks only at the keys that it can reach", async () => {
  const client = await withCollection();
  await Promise.all(Array.from({ length: 1_100 }, (_, at) => client.seed(`job:${at}`, "")));
  expect((await titan(["take", ""], { client })).stdout).toBe("job:0\t\n");
});

test.each(WRITES)(
  "with the bypass, %s on a collection's key warns once, and marks the collection as modified directly",
  async (line, stdin) => {
    const client = await withCollection();
    const { code, stdout, stderr } = await titan([...line.split(" "), BYPASS, "--json"], {
      client,
      stdin,
    });
    expect([code, JSON.parse(stderr)]).toEqual([0, { warning: expect.stringContaining(WARNING) }]);
    expect(stdout).not.toContain("rebuild");
    expect(await client.storedValue(MARK)).toHaveLength(0);
  },
);

test.each([
  ["put other#r#s:a 1", "", 0, 4],
  ["put word#definition 1", "", 0, 4],
  ["delete users#r#s:bob", "", 3, 3],
  [`cas ${RECORD} 2 --if-absent`, "", 6, 3],
  ["txn", `{"then":[{"type":"get","key":"${RECORD}"}],"otherwise":[${DELETE}]}`, 0, 3],
  ["delete --prefix users#", "", 0, 0],
  ["delete --prefix use", "", 0, 0],
  ["take users# --limit 10", "", 0, 0],
])("%s neither warns nor adds a key", async (line, stdin, exitCode, keyCount) => {
  const client = await withCollection();
  const { code, stderr } = await titan([...line.split(" "), BYPASS], { client, stdin });
  expect([code, (await client.stored()).size]).toEqual([exitCode, keyCount]);
  expect(stderr).not.toContain("rebuild");
});

test("the mark does not take the keyspace's default TTL", async () => {
  const client = await withCollection();
  await client.alter.keyspace("default", { defaultTtlMs: 1_000 });
  await titan(["delete", RECORD, BYPASS], { client });
  await client.server.advance(2_000);
  expect(await client.other.has(MARK)).toBe(true);
});

test("deleting the definition warns about the records that remain", async () => {
  const client = await withCollection();
  expect((await titan(["delete", "users#definition", BYPASS], { client })).stderr).toContain(
    WARNING,
  );
  expect((await client.stored()).size).toBe(2);
});

test("a caller who may not read the collection succeeds, with the warning", async () => {
  const client = await withCollection();
  client.keys = () => {
    throw new Error("permission denied");
  };
  const { code, stderr } = await titan(["put", RECORD, "2", BYPASS], { client });
  expect([code, stderr]).toEqual([0, expect.stringContaining(WARNING)]);
  expect(await client.other.has(MARK)).toBe(false);
});

test.each([
  ["unknown", true],
  ["not-applied", false],
] as const)(
  "a write that fails with outcome %s marks the collection as modified directly: %s",
  async (outcome, isMarked) => {
    const client = await withCollection();
    client.failures.push({ code: "CLIENT_TIMEOUT", message: "no answer", outcome });
    await titan(["put", RECORD, "2", BYPASS], { client });
    expect(await client.other.has(MARK)).toBe(isMarked);
  },
);

const ENTRY = "users#i#age.1#n:a1#s:ada";

test.each([
  [RECORD, ENTRY, "users#definition"],
  [RECORD, "users#definition", ENTRY],
  [ENTRY, "users#definition", RECORD],
])(
  "deleting %s, %s and %s removes the collection's modification marker only with the last key",
  async (...keys) => {
    const client = await withCollection();
    const marks: boolean[] = [];
    for (const key of keys) {
      await titan(["delete", key, BYPASS], { client });
      marks.push(await client.other.has(MARK));
    }
    expect(marks).toEqual([true, true, false]);
  },
);

test("a user's key is kept even if it is named like a collection's modification marker", async () => {
  const client = testClient();
  await client.seed(RECORD, "1");
  await client.seed(MARK, "mine");
  await titan(["delete", RECORD, BYPASS], { client });
  expect(await client.other.has(MARK)).toBe(true);
});

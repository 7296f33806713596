/** What an import refuses before its first write, and a dry run likewise. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Interceptor } from "@titan/client";
import { createTestServer } from "@titan/client/testing";
import { VirtualClock } from "@titan/platform/testing";
import { afterAll, expect, test, vi } from "vitest";
import { THREE } from "./cluster-of-three.js";
import { titan } from "./rig.js";
import { type TestClient, testClient } from "./test-client.js";

const scratch = mkdtempSync(join(tmpdir(), "titan-import-checks-"));
afterAll(() => rmSync(scratch, { recursive: true }));

const FIRST = '{"key":"app/first","value":"1"}\n';
const RECORD = '{"key":"users#r#s:ada","value":"old"}\n';
const APPLY = ["--default-ttl", "apply"];

async function expectRefusal(client: TestClient, line: string, message: RegExp, flags: string[]) {
  const path = join(scratch, "input.ndjson");
  writeFileSync(path, FIRST + line);
  for (const mode of [["--dry-run"], []]) {
    const { code, stderr } = await titan(["import", path, ...mode, ...flags], { client });
    expect([code, stderr]).toEqual([2, expect.stringMatching(message)]);
  }
  expect(client.methods).not.toContain("put");
}

test.each([
  [RECORD, /line 2: the collection "users" already has data.*--bypass-collections.*rebuild\(\)/],
  ['{"key":"k","value":"","expiresAtMs":253402300799000}', /line 2: .*more than 100 years/],
  ['{"key":"k","value":"","ttlMs":3153600000001}', /line 2: .*more than 100 years/],
  ['{"key":"k","value":"","expiresAtMs":2000000000}', /line 2: .*not seconds/],
  ['{"key":"app/first","value":"2","sibling":true}', /line 2: only the newest.*--accept-loss/],
])("a file with %s writes nothing", async (line, message) => {
  const client = testClient();
  await client.admin.createKeyspace("shop");
  await client.seed("users#r#s:ada", "new");
  await client.other.keyspace("shop").put("users#r#s:ada", Buffer.from("new"));
  await expectRefusal(client, line, message, []);
  await expectRefusal(client, line, message, ["--keyspace", "shop"]);
});

test("a write quorum is refused for a Raft keyspace", async () => {
  await expectRefusal(testClient(), "", /need a quorum keyspace/, ["--w", "1"]);
});

test("a file with a key outside the user's write grants writes nothing", async () => {
  const client = testClient();
  const grants = [
    { permission: "write", keyspace: "default", prefix: Buffer.from("app/") },
    { permission: "read", keyspace: "*", prefix: Buffer.of() },
    { permission: "write", keyspace: "other", prefix: Buffer.of() },
  ] as const;
  const caller = { mode: "on", isAdmin: false, roles: [{ name: "app", grants }] } as const;
  vi.spyOn(client.access, "whoAmI").mockResolvedValue(caller);
  await expectRefusal(client, '{"key":"k","value":""}', /line 2: .*no permission to write/, []);
});

test("a pipe stops before a collection that has data, unless collections are bypassed", async () => {
  const client = testClient();
  await client.seed("users#r#s:ada", "new");
  const stdin = FIRST + RECORD;
  const refused = await titan(["import"], { client, stdin });
  expect([refused.code, String(await client.storedValue("users#r#s:ada"))]).toEqual([2, "new"]);
  expect(refused.stderr).toContain("1 key was written");
  const { code, stderr } = await titan(["import", "--bypass-collections"], { client, stdin });
  expect([code, String(await client.storedValue("users#r#s:ada"))]).toEqual([0, "old"]);
  expect(stderr).toContain('rebuild() on "users"');
  expect(await client.other.has("users#unverified")).toBe(true);
});

test("only plain keys take the keyspace's default TTL, and every key keeps its own", async () => {
  const client = testClient();
  client.cluster = { ...THREE, featureLevel: 12 };
  await client.alter.keyspace("default", { defaultTtlMs: 600_000 });
  await client.seed("users#r#s:ada", "new");
  const more = [
    { key: "users#definition", value: '{"format":1}' },
    { key: "users#r#s:bob", value: "", ttlMs: 5_000 },
    { key: "mail~queue{mail}#format", value: "1" },
    { key: "word#definition", value: "plain" },
  ];
  const stdin = FIRST + RECORD + more.map((entry) => JSON.stringify(entry)).join("\n");
  const { code, stderr } = await titan(["import", "--bypass-collections", ...APPLY], {
    client,
    stdin,
  });
  expect(code, stderr).toBe(0);
  const stored = [...(await client.stored()).values()];
  expect(Object.fromEntries(stored.map(({ key, ttlMs }) => [String(key), ttlMs]))).toStrictEqual({
    "app/first": 600_000,
    "mail~queue{mail}#format": undefined,
    "users#definition": undefined,
    "users#r#s:ada": undefined,
    "users#r#s:bob": 5_000,
    "users#unverified": undefined,
    "word#definition": 600_000,
  });
});

test("a permanent key is refused in a keyspace with a default TTL, and stays permanent with skip", async () => {
  const client = testClient();
  client.cluster = { ...THREE, featureLevel: 12 };
  await client.seed("k", "v");
  await client.alter.keyspace("default", { defaultTtlMs: 600_000 });
  await expectRefusal(client, "", /line 1: .*--default-ttl skip.*--default-ttl apply/, []);
  const { stdout: stdin } = await titan(["export"], { client });
  expect((await titan(["import"], { client, stdin })).code).toBe(2);
  expect((await titan(["import", "--default-ttl", "skip"], { client, stdin })).code).toBe(0);
  expect(await client.other.getEntry("k")).toMatchObject({ revision: 2 });
  expect((await client.other.getEntry("k"))?.ttlMs).toBeUndefined();
});

test("a quorum keyspace cannot skip its default TTL", async () => {
  const client = testClient();
  await client.admin.createKeyspace("carts", { quorum: true, defaultTtlMs: 600_000 });
  const into = ["--keyspace", "carts"];
  for (const flags of [into, [...into, "--default-ttl", "skip"]])
    await expectRefusal(client, "", /line 1: .*pass --default-ttl apply/, flags);
  expect((await titan(["import", ...into, ...APPLY], { client, stdin: FIRST })).code).toBe(0);
});

test("an import whose keys may expire late fails, unless that is accepted", async () => {
  const clock = new VirtualClock();
  await using server = createTestServer({ clock: "stopped" });
  const slow: Interceptor = async (_call, next) => {
    await next();
    clock.advance(2_000);
  };
  const openClient = async () =>
    server.client({ keys: "bytes", values: "bytes", interceptors: [slow] });
  const stdin = JSON.stringify({ key: "k", value: "v", expiresAtMs: clock.wallMs() + 600_000 });
  const run = (flag: string) => titan(["import", flag], { stdin, ports: { clock, openClient } });
  const { code, stderr } = await run("--json");
  expect([code, JSON.parse(stderr).error.code]).toEqual([1, "EXPIRY_LATE"]);
  expect(await run("--accept-loss")).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("may expire late"),
  });
});

test("below feature level 12, a collection's key is refused where it would take a default TTL", async () => {
  const client = testClient();
  client.cluster = THREE;
  await client.alter.keyspace("default", { defaultTtlMs: 600_000 });
  await expectRefusal(client, RECORD, /below feature level 12/, APPLY);
  await expectRefusal(client, "", /below feature level 12/, ["--default-ttl", "skip"]);
  expect((await titan(["import"], { client, stdin: RECORD })).code).toBe(2);
  expect((await client.stored()).size).toBe(0);
  expect((await titan(["import", ...APPLY], { client, stdin: FIRST })).code).toBe(0);
});

test("an import that fails within a collection says how to repeat it", async () => {
  const { stderr } = await titan(["import"], { stdin: `${RECORD}oops\n` });
  expect(stderr).toContain("add --bypass-collections");
});

test("a collection in another keyspace is no obstacle", async () => {
  const client = testClient();
  await client.admin.createKeyspace("copy");
  await client.seed("users#r#s:ada", "new");
  const outcome = await titan(["import", "--keyspace", "copy"], { client, stdin: RECORD });
  expect(outcome).toMatchObject({ code: 0, stderr: "" });
});

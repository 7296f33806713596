import { describe, expect, test, vi } from "vitest";
import { type Stage, titan } from "./rig.js";
import { testClient } from "./test-client.js";

async function start(prefix: string, stage: Stage = {}) {
  const client = testClient();
  for (const name of ["distkv", "kvstore"])
    await titan(["keyspace", "create", name, "--quorum"], { client });
  return (line: string, more: Stage = {}) =>
    titan(`${prefix} ${line}`.split(" ").filter(Boolean), { client, ...stage, ...more });
}

describe("--compat distkv", () => {
  test("provides the commands, output and exit codes of distkv", async () => {
    const run = await start("--compat distkv");
    expect(await run("get k")).toMatchObject({ code: 0, stdout: "Key 'k' not found\n" });
    for (const value of ["-5", "-"]) {
      expect(await run(`-consistency=ALL put k ${value}`)).toMatchObject({ code: 0, stderr: "" });
      expect((await run("--consistency one get k")).stdout).toBe(`Key: k\nValue: ${value}\n`);
    }
    expect(await run("batch a 1 b -2")).toMatchObject({ code: 0, stderr: "" });
    expect((await run("get b --raw")).stdout).toBe("-2");
    for (const line of [
      "delete a",
      "delete a",
      "get a --raw",
      "-consistency=all status",
      "help",
      "-h",
    ])
      expect([line, (await run(line)).code]).toEqual([line, 0]);
    for (const line of [
      "put k",
      "batch a 1 b",
      "nonsense",
      "-consistency=most get k",
      "-timeout",
      "-tls-enabled=maybe status",
    ])
      expect([line, (await run(line)).code]).toEqual([line, 1]);
    expect((await run("-keyspace=none get k")).code).toBe(1);
  });

  test("translates the connection's flags", async () => {
    const run = await start("", { env: { TITAN_COMPAT: "distkv" } });
    expect((await run("get k")).opened).toEqual([
      { endpoints: ["localhost:8080"], timeoutMs: 5000 },
    ]);
    expect(
      (await run("-server h:1 -timeout=1m30s -tls-enabled=true -tls-ca-file=ca get k")).opened,
    ).toEqual([
      {
        endpoints: ["h:1"],
        timeoutMs: 90_000,
        credentials: {
          TITAN_TLS_ENABLED: "true",
          TITAN_TLS_CA_FILE: "ca",
          TITAN_TLS_SERVER_NAME: "localhost",
        },
      },
    ]);
    const plain = await run("-tls-enabled=false -tls-ca-file=ca get k");
    expect(plain.opened[0]?.credentials).toBeUndefined();
    expect(plain.stderr).toContain("-tls-ca-file has no effect without -tls-enabled");
  });

  test("connects to localhost for :PORT, and reports flags that it cannot apply", async () => {
    const run = await start("--compat distkv");
    expect((await run("-server :1 get k")).opened[0]?.endpoints).toEqual(["localhost:1"]);
    expect((await run("batch a 1 -consistency all")).stderr).toContain("before the command");
    const env = { TITAN_TLS_INSECURE_SKIP_VERIFY: "true" };
    expect(await run("-tls-enabled -tls-insecure-skip-verify=false get k", { env })).toMatchObject({
      code: 1,
      opened: [],
      stderr: expect.stringContaining("unset the variable"),
    });
  });

  test("passes the consistency level to the SDK", async () => {
    const client = testClient();
    const view = testClient();
    vi.spyOn(client, "keyspace").mockReturnValue(view);
    const [put, get] = [vi.spyOn(view, "put"), vi.spyOn(view, "get")];
    await titan("--compat distkv -consistency=all put k v".split(" "), { client });
    await titan("--compat distkv -consistency=one get k".split(" "), { client });
    expect(put.mock.lastCall?.[2]).toMatchObject({ consistency: "all" });
    expect(get.mock.lastCall?.[1]).toMatchObject({ consistency: "one" });
  });
});

test("--compat titan-kv opens the shell at -address", async () => {
  const run = await start("--compat titan-kv");
  const { stdout, opened } = await run("-address h:1", { stdin: "PUT k two words\nGET k\nQUIT\n" });
  expect(stdout).toBe("OK: Stored key 'k'\nValue: two words\nGoodbye!\n");
  expect(opened[0]?.endpoints).toEqual(["h:1"]);
  expect((await run("get k")).opened[0]?.endpoints).toEqual(["localhost:50051"]);
  expect((await run("get k", { env: { TITAN_ENDPOINTS: "e:1" } })).opened[0]?.endpoints).toEqual([
    "e:1",
  ]);
});

test("--compat kvstore selects its keyspace", async () => {
  const run = await start("");
  await run("--compat=kvstore put k v");
  expect([(await run("get k")).code, (await run("get k --keyspace kvstore")).stdout]).toEqual([
    3,
    "v",
  ]);
});

describe("without --compat", () => {
  test("--consistency may precede the command", async () => {
    const run = await start("--keyspace distkv");
    expect((await run("--consistency all put -- k --compat")).code).toBe(0);
    expect((await run("--consistency=one get k")).stdout).toBe("--compat");
    expect((await run("--consistency most get k")).stderr).toContain("'most' is invalid");
  });

  test.each([
    ["-address h:1", "is --endpoint. It is accepted before the command with --compat titan-kv"],
    ["-server=h:1 get k", "is --server. It is accepted before the command with --compat distkv"],
    ["--compat kvstore --address h:1", "--compat titan-kv"],
    ["--compat redis get k", "titan-kv, kvstore or distkv, not 'redis'"],
  ])("the command line %s of another product gets an explanatory error", async (line, message) => {
    expect(await titan(line.split(" "))).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(message),
    });
  });
});

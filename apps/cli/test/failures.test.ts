import { Writable } from "node:stream";
import { describe, expect, test } from "vitest";
import { titan } from "./rig.js";
import { type ClientErrorInit, type TestClient, testClient } from "./test-client.js";

const DOWN: ClientErrorInit = {
  code: "CLIENT_UNAVAILABLE",
  outcome: "not-applied",
  message: "cannot connect to 127.0.0.1:7420 (connect ECONNREFUSED 127.0.0.1:7420)",
};

function failing(...failures: ClientErrorInit[]): TestClient {
  const client = testClient();
  client.failures.push(...failures);
  return client;
}

describe("failed calls", () => {
  test("an unreachable server gives exit code 4, its address, and how to start one", async () => {
    const { code, stdout, stderr } = await titan(["get", "k"], { client: failing(DOWN) });
    expect([code, stdout]).toEqual([4, ""]);
    expect(stderr).toContain("127.0.0.1:7420");
    expect(stderr).toContain("npm start");
    expect(stderr).toContain("--endpoint");
  });

  test("a write with an unknown outcome gives exit code 5, and advice to check before retrying", async () => {
    const client = failing({ ...DOWN, code: "CLIENT_TIMEOUT", outcome: "unknown" });
    const { code, stderr } = await titan(["put", "k", "v"], { client });
    expect(code).toBe(5);
    expect(stderr).toContain("may or may not have been applied");
  });

  test.each([
    [{ code: "CLIENT_TIMEOUT" as const }, 4, "--timeout"],
    [{ code: "CLIENT_OVERLOADED" as const, reason: "OVERLOADED" }, 4, "Retry shortly"],
    [{ code: "CLIENT_INVALID_ARGUMENT" as const, reason: "VALUE_TOO_LARGE" }, 1, "titan status"],
    [{ code: "CLIENT_RESOURCE_EXHAUSTED" as const, reason: "DISK_FULL" }, 1, "Free space"],
    [
      { code: "CLIENT_FAILED_PRECONDITION" as const, reason: "NOT_A_COUNTER" },
      1,
      "decimal integer",
    ],
    [{ code: "CLIENT_UNAVAILABLE" as const, reason: "STORE_FAILED" }, 4, "restart"],
    [{ code: "CLIENT_ABORTED" as const }, 130, ""],
  ])("%j exits with %i and advice", async (failure, expected, advice) => {
    const client = failing({ outcome: "not-applied", message: "it failed", ...failure });
    const { code, stderr } = await titan(["put", "k", "v"], { client });
    expect(code).toBe(expected);
    // Who was asked is named where nobody answered.
    expect(stderr).toContain(expected === 4 ? "it failed (127.0.0.1:7420)\n" : "it failed\n");
    expect(stderr).toContain(advice);
  });

  test("are JSON with --json, on standard error", async () => {
    const client = failing({ ...DOWN, reason: "STORE_FAILED" });
    const { code, stdout, stderr } = await titan(["--json", "get", "k"], { client });
    expect([code, stdout]).toEqual([4, ""]);
    expect(JSON.parse(stderr)).toEqual({
      error: {
        code: "CLIENT_UNAVAILABLE",
        reason: "STORE_FAILED",
        outcome: "not-applied",
        exitCode: 4,
        message: DOWN.message,
        advice: expect.stringContaining("restart"),
      },
    });
  });

  test("an unexpected error is reported as a bug, never as a usage error", async () => {
    const ports = { openClient: () => Promise.reject(new TypeError("x is not a function")) };
    const { code, stderr } = await titan(["get", "k"], { ports });
    expect(code).toBe(1);
    expect(stderr).toContain("x is not a function");
    expect(stderr).toContain("report it");
  });

  test("the connection is closed after both success and failure", async () => {
    const { client } = await titan(["get", "k"], { client: failing(DOWN) });
    expect(client.closeCount).toBe(1);
  });
});

describe("usage errors", () => {
  test("suggest the closest valid spelling", async () => {
    const { code, stderr } = await titan(["putt", "k", "v"]);
    expect(code).toBe(2);
    expect(stderr).toContain("unknown command 'putt'");
    expect(stderr).toContain("Did you mean put?");
  });

  test("help for an unknown command reports that it does not exist", async () => {
    const { code, stdout, stderr } = await titan(["help", "frob"]);
    expect([code, stdout]).toEqual([2, ""]);
    expect(stderr).toBe("titan: unknown command 'frob'; titan help lists the commands\n");
  });

  test("are JSON with --json, even when nothing else could be parsed", async () => {
    const { stderr } = await titan(["--json", "--bogus", "get", "k"]);
    expect(JSON.parse(stderr).error).toMatchObject({ code: "USAGE", exitCode: 2 });
  });

  test.each(["5", "0s", "-1s", "abc", "999999999d"])("--timeout %s is refused", async (timeout) => {
    expect((await titan(["get", "k", `--timeout=${timeout}`])).code).toBe(2);
  });
});

describe("help and version", () => {
  test("go to standard output and exit with 0", async () => {
    expect(await titan(["--version"])).toMatchObject({ code: 0, stdout: "9.9.9\n", stderr: "" });
    const help = await titan(["--help"]);
    expect(help.code).toBe(0);
    for (const command of [
      "put",
      "get",
      "delete",
      "scan",
      "batch",
      "cas",
      "increment",
      "status",
      "members",
      "shards",
      "leave",
      "transfer",
      "balancer",
    ]) {
      expect(help.stdout).toContain(`  ${command}`);
    }
    const forPut = await titan(["help", "put"]);
    expect(forPut.stdout).toContain("Usage: titan put <key> <value> [options]");
    expect((await titan(["put", "--help"])).stdout).toBe(forPut.stdout);
  });
});

describe("choosing endpoints", () => {
  const opened = async (words: readonly string[], endpoints?: string): Promise<unknown> =>
    (await titan([...words, "get", "k"], { env: { TITAN_ENDPOINTS: endpoints } })).opened[0];

  test("the option overrides the environment variable, which overrides the default", async () => {
    const timeoutMs = 5_000;
    expect(await opened([])).toEqual({ endpoints: ["127.0.0.1:7420"], timeoutMs });
    expect(await opened([], "a:1, b:2")).toEqual({ endpoints: ["a:1", "b:2"], timeoutMs });
    expect(await opened([], " ")).toEqual({ endpoints: ["127.0.0.1:7420"], timeoutMs });
    expect(await opened(["--endpoint", "c:3", "--endpoints", "d:4,e:5"], "a:1")).toEqual({
      endpoints: ["c:3", "d:4", "e:5"],
      timeoutMs,
    });
    expect(await opened(["--timeout", "250ms"])).toMatchObject({ timeoutMs: 250 });
    expect(await opened(["--timeout", "30d"])).toMatchObject({ timeoutMs: 30 * 86_400_000 });
  });
});

describe("colours", () => {
  const stored = async (words: readonly string[], env: Record<string, string>, isTerminal = true) =>
    (await titan([...words, "put", "k", "v"], { env, isTerminal })).stdout;
  const COLOURED = "\u001b[32mOK:\u001b[39m Stored key 'k'\n";
  const PLAIN = "OK: Stored key 'k'\n";

  test("are used only on a terminal, unless overridden", async () => {
    expect(await stored([], {})).toBe(COLOURED);
    expect(await stored([], {}, false)).toBe(PLAIN);
    expect(await stored([], { NO_COLOR: "1" })).toBe(PLAIN);
    expect(await stored([], { NO_COLOR: "" })).toBe(COLOURED);
    expect(await stored([], { TERM: "dumb" })).toBe(PLAIN);
    expect(await stored(["--no-color"], {})).toBe(PLAIN);
    expect(await stored(["--color"], { NO_COLOR: "1" }, false)).toBe(COLOURED);
    expect(await stored([], { FORCE_COLOR: "1" }, false)).toBe(COLOURED);
  });
});

describe("output that cannot be written", () => {
  function broken(code: string): Writable {
    return new Writable({
      write(_chunk, _encoding, done) {
        done(Object.assign(new Error(`${code}: broken`), { code }));
      },
    });
  }

  async function manyKeys(): Promise<TestClient> {
    const client = testClient();
    const value = Buffer.alloc(100, "x");
    await client.other.batch(
      Array.from({ length: 10_000 }, (_, index) => ({ type: "put", key: `key-${index}`, value })),
    );
    return client;
  }

  test("a closed pipe ends a scan early, silently and with exit code 0", async () => {
    let given = 0;
    const client = await manyKeys();
    const scan = client.scan.bind(client) as unknown as () => AsyncGenerator;
    const counted = Object.assign(client, {
      async *scan() {
        for await (const entry of scan()) {
          given += 1;
          yield entry;
        }
      },
    }) as unknown as TestClient;
    const { code, stderr } = await titan(["scan"], {
      client: counted,
      ports: { stdout: broken("EPIPE") },
    });
    expect([code, stderr]).toEqual([0, ""]);
    expect(given).toBeLessThan(10_000);
  });

  test("a closed pipe ends a scan that is waiting for the server", async () => {
    const client = testClient();
    await client.seed("k", "v");
    const scan = client.scan.bind(client);
    const stalling = Object.assign(client, {
      async *scan(options: Parameters<typeof scan>[0]) {
        yield* scan(options);
        client.server.delay(1_000);
        yield* scan(options);
      },
    }) as unknown as TestClient;
    const ports = { stdout: broken("EPIPE") };
    const { code, stderr } = await titan(["scan"], { client: stalling, ports });
    expect([code, stderr]).toEqual([0, ""]);
  });

  test.each([
    ["backup verify /no/such/backup", 1, "cannot read"],
    ["backup verify /no/such/backup --timeout 5s", 1, "cannot read"],
    ["get missing --json", 3, ""],
  ])("%s keeps its exit code if the output pipe is closed", async (line, exitCode, message) => {
    const { code, stderr } = await titan(line.split(" "), { ports: { stdout: broken("EPIPE") } });
    expect([code, stderr]).toEqual([exitCode, expect.stringContaining(message)]);
  });

  test("a scan that fails after its first line exits with an error, even if the output pipe is closed", async () => {
    const client = testClient();
    await client.seed("k", "v");
    const scan = client.scan.bind(client);
    const failing = Object.assign(client, {
      async *scan(options: Parameters<typeof scan>[0]) {
        yield* scan(options);
        throw new Error("no second page");
      },
    }) as unknown as TestClient;
    const ports = { stdout: broken("EPIPE") };
    const { code, stderr } = await titan(["scan"], { client: failing, ports });
    expect([code, stderr]).toEqual([1, expect.stringContaining("no second page")]);
  });

  test("a full disk is a failure with a message", async () => {
    const ports = { stdout: broken("ENOSPC") };
    const { code, stderr } = await titan(["scan"], { client: await manyKeys(), ports });
    expect(code).toBe(1);
    expect(stderr).toContain("cannot write the output: ENOSPC");
  });
});

test.each([
  ["get k", { reason: "NO_LEADER" }, "`titan doctor`"],
  ["get k --endpoint db.example:7420", {}, "Check the address"],
  ["get k", { metadata: { layer: "dns", lookup: "pending" } }, "every DNS server"],
  ["keyspace drop jobs", { outcome: "unknown" }, "check with `titan keyspaces`"],
  ["put k v", { reason: "DISK_FULL", message: "at --max-hint-bytes" }, "Start the nodes"],
] as const)("the advice for %s fits %j", async (line, fields, advice) => {
  const client = testClient();
  const usual = { code: "CLIENT_UNAVAILABLE", outcome: "not-applied", message: "no" } as const;
  client.failures.push({ ...usual, ...fields });
  expect((await titan(line.split(" "), { client })).stderr).toContain(advice);
});

test("an empty prefix, as from an unset variable, deletes nothing", async () => {
  const { code, stderr, client } = await titan(["delete", "--prefix", ""]);
  expect([code, client.methods]).toEqual([2, []]);
  expect(stderr).toContain("would delete every key");
});

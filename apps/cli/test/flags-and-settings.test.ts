import { expect, test } from "vitest";
import { titan } from "./rig.js";
import { testClient } from "./test-client.js";

async function run(line: string, env: Record<string, string> = {}) {
  const client = testClient();
  await client.other.admin.createKeyspace("x");
  await client.seed("a", "1");
  await client.seed(Uint8Array.of(255), "1");
  return titan(line.split(" "), { client, env });
}

test.each<[string, string, Record<string, string>?]>([
  ["get a --consistency all", "only a majority"],
  ["get a --raw --json", '{"warning":"--raw has no effect with --json"}'],
  ["get ff --raw --hex", "not hex"],
  ["scan --json --base64", "arguments only"],
  ["put 61 - --hex", "not decoded from hex"],
  ["del a --value-encoding hex", "--value-encoding has no effect on 'delete'"],
  ["--keyspace x keyspaces", "--keyspace has no effect on 'keyspaces'"],
  ["batch --base64", "--base64 has no effect on 'batch'"],
  ["completion bash --timeout 1s", "--timeout has no effect on 'completion'"],
  ["put a b --ttl 1s --ttl 2s", "--ttl 2s overrides --ttl 1s"],
  ["get a --server a:1", "--server overrides TITAN_ENDPOINTS", { TITAN_ENDPOINTS: "b:1" }],
  ["get a --token-file t", "--token-file overrides TITAN_TOKEN", { TITAN_TOKEN: "secret" }],
  [
    "get a --tls-ca-file c",
    "--tls-ca-file overrides TITAN_TLS_ENABLED",
    { TITAN_TLS_ENABLED: "0" },
  ],
  ["get a", "turns TLS off", { TITAN_TLS_ENABLED: "false", TITAN_TLS_CA_FILE: "c" }],
])("%s succeeds with the warning %s", async (line, warning, env) => {
  const { code, stderr } = await run(line, env);
  expect(stderr.trimEnd().split("\n")).toEqual([expect.stringContaining(warning)]);
  expect(code).toBe(0);
});

test("options that apply, or repeat the environment, give no warning", async () => {
  const line = "put 61 62 --hex --hex --keyspace x --endpoint a:1 --endpoint b:1";
  expect(await run(line, { TITAN_ENDPOINTS: "a:1, b:1" })).toMatchObject({ code: 0, stderr: "" });
});

test("the shell warns about the options of a line, not about inherited ones", async () => {
  const { stderr } = await titan(["--keyspace", "x"], { stdin: "KEYSPACES\nKEYSPACES --hex\n" });
  expect(stderr).toBe("titan: warning: line 2: --hex has no effect on 'keyspaces'\n");
});

test("settings shows values and sources, and hides the token", async () => {
  const env = { TITAN_ENDPOINTS: "b:1", TITAN_TOKEN: "secret", TITAN_TLS_CA_FILE: "ca.crt" };
  const { stdout } = await run("settings --json --endpoint a:1 --hex --no-color", env);
  expect(stdout).not.toContain("secret");
  expect((JSON.parse(stdout) as { settings: unknown }).settings).toEqual(
    expect.arrayContaining([
      { name: "endpoints", value: "a:1", source: "--endpoints", overrides: "TITAN_ENDPOINTS" },
      { name: "timeout", value: "5000ms", source: "default" },
      { name: "color", value: "false", source: "--no-color" },
      { name: "key-encoding", value: "hex", source: "--hex" },
      { name: "tls-enabled", value: "true", source: "TITAN_TLS_CA_FILE" },
      { name: "token", value: "(hidden)", source: "TITAN_TOKEN" },
    ]),
  );
});

test("with --json, the standard error of a failing command is one object", async () => {
  const words = ["get", "", "--raw", "--json", "--endpoint", "a:1"];
  const { stderr } = await titan(words, { env: { TITAN_ENDPOINTS: "b:1" } });
  expect(JSON.parse(stderr)).toMatchObject({
    error: { code: "USAGE" },
    warnings: ["--raw has no effect with --json"],
  });
});

test("with --json, an option overrides a variable without a warning", async () => {
  const env = { TITAN_ENDPOINTS: "b:1" };
  expect((await titan(["put", "a", "1", "--json", "--endpoint", "a:1"], { env })).stderr).toBe("");
});

test.each<[string, Record<string, string>]>([
  ["delete a", { TITAN_KEYSPACE: "x" }],
  ["del a", { TITAN_KEYSPACE: "x" }],
  ["--json", { TITAN_KEYSPACE: "x" }],
  ["--compat kvstore delete a", { TITAN_KEYSPACE: "x" }],
  ["delete a", { TITAN_TIMEOUT: "1m" }],
  ["delete a", { TITAN_ENDPOINT: "a:1" }],
  ["delete a", { TITAN_ENDPOINT: "a:1", TITAN_ENDPOINTS: "b:1" }],
])("%s is refused with %j, before any call", async (line, env) => {
  const client = testClient();
  const { code, stderr } = await titan(line.split(" "), { client, env, stdin: "DELETE a\n" });
  expect([code, client.methods]).toEqual([2, []]);
  expect(stderr).toContain(`${Object.keys(env)[0]} is not read: use --`);
});

test.each<[string, Record<string, string>]>([
  ["put a b --keyspace x", { TITAN_KEYSPACE: "x" }],
  ["keyspaces", { TITAN_KEYSPACE: "x" }],
  ["get a", { TITAN_KEYSPACE: "" }],
  ["get a", { TITAN_ENDPOINT: "a:1", TITAN_ENDPOINTS: "a:1" }],
  ["completion bash", { TITAN_ENDPOINT: "a:1", TITAN_TIMEOUT: "1m" }],
])("%s runs with %j, which cannot mislead it", async (line, env) => {
  expect(await run(line, env)).toMatchObject({ code: 0, stderr: "" });
});

import assert from "node:assert/strict";
import { resolve } from "node:path";
import { seedFrom } from "@titan/platform/testing";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { flagOf, SETTING_NAMES, variableOf } from "../../model/settings/settings.js";
import { decodeValidText } from "../../model/settings/text-file.js";
import { checkVariableNames } from "./environment.js";
import { type Config, describeSources, loadConfig } from "./load-config.js";
import { ConfigError, type Environment } from "./sources.js";

const FILE = "/etc/titan.json";

interface Input {
  readonly file?: string | Uint8Array;
  readonly env?: Environment;
  readonly args?: readonly string[];
  /** A directory that holds the data of node "old". */
  readonly data?: string;
}

function load({ file, env = {}, args = [], data }: Input): Config {
  const command = loadConfig({
    arguments: file === undefined ? args : ["--config", FILE, ...args],
    environment: env,
    readFile: (path) => {
      if (path === FILE) return decodeValidText(Buffer.from(file ?? ""));
      if (path === `${data}/node.json`) return '{"format":3,"nodeId":"old"}';
      throw new Error("ENOENT");
    },
  });
  assert(command.type === "serve");
  return command;
}

test("each setting records its source, and each override causes a warning", () => {
  const { sources, warnings } = load({
    file: '{"sync":"never","zone":"a","replaceAfter":"60s"}',
    env: { TITAN_SYNC: "interval", TITAN_REPLACE_AFTER: "1m" },
    args: ["--sync=always"],
  });
  expect(describeSources(sources)).toEqual({
    sync: '"always" from --sync',
    zone: `"a" from zone in ${FILE}`,
    replaceAfter: '"1m" from TITAN_REPLACE_AFTER',
  });
  expect(warnings).toEqual([
    `--sync ("always") overrides sync in ${FILE} ("never")`,
    '--sync ("always") overrides TITAN_SYNC ("interval")',
  ]);
});

test.each<[Input, string]>([
  [{ file: '{"replaceAfter":900}' }, "900 has no unit and is read as milliseconds (0.9s)"],
  [{ args: ["--cache-bytes=512"] }, "read as bytes"],
  [{ file: '{"zone":"a",\n"zon\\u0065":"b"}' }, '"zone" is given twice (lines 1 and 2)'],
  [{ file: '{"logLevels":{"raft":"info","raft":"warn"}}' }, '"raft" is given twice'],
  [{ file: '{"dataDir":"here"}' }, resolve("here")],
  [{ args: ["--data-dir=/dev-cluster"], data: "/dev-cluster/n1" }, "/n1 is not used"],
  [{ file: '{"dataDir":"C:\\titan"}' }, "control character"],
  [{ args: ["--data-dir=~/titan"] }, '"~" is not expanded'],
  [{ env: { TITAN_DATA_DIR: "$HOME/titan" } }, "variables are not expanded"],
  [{ env: { TITAN_DATA_DIR: '"/srv"' } }, "the quotes are part of the path"],
  [{ env: { TITAN_DATA_DIR: "/srv\r" } }, "white space"],
  [{ file: "{}", env: { TITAN_CONFIG: "/other" } }, "overrides TITAN_CONFIG"],
  [{ args: ["--config="] }, "no config file is read"],
  [{ env: { TITAN_SYNC_INTERVAL: "1s" } }, "(--sync-interval is set by TITAN_SYNC_INTERVAL)"],
  [{ args: ["--tls-enabled=false", "--tls-cert-file=/c"] }, "all ports use plaintext"],
  [{ args: ["--join-token-file=/t"] }, "no effect without --join"],
  [{ args: ["--merge-dead-bytes=1GiB"] }, "exceeds --data-file-bytes"],
  [{ args: ["--max-client-requests=9000"] }, "exceeds --max-concurrent-requests"],
  [{ args: ["--slow-call-threshold=1s", "--log-level=error"] }, "slow=warn"],
  [{ args: ["--advertise-grpc-addr=0.0.0.0:1"] }, "wildcard"],
  [{ args: ["--root-token-file=/t"], env: { TITAN_ROOT_TOKEN_FILE: "a".repeat(64) } }, "(hidden)"],
])("%j gives one warning", (input, warning) => {
  expect(load(input).warnings).toEqual([expect.stringContaining(warning)]);
});

test("printed defaults, service links and client variables give no warning", () => {
  const { settings } = load({ args: ["--data-dir=/srv"] });
  const env = { TITAN_PORT: "tcp://h:1", TITAN_PEERS_SERVICE_HOST: "h", TITAN_TOKEN_FILE: "t" };
  expect(load({ file: JSON.stringify(settings), env })).toMatchObject({ settings, warnings: [] });
});

test("variables of deployments, clients and tests, which resemble no setting, are allowed", () => {
  const names =
    `IMAGE KEYSPACE PORT HOST TAG TIMEOUT CONTAINER CONTAINER_HOSTNAME ENDPOINTS URL HISTORY
    IN_CONTAINER TOKEN TOKEN_FILE LOCK_KEY LOCK_TOKEN LOCK_RUNS TLS_INSECURE_SKIP_VERIFY VERSION DIR SEED RUNS
    SECONDS STRIDE KILLS THOROUGH PLANT MUTANTS RECORD WRITE_GOLDEN SCREENSHOTS RAFT_CONFORMANCE_DIR
    REQUIRE_PROMTOOL REQUIRE_SEAWEEDFS REQUIRE_NODE_26`.split(/\s+/);
  const environment = Object.fromEntries(names.map((name) => [`TITAN_${name}`, "x"]));
  expect(() => checkVariableNames(environment)).not.toThrow();
});

test.each<[string, Input]>([
  ["holds no node, but /etc/data does", { file: "{}", data: "/etc/data" }],
  ["but /etc/here does", { file: '{"dataDir":"here"}', data: "/etc/here" }],
  ['did you mean "TITAN_ROOT_TOKEN_FILE"', { env: { TITAN_ROOT_TOKEN: "x" } }],
  ['did you mean "TITAN_ZONE"', { env: { "\uFEFFTITAN_ZONE": "x" } }],
  ["titan_zone is not a setting", { env: { titan_zone: "x" } }],
  ['did you mean "TITAN_TLS_CERT_FILE"', { env: { TITAN_TLS_CERT: "c" } }],
  ['did you mean "TITAN_TLS_CERT_FILE"', { env: { TITAN_TLS_CERT_PATH: "c" } }],
  ['did you mean "TITAN_ROOT_TOKEN_FILE"', { env: { TITAN_ROOT_TOKEN_SECRET: "c" } }],
  ["nested too deeply", { file: `{"peers":${"[".repeat(100_000)}${"]".repeat(100_000)}}` }],
  ["too many entries", { file: `{"join":[${"1,".repeat(2_000)}]}` }],
  ["line 2 is not valid UTF-8", { file: Buffer.from('{\n"dataDir":"/é"}', "latin1") }],
  ["is empty", { file: "\n" }],
  ["line 2, column 1: comma expected", { file: '{"zone":"a"\n"shards":1}' }],
  ["not YAML", { file: "zone: a" }],
  ["straight double quotes", { file: "{“zone”: 1}" }],
  ["write a backslash", { file: '{"dataDir":"C:\\data"}' }],
  ['no setting "__proto__"', { file: '{"__proto__":{"zone":"a"}}' }],
  ['did you mean "maxKeyBytes"', { file: '{"MAX_KEY_BYTES":1}' }],
  ['sections; did you mean "tlsCertFile"', { file: '{"tls":{"certFile":"c"}}' }],
  ["omit the key", { file: '{"zone":null}' }],
  ["cannot contain NUL", { file: '{"dataDir":"a\\u0000"}' }],
  ["Windows line endings", { env: { TITAN_SYNC: "never\r" } }],
  ["omit the URL scheme", { args: ["--join=http://h:1"] }],
  ["units KiB", { args: ["--cache-bytes=64MB"] }],
  ["units ms", { args: ["--replace-after=30"] }],
  ["a whole number", { args: ["--max-client-rate=1.000"] }],
  ["write --tracing=true or --tracing=false", { args: ["--tracing", "false"] }],
  ["separate arguments", { args: ["--zone a"] }],
  ["--join is set by TITAN_JOIN", { args: ["--peers", "a@h:2@h:3"], env: { TITAN_JOIN: "h:1" } }],
  ["and --http-addr both use h:2", { args: ["--grpc-addr=h:1", "--http-addr=0.0.0.0:2"] }],
])("an error names its cause: %s", (cause, input) => {
  expect(() => load(input)).toThrow(cause);
});

const SAMPLE = '{ // note\r\n"dataDir":"/é", "replaceAfter":"1d1.5h", "cacheBytes":"1.5Gi",}';

test("UTF-16 without a byte order mark is refused", () => {
  const file = Buffer.from(SAMPLE.replace("é", "e"), "utf16le");
  expect(() => load({ file })).toThrow("UTF-16 without a byte order mark); save it as UTF-8");
});

test("UTF-8 is read, and so is UTF-16 with a byte order mark", () => {
  const utf16 = (): Buffer => Buffer.from(`\uFEFF${SAMPLE}`, "utf16le");
  for (const file of [SAMPLE, `\uFEFF${SAMPLE}`, utf16(), utf16().swap16()]) {
    const expected = { dataDir: "/é", replaceAfter: 91_800_000, cacheBytes: 1_610_612_736 };
    expect(load({ file }).settings).toMatchObject(expected);
  }
});

describe("in a container", () => {
  const env = { TITAN_CONTAINER_HOSTNAME: "box" };

  test("the config file outranks the defaults, which follow it without a warning", () => {
    const file = '{"dataDir":"/mnt","grpcAddr":"127.0.0.1:5000"}';
    expect(load({ env, file, data: "/mnt", args: ["--raft-addr=[::]:5001"] })).toMatchObject({
      warnings: [],
      settings: {
        dataDir: "/mnt",
        nodeId: "old",
        grpcAddr: "127.0.0.1:5000",
        advertiseGrpcAddr: "box:5000",
        advertiseRaftAddr: "box:5001",
      },
    });
  });

  test("unprefixed variables apply only in a container, and override the file but not prefixed variables", () => {
    const short = { NODE_ID: "a", PEERS: "a|h:1|h:2", DATA_DIR: "/short", TITAN_DATA_DIR: "/full" };
    const input = { file: '{"nodeId":"file"}', data: "/full" };
    expect(load({ ...input, env: { ...env, ...short } }).settings).toMatchObject({
      nodeId: "a",
      dataDir: "/full",
      peers: [{ id: "a", grpcAddr: "h:1", raftAddr: "h:2" }],
    });
    expect(load({ ...input, env: short }).settings.nodeId).toBe("file");
  });

  test("data that an earlier image put in /data is not left behind", () => {
    expect(() => load({ env, file: '{"dataDir":"/mnt"}', data: "/data" })).toThrow(
      "Move the contents of /data",
    );
  });
});

test("arbitrary config files, variables and flags give either valid settings or a short ConfigError", async () => {
  const name = fc.constantFrom(...SETTING_NAMES);
  const text = fc.oneof(fc.string(), fc.constantFrom("1", "1s", "2MiB", "h:1", "true", "1valueOf"));
  const mutated = fc
    .tuple(fc.nat(SAMPLE.length), fc.nat(3), fc.uint8Array({ maxLength: 3 }))
    .map(([at, cut, bytes]) =>
      Buffer.concat([Buffer.from(SAMPLE.slice(0, at)), bytes, Buffer.from(SAMPLE.slice(at + cut))]),
    );
  const json = fc
    .dictionary(name, fc.oneof(text, fc.jsonValue({ maxDepth: 3 })), { maxKeys: 2 })
    .map((values) => JSON.stringify(values));
  const variable = fc.oneof(name.map(variableOf), fc.constant("TITAN_CONTAINER_HOSTNAME"));
  const flag = fc.tuple(name, text).map(([key, value]) => `${flagOf(key)}=${value}`);
  const inputs = fc.record({
    file: fc.oneof(fc.uint8Array(), mutated, json),
    env: fc.dictionary(variable, text, { maxKeys: 1 }),
    args: fc.array(flag, { maxLength: 1 }),
  });
  const property = fc.property(inputs, (input) => {
    let config: Config;
    try {
      config = load(input);
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      assert.match(error.message, /titan\.json|TITAN_|--[a-z]|container default/);
      assert(error.message.length < 4_000);
      return;
    }
    const printed = JSON.stringify(config.settings);
    assert.equal(JSON.stringify(load({ file: printed }).settings), printed);
  });
  await fc.assert(property, {
    seed: seedFrom(process.env, 1),
    numRuns: Number(process.env["TITAN_RUNS"] ?? 500),
  });
});

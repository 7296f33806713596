/**
 * The commands of the last release and of this build write the same bytes to a pipe or file, and end
 * with the same exit codes. Each `titan` talks to the node of its own build.
 */
import { Buffer } from "node:buffer";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer, text } from "node:stream/consumers";
import { TitanClient } from "@titan/client";
import { openQueue } from "@titan/collections/queue";
import { expect, onTestFinished, test } from "vitest";
import {
  canInstallRelease,
  checkoutOf,
  lastRelease,
} from "../../node/test/releases/install-release.mjs";
import { environment } from "./process.js";

const THIS_BUILD = join(import.meta.dirname, "../../..");
const RELEASE = lastRelease();
const ROOT_TOKEN = "root-token-of-this-test-0123456789abcdef";
/** Has the format of Titan's tokens, but no node has issued it. */
const UNKNOWN_TOKEN = `titan_${"x".repeat(43)}`;

const CONTROLS = "\u0001\u0007\b\t\n\r\u001b[31m\u007f\u0085\u009b2J\u2028\u2029";
const MARKS = "\u061c\u200b\u200e\u200f\u202e\u2060\u2066\ufeff";
const EMOJI = "\u{1f469}\u200d\u{1f4bb}\ufe0f";
const TEXT = `a${CONTROLS}${MARKS}${EMOJI}"\\,z`;
/** Each character also stands alone, because one that is escaped changes how its neighbours print. */
const CHARACTERS = Array.from(`${CONTROLS}${MARKS}\0\ufffd`);
const FORMULAS = ["=1+1", "+1", "-1", "@SUM(A1)"];
const SAMPLES = [
  ...[TEXT, EMOJI, ...CHARACTERS, ...FORMULAS].map((sample) => Buffer.from(sample)),
  ...["ff00fe", "c328", "eda080", "d89cff"].map((hex) => Buffer.from(hex, "hex")),
];
const ENTRIES = SAMPLES.map((sample) => {
  const bytes = { base64: sample.toString("base64") };
  return `${JSON.stringify({ key: bytes, value: bytes })}\n`;
});

const INPUTS = {
  entries: ENTRIES.join(""),
  "table.csv": `key,value\n=cell,"${TEXT.replaceAll('"', '""')}"\n`,
  txn: JSON.stringify({ then: [{ type: "get", key: TEXT }] }),
  token: ROOT_TOKEN,
};
/** Without a command, `titan` runs the lines of its input. */
const SHELL = "";
const SHELL_INPUT = ["get \u061c", "get \u200f", "get no\u061c", "cas \u061c 1 --if-absent"];

/** What the commands write to a file is compared too. */
const OUTPUT_FILE = `out${MARKS}`;
/** The words that stand for longer texts in a command line. */
const WORDS: Readonly<Record<string, string>> = {
  TEXT,
  MARKED: `a${MARKS}z`,
  OUTPUT_FILE,
  UNKNOWN_TOKEN,
};

/** A command line, and its exit code if that is not 0. */
type Step = string | readonly [line: string, code: number];

const andJson = (line: string, code = 0): Step[] => [
  [line, code],
  [`${line} --json`, code],
];

const TITAN_STEPS: readonly Step[] = [
  "import entries",
  "import table.csv --json",
  ...andJson("put TEXT TEXT"),
  ...andJson("get TEXT"),
  "get ff00fe --hex",
  ...andJson("get MARKED", 3),
  ...andJson("mget TEXT =cell"),
  ...andJson("scan"),
  "scan --keys-only --reverse",
  "scan --base64",
  "scan --color",
  "export",
  "export --hex",
  ...andJson("export --output OUTPUT_FILE"),
  ...andJson("txn txn"),
  ...andJson("cas TEXT new --if-absent", 6),
  ...andJson('watch --key TEXT --limit 1 --from [{"shard":0,"revision":1}]'),
  [SHELL, 3],
  ...andJson("take --start a --reverse --limit 5"),
  "delete TEXT",
  ...andJson("queue dead q --keyspace jobs"),
  "queue stats q --keyspace jobs",
  "keyspace create distkv --quorum --r 1 --w 1",
  "put TEXT TEXT --keyspace distkv",
  "get TEXT --keyspace distkv --siblings",
  "--compat distkv get TEXT",
  "keyspaces",
  "role grant reader read --prefix TEXT",
  ...andJson("role list"),
  "user create ada --role reader --cert-name ada.example",
  ...andJson("user list"),
  ["user grant UNKNOWN_TOKEN --role reader", 1],
  ["token revoke UNKNOWN_TOKEN", 1],
  "delete --prefix TEXT",
];

const BITCASK_STEPS: readonly Step[] = [
  "load store entries --create",
  "load store entries --json",
  "dump store",
  "dump store --prefix TEXT",
  "stat store",
  ...andJson("verify store"),
  "checkpoint store MARKED",
  "backup store backup",
  "restore backup TEXT --json",
  "dump TEXT --limit 3",
  ["dump missing", 1],
];

/** Replaces what differs between two runs of one build. */
function steady(output: string, folder: string): string {
  return output
    .replaceAll(folder, "FOLDER")
    .replace(/^\{"type":"progress".*\n/gm, "")
    .replace(/^context\t.*/m, "context")
    .replace(/(revision |"revision":|"createdAtMs":)\d+/g, "$1N")
    .replace(/"(storeId|time|address)":"[^"]+"/g, '"$1":"X"');
}

function scratchFolder(): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "titan-released-output-")));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, content] of Object.entries(INPUTS)) writeFileSync(join(folder, name), content);
  return folder;
}

/** @returns the output of each step in Latin-1, which keeps every byte */
async function runSteps(
  command: readonly string[],
  steps: readonly Step[],
  cwd: string,
  env: NodeJS.ProcessEnv,
): Promise<Record<string, string>> {
  const outputs: Record<string, string> = {};
  for (const step of steps) {
    const [line, expectedCode] = typeof step === "string" ? [step, 0] : step;
    const words = (line.match(/\S+/g) ?? []).map((word) => WORDS[word] ?? word);
    const child = spawn(process.execPath, [...command, ...words], { cwd, env });
    child.stdin.end(line === SHELL ? SHELL_INPUT.join("\n") : undefined);
    const [stdout, stderr] = await Promise.all([
      buffer(child.stdout),
      text(child.stderr),
      once(child, "close"),
    ]);
    expect.soft(child.exitCode, `${command[0]} ${line}: ${stderr}`).toBe(expectedCode);
    const file = words.includes(OUTPUT_FILE) ? readFileSync(join(cwd, OUTPUT_FILE), "latin1") : "";
    outputs[line] = steady(stdout.toString("latin1") + file, cwd);
  }
  return outputs;
}

/** @returns its address, and a function that stops it and returns its log */
async function startNode(build: string, cwd: string) {
  const flags = "--data-dir data --grpc-addr 127.0.0.1:0 --shards 1 --sync never --log-format json";
  const program = join(build, "apps/node/bin/titan-node.js");
  const child = spawn(process.execPath, [program, ...flags.split(" "), "--root-token-file=token"], {
    cwd,
    env: environment(),
    stdio: ["ignore", "pipe", "inherit", "ipc"],
  });
  const log = text(child.stdout as NodeJS.ReadableStream);
  const stop = (): Promise<string> => {
    child.kill("SIGTERM");
    return log;
  };
  onTestFinished(async () => void (await stop()));
  const endpoint = await new Promise<string>((resolve, reject) => {
    child.once("exit", (code) => reject(new Error(`${program} ended with ${String(code)}`)));
    child.on("message", (message: { type: string; address: string }) => {
      if (message.type === "listening") resolve(message.address);
    });
  });
  return { endpoint, stop };
}

/** Stores a dead letter directly, so that its ID and time are the same in each run. */
async function storeDeadLetter(endpoint: string): Promise<void> {
  const options = { endpoints: [endpoint], token: ROOT_TOKEN, timeoutMs: 120_000 };
  await using client = new TitanClient({ ...options, keys: "bytes", values: "bytes" });
  await client.admin.createKeyspace("jobs");
  const jobs = client.keyspace("jobs");
  await openQueue(jobs, "q");
  const key = `q~queue{q}#dead#${"0".repeat(32)}#000000000001000#0001`;
  await jobs.put(key, Buffer.from(JSON.stringify(TEXT)));
  await jobs.put(`${key}#error`, Buffer.from(TEXT));
}

async function runTitan(build: string): Promise<Record<string, string>> {
  const folder = scratchFolder();
  const { endpoint, stop } = await startNode(build, folder);
  await storeDeadLetter(endpoint);
  const command = [join(build, "apps/cli/bin/titan.js"), "--timeout=2m"];
  const env = { ...environment(endpoint), TITAN_TOKEN: ROOT_TOKEN };
  const outputs = await runSteps(command, TITAN_STEPS, folder, env);
  const audit = (await stop()).split("\n").filter((line) => line.includes('"audit":'));
  // The log may escape more characters than before, if its lines parse to the same values.
  const entries = audit.map((line) => JSON.stringify(JSON.parse(line)));
  expect(entries.join()).toContain('"name":"(a token)"');
  return { ...outputs, "the audit log": steady(entries.join("\n"), folder) };
}

function runBitcask(build: string): Promise<Record<string, string>> {
  const command = [join(build, "packages/bitcask/bin/bitcask.js")];
  return runSteps(command, BITCASK_STEPS, scratchFolder(), environment());
}

test.runIf(canInstallRelease(RELEASE)).each([
  ["titan", runTitan],
  ["bitcask", runBitcask],
])("%s prints what the last release printed", async (_, run) => {
  const [released, current] = await Promise.all([run(checkoutOf(RELEASE)), run(THIS_BUILD)]);
  for (const [line, output] of Object.entries(released))
    expect.soft(current[line], line || "the shell").toBe(output);
});

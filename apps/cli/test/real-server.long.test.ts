/** The real command against a real titan-node. */
import { Buffer } from "node:buffer";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { BINARY, environment, type ProcessResult, runBash, runTitan, Server } from "./process.js";

const ALL_BYTES = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));
const scratch = mkdtempSync(join(tmpdir(), "titan-cli-"));
let server: Server;

beforeAll(async () => {
  server = await Server.start();
});
afterAll(async () => {
  await server.stop();
  rmSync(scratch, { recursive: true });
});

function titan(words: readonly string[], stdin?: string | Uint8Array): Promise<ProcessResult> {
  const { endpoint } = server;
  return runTitan(words, stdin === undefined ? { endpoint } : { endpoint, stdin });
}

test("a new user's first commands work against a real server", async () => {
  const put = await titan(["put", "greeting", "hello, world"]);
  expect([put.code, put.stdout.toString()]).toEqual([0, "OK: Stored key 'greeting'\n"]);
  const get = await titan(["get", "greeting"]);
  expect([get.code, get.stdout.toString(), get.stderr]).toEqual([0, "hello, world", ""]);
  const status = await titan(["status"]);
  expect([status.code, status.stderr]).toEqual([0, ""]);
  expect(status.stdout.toString()).toContain(server.endpoint);
  const removed = await titan(["delete", "greeting"]);
  expect([removed.code, removed.stdout.toString()]).toEqual([0, "OK: Deleted key 'greeting'\n"]);
  expect((await titan(["get", "greeting"])).code).toBe(3);
});

test("any bytes come back as they were, through standard input and through files", async () => {
  const source = join(scratch, "source");
  const target = join(scratch, "target");
  writeFileSync(source, ALL_BYTES);
  await titan(["put", "from-stdin", "-"], ALL_BYTES);
  expect((await titan(["get", "from-stdin"])).stdout).toEqual(ALL_BYTES);
  await titan(["put", "from-file", "--file", source]);
  await runBash(`titan get from-file > "${target}"`, server.endpoint);
  expect(readFileSync(target)).toEqual(ALL_BYTES);
  await titan(["put", "empty", ""]);
  const empty = await titan(["get", "empty"]);
  expect([empty.code, empty.stdout.length]).toEqual([0, 0]);
});

test("a key that is not UTF-8 is put, found by its prefix and removed", async () => {
  await titan(["put", "--key-encoding", "hex", "ff00fe", "bytes"]);
  const scan = await titan(["scan", "--key-encoding", "hex", "ff"]);
  expect(scan.stdout.toString()).toBe("ff00fe\tbytes\n");
  expect((await titan(["scan", "--start", "zzz"])).stdout.toString()).toBe(
    "\\xff\\x00\\xfe\tbytes\n",
  );
  expect((await titan(["delete", "--hex", "ff00fe"])).code).toBe(0);
});

test("the server's refusal names the limit and exits with 1", async () => {
  const status = JSON.parse((await titan(["status", "--json"])).stdout.toString()) as {
    limits: { valueBytes: number };
  };
  const largest = status.limits.valueBytes;
  const tooLarge = await titan(["put", "big", "-"], Buffer.alloc(largest + 1));
  expect(tooLarge.code).toBe(1);
  expect(tooLarge.stderr).toContain("titan status");
  expect((await titan(["put", "big", "-"], Buffer.alloc(largest))).code).toBe(0);
  expect((await titan(["get", "big"])).stdout).toHaveLength(largest);
  await titan(["delete", "big"]);
});

test("cas, increment and TTL reach the server", async () => {
  expect((await titan(["cas", "once", "a", "--if-absent"])).code).toBe(0);
  const second = await titan(["cas", "once", "b", "--if-absent"]);
  expect([second.code, second.stdout.length]).toEqual([6, 0]);
  expect((await titan(["increment", "n", "41"])).stdout.toString()).toBe("41\n");
  expect((await titan(["increment", "n"])).stdout.toString()).toBe("42\n");
  expect((await titan(["increment", "once"])).code).toBe(1);
  await titan(["put", "short", "lived", "--ttl", "1h"]);
  const entry = JSON.parse((await titan(["get", "short", "--json"])).stdout.toString()) as {
    ttlMs: number;
  };
  expect(entry.ttlMs).toBeGreaterThan(3_500_000);
  expect(entry.ttlMs).toBeLessThanOrEqual(3_600_000);
});

test("batch writes pairs across shards, locate names a key's node, and status shows the load", async () => {
  expect((await titan(["batch", "p1", "1", "p2", "2", "p3", "3"])).code).toBe(0);
  expect((await titan(["locate", "p1"])).stdout.toString()).toContain(
    `${server.endpoint}  -     leader`,
  );
  expect((await titan(["status"])).stdout.toString()).toMatch(
    /writes +[\d.]+\/s.* p99 [\d.,]+ ms; \d+ in total\ncache .*\nmemory +[\d.]+ MiB resident/,
  );
});

test("a large batch is stored, and its scan ends cleanly when the reader stops early", async () => {
  const lines = Array.from({ length: 1_000 }, (_, index) =>
    JSON.stringify({ type: "put", key: `many:${index}`, value: "x".repeat(500) }),
  );
  const atomic = await titan(["batch"], lines.splice(0, 500).join("\n"));
  expect([atomic.stderr, atomic.code]).toEqual(["", 0]);
  const batch = await titan(["batch", "--non-atomic"], lines.join("\n"));
  expect([batch.stderr, batch.code]).toEqual(["", 0]);
  const head = await runBash("titan scan many: | head -1", server.endpoint);
  expect([head.code, head.stderr]).toEqual([0, ""]);
  expect(head.stdout.toString()).toMatch(/^many:0\tx+\n$/);
  const all = await runBash("titan scan many: --keys-only | wc -l", server.endpoint);
  expect(all.stdout.toString().trim()).toBe("1000");
});

test("status --watch runs until its output pipe is closed", async () => {
  const script = "titan status --watch --interval 10ms --json | head -2";
  const { code, stdout, stderr } = await runBash(script, server.endpoint);
  expect([code, stderr]).toEqual([0, ""]);
  const looks = stdout.toString().trimEnd().split("\n");
  expect(looks.map((line): unknown => JSON.parse(line))).toMatchObject([
    { available: true, endpoint: server.endpoint },
    { available: true, endpoint: server.endpoint },
  ]);
});

test("doctor reports no problem for a healthy server, and a problem for an unreachable one", async () => {
  const well = await titan(["doctor"]);
  expect([well.code, well.stderr]).toEqual([0, ""]);
  expect(well.stdout.toString()).toContain(`answers at ${server.endpoint}`);
  const words = ["doctor", "--json", "--endpoint", `${server.endpoint},127.0.0.1:1`];
  const unwell = await titan(words);
  expect(unwell.code).toBe(7);
  const { findings } = JSON.parse(unwell.stdout.toString()) as { findings: unknown[] };
  expect(findings[0]).toMatchObject({ severity: "problem", check: "endpoint" });
});

test("status and doctor distinguish foreign and unjoined nodes from those that are down", async () => {
  const other = await Server.start();
  const waiting = await Server.startWaiting();
  try {
    const isUp = async () => (await runTitan(["status"], waiting)).code;
    await expect.poll(isUp).toBe(0);
    const named = ["--endpoint", [server, other, waiting].map((one) => one.endpoint).join(",")];
    expect(await titan(["status", ...named])).toMatchObject({
      code: 0,
      stderr: "titan: warning: --endpoints overrides TITAN_ENDPOINTS\n",
    });
    const { code, stdout } = await titan(["doctor", ...named]);
    expect(code).toBe(7);
    expect(stdout.toString()).toContain("The endpoints belong to 2 clusters");
    expect(stdout.toString()).toContain(`waiting at ${waiting.endpoint} is not in a cluster yet`);
    expect(stdout.toString()).not.toContain("does not answer");
  } finally {
    await Promise.all([other.stop(), waiting.stop()]);
  }
});

test("bench runs at the given rate, and deletes its keys afterwards", async () => {
  await titan(["put", "titan-bench/mine", "stays"]);
  const words = ["--rate", "200", "--duration", "500ms", "--mix", "get=1,put=1", "--json"];
  const { code, stdout, stderr } = await titan(["bench", ...words]);
  expect([code, stderr]).toEqual([0, ""]);
  const result = JSON.parse(stdout.toString()) as {
    operations: { count: number }[];
    notSent: number;
    unanswered: number;
  };
  const { operations, notSent, unanswered } = result;
  expect(operations.reduce((sum, { count }) => sum + count, notSent + unanswered)).toBe(100);
  const left = await titan(["scan", "titan-bench/", "--keys-only"]);
  expect(left.stdout.toString()).toBe("titan-bench/mine\n");
});

test("an export that is imported into another keyspace is the same, byte for byte", async () => {
  const exported = join(scratch, "exported.ndjson");
  const again = join(scratch, "again.ndjson");
  await titan(["put", "--key-encoding", "base64", ALL_BYTES.toString("base64"), "-"], ALL_BYTES);
  const lines = Array.from({ length: 3_000 }, (_, n) => `{"key":"trip:${n}","value":"é${n}"}\n`);
  expect(await titan(["import", "--timeout", "2m"], lines.join(""))).toMatchObject({
    code: 0,
    stderr: "",
  });
  expect((await titan(["export", "-o", exported])).code).toBe(0);
  expect((await titan(["keyspace", "create", "copy"])).code).toBe(0);
  const imported = await titan([
    "import",
    exported,
    "--keyspace",
    "copy",
    "--json",
    "--timeout",
    "2m",
  ]);
  expect([imported.stderr, imported.code]).toEqual(["", 0]);
  await titan(["export", "--keyspace", "copy", "-o", again]);
  const withoutTtl = (path: string): string =>
    readFileSync(path, "utf8").replaceAll(/(?<="(expiresAt|ttl)Ms":)\d+/g, "");
  expect(withoutTtl(again)).toBe(withoutTtl(exported));
  expect(withoutTtl(exported).split("\n").length).toBeGreaterThan(3_001);
});

test("an import reports the line of a value that is too large", async () => {
  const big = JSON.stringify({ key: "big", value: "x".repeat(5 * 1024 * 1024) });
  const stdin = `{"key":"small","value":"1"}\n${big}\n`;
  const { code, stderr } = await titan(["import"], stdin);
  expect(code).toBe(1);
  expect(stderr).toContain("line 2: ");
  expect(stderr).toContain("1 key was written; those up to line 1 are among them");
});

test("a lock is held by one command at a time, and freed when that ends", async () => {
  const script = [
    // Whoever comes while another is inside sees its file.
    `enter='test ! -e "$0" && touch "$0" && sleep 0.2 && rm "$0" && echo $TITAN_LOCK_TOKEN'`,
    `for n in 1 2 3; do titan lock gate -- sh -c "$enter" "${join(scratch, "inside")}" & done`,
    "wait",
    "titan lock gate --no-wait -- sh -c 'cat; exit 9' <<< input; echo $?",
    "titan lock gate -- sh -c 'kill -TERM $$'; echo $?",
    "titan get gate; echo $?",
  ];
  const { stdout, stderr } = await runBash(script.join("\n"), server.endpoint);
  const lines = stdout.toString().trimEnd().split("\n");
  const tokens = lines.slice(0, 3).map(Number);
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
  expect(lines.slice(3)).toEqual(["input", "9", "143", "3"]);
  expect(stderr).toBe("titan: Key 'gate' not found\n");
});

test("losing the lock terminates the command", async () => {
  const args = [BINARY, "lock", "taken", "--ttl", "6s", "--", "sh", "-c", "echo in; exec sleep 60"];
  const child = spawn(process.execPath, args, { env: environment(server.endpoint) });
  let stderr = "";
  child.stderr.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
  const ended = once(child, "close") as Promise<[number | null]>;
  await once(child.stdout, "data");
  await titan(["delete", "taken"]);
  expect(await ended).toEqual([122, null]);
  expect(stderr).toContain("its key was deleted or overwritten; the command was terminated");
});

test("lock forwards SIGINT and SIGTERM to the command, and exits with the command's code", async () => {
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    const wait = "trap 'exit 40' INT; trap 'exit 41' TERM; echo in; while :; do sleep 0.02; done";
    const args = [BINARY, "lock", "signals", "--", "sh", "-c", wait];
    const child = spawn(process.execPath, args, { env: environment(server.endpoint) });
    const ended = once(child, "close");
    await once(child.stdout, "data");
    child.kill(signal);
    expect(await ended).toEqual([signal === "SIGINT" ? 40 : 41, null]);
    expect((await titan(["get", "signals"])).code).toBe(3);
  }
  const none = await titan(["lock", "signals", "--", "no-such-command"]);
  expect(none.code).toBe(127);
  expect(none.stderr).toContain("command not found: 'no-such-command'");
});

test("a command fails when its output is redirected to a full disk", async () => {
  const { code, stderr } = await runBash("titan scan > /dev/full", server.endpoint);
  expect(code).toBe(1);
  expect(stderr).toContain("ENOSPC");
});

test("the shell takes lines from a pipe", async () => {
  const { code, stdout } = await titan([], 'PUT s "a b"\nGET s\nDELETE s\nGET s\nQUIT\n');
  expect(code).toBe(3);
  expect(stdout.toString()).toBe(
    "OK: Stored key 's'\nValue: a b\nOK: Deleted key 's'\nKey 's' not found\nGoodbye!\n",
  );
});

test("a write to a frozen server has an unknown outcome, and ends the script with exit code 5", async () => {
  const args = [BINARY, "--timeout", "2s"];
  const child = spawn(process.execPath, args, { env: environment(server.endpoint) });
  let stdout = "";
  let stderr = "";
  child.stdout.on("data", (chunk: Buffer) => (stdout += chunk.toString()));
  child.stderr.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
  const ended = once(child, "close") as Promise<[number | null]>;
  child.stdin.write("PUT frozen before\n");
  await once(child.stdout, "data");
  server.freeze();
  child.stdin.on("error", () => {});
  child.stdin.write("PUT frozen after\nPUT frozen never\n");
  const [code] = await ended;
  server.thaw();
  expect([code, stdout]).toEqual([5, "OK: Stored key 'frozen'\n"]);
  expect(stderr).toContain("line 2: ");
  expect(stderr).toContain("may or may not have been applied");
  expect((await titan(["get", "frozen"])).stdout.toString()).toMatch(/^(before|after)$/);
});

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { TitanClient } from "@titan/client";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { BINARY, spoolingEnvironment as environment, runTitan, Server } from "./process.js";

vi.setConfig({ testTimeout: 240_000, hookTimeout: 240_000 });

const directory = mkdtempSync(join(tmpdir(), "titan-cli-follow-"));
const feed = join(directory, "live");
const KEY = ["--encryption-key-file", join(directory, "key")];
let server: Server;

beforeAll(async () => {
  writeFileSync(join(directory, "key"), "0123456789abcdef0123456789abcdef\n");
  server = await Server.start();
});
afterAll(async () => {
  await server.stop();
  rmSync(directory, { recursive: true });
});

async function titan(...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await runTitan(words, { endpoint: server.endpoint });
  return `${code}: ${stdout.toString()}${stderr}`;
}

function follow() {
  const words = ["backup", feed, "--follow", "--interval", "100ms", "--json", ...KEY];
  const env = environment(server.endpoint);
  const child = spawn(process.execPath, [BINARY, ...words], { env, stdio: ["ignore", "pipe", 2] });
  onTestFinished(() => void child.kill("SIGKILL"));
  const exited = once(child, "exit");
  const lines = createInterface(child.stdout as NodeJS.ReadableStream)[Symbol.asyncIterator]();
  const event = async () => JSON.parse((await lines.next()).value as string) as object;
  return { child, exited, event };
}

test("backup --follow resumes after kill -9, and saves the last writes on SIGTERM", async () => {
  await using client = new TitanClient({ endpoints: [server.endpoint], timeoutMs: 60_000 });
  await client.put("in-the-base", "1");
  const first = follow();
  expect(await first.event()).toMatchObject({ event: "started", restorable: false });
  expect(await first.event()).toMatchObject({ event: "base", restorable: true });
  first.child.kill("SIGKILL");
  await first.exited;

  await client.put("while-away", "2");
  const second = follow();
  const started = await second.event();
  await client.put("last", "3");
  second.child.kill("SIGTERM");
  const stopped = await second.event();
  expect(await second.exited).toEqual([0, null]);

  const [listed, verified, keyless, restored, series] = await Promise.all([
    titan("backup", "list", feed, "--json", ...KEY),
    titan("backup", "verify", feed, ...KEY),
    titan("backup", "list", feed),
    titan("restore", feed, "--keyspace", "default", "--into", "copy", ...KEY),
    titan("backup", feed, "--keep", "2", ...KEY),
  ]);
  const summary = JSON.parse(listed.slice(3)) as { pauses?: object[] };
  // On a slow machine, the restart is long enough to be listed. No other gap may occur.
  const gaps = summary.pauses?.length ?? 0;
  expect(started).toMatchObject({ event: "started", restorable: true, gaps });
  expect(stopped).toMatchObject({ event: "stopped", gaps });
  expect(summary).toMatchObject({ encrypted: true, intervals: { length: gaps + 1 } });
  expect(verified).toMatch(/^0: OK: Verified 1 base backup and \d+ deltas.*restorable \S+ to /s);
  expect(keyless).toMatch(/^1: .*is encrypted/);
  expect(series).toMatch(/^2: .*is a continuous backup: add --follow/);
  expect(restored).toMatch(/^0: /);
  const values = await client.keyspace("copy").getMany(["in-the-base", "while-away", "last"]);
  expect(values).toEqual(["1", "2", "3"]);

  const undelete = () => titan("restore", feed, "--prefix", "last", "--only-missing", ...KEY);
  expect(await undelete()).toMatch(/^0: OK: Restored 0 keys.*a time before it as --at/s);
  await client.delete("last");
  expect(await undelete()).toMatch(/^0: OK: Restored 1 key(?!.*--at)/s);
});

test("backup --follow does not exit with 0 when its output is closed", async () => {
  const words = [BINARY, "backup", join(directory, "unread"), "--follow"];
  const child = spawn(process.execPath, words, { env: environment(server.endpoint) });
  onTestFinished(() => void child.kill("SIGKILL"));
  child.stdout.destroy();
  expect(await once(child, "exit")).toEqual([1, null]);
});

test("SIGTERM interrupts a backup and a restore as Ctrl-C does", async () => {
  const silent = createServer((socket) => void socket.on("error", () => {}).resume()).listen(
    0,
    "127.0.0.1",
  );
  await once(silent, "listening");
  onTestFinished(() => void silent.close());
  const env = environment(`127.0.0.1:${(silent.address() as AddressInfo).port}`);
  const [whole, cut] = [join(directory, "whole"), join(directory, "cut")];
  await titan("backup", whole);
  for (const words of [
    ["backup", cut],
    ["backup", cut, "--keep", "1"],
    ["restore", whole],
  ]) {
    const child = spawn(process.execPath, [BINARY, ...words], { env, stdio: "ignore" });
    onTestFinished(() => void child.kill("SIGKILL"));
    await once(silent, "connection");
    child.kill("SIGTERM");
    expect(await once(child, "exit")).toEqual([130, null]);
  }
});

test("a backup taken during an unfinished restore warns, and replaces no existing backup", async () => {
  const [series, progress] = [join(directory, "series"), `titan-restore-${"0".repeat(16)}`];
  await titan("backup", series, "--keep", "1");
  await titan("keyspace", "create", progress);
  expect(await titan("backup", series, "--keep", "1")).toMatch(/^0: .*restore.* is unfinished/s);
  expect(readdirSync(series)).toHaveLength(2);
  await using client = new TitanClient({ endpoints: [server.endpoint], timeoutMs: 60_000 });
  await client.admin.dropKeyspace(progress);
  await titan("backup", series, "--keep", "1");
  expect(readdirSync(series)).toHaveLength(1);
});

test.each([
  [["-", "--follow"], "--follow needs a directory"],
  [[feed, "--follow", "--stale"], "--follow cannot be used with --stale"],
  [[feed, "--interval", "5s"], "--interval needs --follow"],
  [["list", feed, "--keep", "2"], "backup list does not take --keep"],
])("invalid use %# of backup --follow is refused", async (words, message) => {
  expect(await titan("backup", ...words)).toContain(`2: titan: ${message}`);
});

test("backup --follow fails if it is stopped before its first full backup is complete", async () => {
  const words = [BINARY, "backup", join(directory, "baseless"), "--follow", "--json"];
  // The signal arrives with the first line of output, before a base can have finished.
  const hook = `const { write } = process.stdout;
    process.stdout.write = (...args) => (process.emit("SIGTERM"), write.apply(process.stdout, args));`;
  const flags = ["--import", `data:text/javascript,${encodeURIComponent(hook)}`];
  const child = spawn(process.execPath, [...flags, ...words], {
    env: environment(server.endpoint),
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  const [out, error, [code]] = await Promise.all([
    child.stdout.toArray(),
    child.stderr.toArray(),
    once(child, "exit"),
  ]);
  expect(`${code}: ${out.join("")}${error.join("")}`).toMatch(
    /^1: .*"stopped".*nothing can be restored/s,
  );
});

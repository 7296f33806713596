import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TitanClient } from "@titan/client";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { BINARY, environment, runBash, Server } from "./process.js";

vi.setConfig({ testTimeout: 240_000, hookTimeout: 240_000 });

const directory = mkdtempSync(join(tmpdir(), "titan-cli-backup-"));
const entries = Array.from({ length: 60 }, (_, n) => ({
  key: `key/${n}`,
  value: randomBytes(50_000).toString("hex"),
}));
let server: Server;
let client: TitanClient;

beforeAll(async () => {
  server = await Server.start();
  client = new TitanClient({ endpoints: [server.endpoint], timeoutMs: 60_000 });
  await client.putMany(entries);
});
afterAll(async () => {
  await client.close();
  await server.stop();
  rmSync(directory, { recursive: true });
});

async function shell(script: string) {
  const { code, stdout, stderr } = await runBash(`cd "${directory}"; ${script}`, server.endpoint);
  return `${code}: ${stdout.toString()}${stderr}`;
}

/** Runs the command through a proxy, and kills it when half of the data has passed. */
async function killHalfway(...words: string[]): Promise<void> {
  let child: ChildProcess | undefined;
  let bytes = 0;
  const proxy = createServer((near) => {
    const far = connect(Number(server.endpoint.split(":")[1]), "127.0.0.1");
    for (const socket of [near, far]) {
      socket.on("error", () => {});
      socket.on("close", () => [near.destroy(), far.destroy()]);
      socket.on("data", ({ length }: Buffer) => {
        bytes += length;
        if (bytes > 3_000_000) child?.kill("SIGKILL");
      });
    }
    near.pipe(far).pipe(near);
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const env = environment(`127.0.0.1:${(proxy.address() as AddressInfo).port}`);
  child = spawn(process.execPath, [BINARY, ...words], { cwd: directory, env, stdio: "ignore" });
  const [, signal] = await once(child, "exit");
  proxy.close();
  expect(signal).toBe("SIGKILL");
}

async function expectRestored(): Promise<void> {
  const values = await client.getMany(entries.map(({ key }) => key));
  expect(entries.filter(({ value }, at) => value !== values[at]).map(({ key }) => key)).toEqual([]);
  expect(await client.admin.listKeyspaces()).toHaveLength(1);
}

test("a backup and a restore continue after a full disk and after kill -9", async () => {
  expect(await shell("ulimit -f 700; titan backup full")).toMatch(/^1: .*free some space/);
  await killHalfway("backup", "full", "--resume");
  expect(await shell("titan backup verify full")).toMatch(/^1: .*never finished/);
  expect(await shell("titan backup full --resume")).toMatch(/^0: OK: Backed up 60 keys/);

  expect(await shell("titan restore full --json")).toMatch(/^1: .*"BACKUP_NOT_EMPTY"/);
  await client.deleteRange({ prefix: "key/" });
  await killHalfway("restore", "full");
  expect(await shell("titan restore full --resume")).toMatch(/^0: OK: Restored 60 keys/);
  await expectRestored();
});

test("an encrypted backup stream is restored with a key file that a Windows editor has saved", async () => {
  writeFileSync(join(directory, "key"), "a secret of enough length\n");
  writeFileSync(join(directory, "copy"), "\uFEFFa secret of enough length\r\n", "utf16le");
  const take = "titan backup - --encryption-key-file key";
  expect(await shell(`${take} --manifest a.json >a && ${take} --base a.json --stale >b`)).toMatch(
    /^0: .*60 keys \(0 changed\).*STALE/s,
  );
  await client.deleteRange({ prefix: "key/" });
  expect(await shell("cat b | titan restore - <(cat a) --encryption-key-file copy")).toMatch(
    /^0: OK: Restored 60 keys.*STALE/s,
  );
  await expectRestored();
});

test("--keep replaces an encrypted backup only with a complete one", async () => {
  writeFileSync(join(directory, "series.key"), "a secret of enough length\n");
  const key = "--encryption-key-file series.key";
  const take = `titan backup series --keep 1 ${key}`;
  expect(await shell(take)).toMatch(/^0: .*60 keys.*path +series.titan-\d/s);
  expect(await shell(`ulimit -f 700; ${take}`)).toMatch(/^1: /);
  expect(await shell(`${take} --stale`)).toMatch(/^2: /);
  expect(await shell(take)).toMatch(/^0: .*removed +series.titan-\d/s);
  expect(await shell("ls series")).toMatch(/^0: titan-\w+\n$/);
  expect(await shell(`titan backup verify series/* ${key}`)).toMatch(/^0: /);
});

test("--keep does not delete a base backup that is specified through a copy of its manifest", async () => {
  expect(await shell("titan backup weekly --keep 1 --manifest last.json")).toMatch(/^0: /);
  expect(await shell("titan backup daily --base last.json")).toMatch(/^0: /);
  expect(await shell("titan backup weekly --keep 1")).toMatch(/^0: .*daily builds on it/s);
});

test("a backup fails if the reader of its output exits", async () => {
  expect(await shell("titan backup - | head -c 100 >/dev/null")).toMatch(/^1: .*cannot write/);
});

test("a restore warns if access control is off, and never replaces the administrator's token", async () => {
  const admin = "titan --token-file admin.token";
  const setUp = `titan user create app && titan access enable -o admin.token && ${admin} backup closed`;
  expect(await shell(`${setUp} && ${admin} token create app -o admin.token`)).toContain(
    "could lock you out",
  );
  expect(await shell(`${admin} access disable`)).toMatch(/^0: /);
  await client.deleteRange({ prefix: "key/" });
  expect(await shell("titan restore closed --no-access")).toMatch(
    /^0: .*access +off.*warning: access control was on/s,
  );
});

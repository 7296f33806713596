/** Copies, commands, users and scripts around a shared store. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, chownSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { COMMAND, ENTRY, isLinux, kill, OPEN, start, startOwner } from "./programs.js";
import { newDirectory, open, openPair, range } from "./rig.js";

const LONG_WAIT = { timeout: 60_000 };
const entryOf = (directory: string) =>
  readdirSync(directory).find((name) => name.endsWith(".shared"));

test("the directory of a killed owner can be copied", async () => {
  const { directory, owner } = await startOwner(`await db.put("k", "v");`);
  await kill(owner);
  const copy = newDirectory();
  await cp(directory, copy, { recursive: true });
  expect(await (await open(copy)).get("k")).toBe("v");
});

const canUnshare = spawnSync("unshare", ["-n", "true"]).status === 0;

test.runIf(canUnshare)(
  "a process in another network namespace can connect to a shared store",
  async () => {
    const { directory, follower } = await openPair();
    const load = spawn("unshare", ["-n", process.execPath, COMMAND, "load", directory]);
    onTestFinished(() => void load.kill());
    load.stdin.end('{"key":"k","value":"v"}\n');
    expect(await once(load, "exit")).toEqual([0, null]);
    expect(await follower.get("k")).toBe("v");
  },
);

test.runIf(isLinux)(
  "the owner creates a socket in the directory when a process that cannot reach it tries the lock",
  async () => {
    const { directory } = await openPair();
    const tryLock = (): boolean => {
      const record = join(directory, "lock.0123456789abcdef.tmp");
      writeFileSync(record, "{}");
      rmSync(record);
      return statSync(join(directory, entryOf(directory) ?? "")).isSocket();
    };
    await expect.poll(tryLock, LONG_WAIT).toBe(true);
  },
);

test.runIf(isLinux)("a store that is not shared stays private in a group's directory", async () => {
  const directory = newDirectory();
  chmodSync(directory, 0o2770);
  const entry = JSON.stringify(join(ENTRY, "../../index.js"));
  const source = `const { Bitcask } = await import(${entry});
    process.umask(0o007); await Bitcask.open(process.env.STORE);`;
  await start(directory, source).exited;
  expect(statSync(join(directory, "manifest")).mode & 0o777).toBe(0o600);
});

test("a server with its own options takes the store over from bitcask load", async () => {
  const directory = newDirectory();
  const args = [COMMAND, "load", directory, "--create", "--batch", "1"];
  const load = spawn(process.execPath, args, { stdio: ["pipe", "ignore", "inherit"] });
  const exited = once(load, "exit");
  onTestFinished(() => void load.kill());
  load.stdin.write('{"key":"a","value":"1"}\n');
  await expect.poll(() => entryOf(directory), LONG_WAIT).toBeDefined();
  const db = await open(directory, { maxKeyBytes: 100 });
  load.stdin.end('{"key":"b","value":"2"}\n');
  expect([await exited, db.isOwner, await db.getMany(["a", "b"])]).toEqual([
    [0, null],
    true,
    ["1", "2"],
  ]);
});

test.skipIf(process.getuid?.() !== 0).each([
  [0o2770, 0o007, 0o660],
  [0o2770, 0o022, 0o600],
  [0o770, 0o007, 0o600],
])("directory mode %i and umask %i give files mode %i (needs root)", async (mode, umask, files) => {
  const directory = newDirectory();
  chownSync(directory, 0, 4712);
  chmodSync(directory, mode);
  const count = (uid: number) =>
    start(
      directory,
      `process.umask(${umask}); process.setgid(4712); process.setuid(${uid});
      ${OPEN} await db.increment("n");`,
    ).exited;
  await count(4711);
  expect(statSync(join(directory, "manifest")).mode & 0o777).toBe(files);
  if (files === 0o660) expect(await count(4713)).toEqual([0, null]);
});

test("an owner process that has finished its work exits although other processes keep reading", async () => {
  const { directory, owner } = await startOwner(`await db.put("k", "x".repeat(300_000));`);
  const db = await open(directory);
  const readers = range(32).map(async () => {
    while (owner.child.exitCode === null) await db.get("k");
  });
  await db.has("k");
  owner.child.stdin?.end();
  await Promise.all(readers);
  expect(owner.child.exitCode).toBe(0);
});

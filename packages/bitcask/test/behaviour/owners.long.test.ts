/**
 * A lock belongs to a living owner, not to a name or a number: real processes, some apart from the others as
 * containers are. Needs the built package.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chown, cp, mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Worker } from "node:worker_threads";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { Bitcask, NodeFileSystem, NodeProcessTable } from "../../src/index.js";

const PACKAGE = pathToFileURL(join(import.meta.dirname, "../../dist/index.js")).href;
/** Opens the store, says how that went, and holds it until it is ended. */
const HOLDER = `
  const { Bitcask } = await import(${JSON.stringify(PACKAGE)});
  try {
    const db = await Bitcask.open(process.argv[1]);
    process.stdout.write("open");
    setInterval(() => db, 1000);
  } catch (error) {
    process.stdout.write(error.code + " " + error.message);
  }
`;
/** Process numbers, mounts, host name and network of its own, as in a container. */
const APART = ["--pid", "--fork", "--kill-child", "--mount-proc", "--mount", "--uts", "--net"];
const canBeApart = spawnSync("unshare", [...APART, "true"]).status === 0;

interface Surroundings {
  readonly host: string;
  /** Shell commands to run first. */
  readonly prepare?: string;
  /** More words before the command. */
  readonly by?: string;
}

let folder = "";
let directory = "";
const children: ChildProcess[] = [];
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "bitcask-owners-"));
  directory = join(folder, "store");
});
afterEach(async () => {
  for (const child of children) await kill(child);
  children.length = 0;
  await rm(folder, { recursive: true, force: true });
});

async function start(command: readonly string[]): Promise<{ child: ChildProcess; said: string }> {
  const node = [process.execPath, "--input-type=module", "-e", HOLDER, directory];
  const [program = "", ...words] = [...command, ...node];
  const child = spawn(program, words, { stdio: ["ignore", "pipe", "inherit"] });
  children.push(child);
  const [said] = (await once(child.stdout, "data")) as [Buffer];
  return { child, said: said.toString() };
}

function startApart({ host, prepare = ":", by = "" }: Surroundings) {
  const script = `hostname ${host}; ${prepare}; exec ${by} "$@"`;
  return start(["unshare", ...APART, "sh", "-ec", script, "sh"]);
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = once(child, "exit");
  // A killed `unshare` ends before the holder in it does. When the holder is killed, it ends after.
  const holder = await readFile(`/proc/${child.pid}/task/${child.pid}/children`, "utf8").then(
    Number.parseInt,
    () => Number.NaN,
  );
  try {
    process.kill(holder, "SIGKILL");
  } catch {
    // It runs no other process, or that has ended.
    child.kill("SIGKILL");
  }
  await ended;
}

test("a store left open by a terminated worker thread can be opened in the same process", async () => {
  const opening = `import(${JSON.stringify(PACKAGE)})
    .then(({ Bitcask }) => Bitcask.open(${JSON.stringify(directory)}))
    .then(() => require("node:worker_threads").parentPort.postMessage("open"));
    setInterval(() => {}, 1000);`;
  const worker = new Worker(opening, { eval: true });
  await once(worker, "message");
  await expect(Bitcask.open(directory)).rejects.toThrow(/this process/);
  await worker.terminate();
  const db = await Bitcask.open(directory);
  expect(db.stats().open.staleLockTakenOver).toBe(true);
  await db.close();
});

test("a copy of an open store opens, and the original continues", async () => {
  const original = await Bitcask.open(directory);
  await original.put("a", "1");
  await cp(directory, join(folder, "copy"), { recursive: true });
  const copy = await Bitcask.open(join(folder, "copy"));
  expect(copy.has("a")).toBe(true);
  await copy.close();
  await expect(Bitcask.open(directory)).rejects.toMatchObject({ code: "BITCASK_LOCKED" });
  await original.put("b", "2");
  await original.close();
});

test("a process ID that has been reused does not keep the store locked", async () => {
  class ByNumber extends NodeProcessTable {
    override self() {
      return { ...super.self(), pid: process.ppid, startToken: "" };
    }
  }
  const before = await Bitcask.open(directory, { ports: { processes: new ByNumber() } });
  const record = await readFile(join(directory, "lock"));
  await before.close();
  await writeFile(join(directory, "lock"), record);
  const db = await Bitcask.open(directory);
  await db.close();
});

test("a store is locked even on a file system without hard links", async () => {
  class WithoutLinks extends NodeFileSystem {
    override link(): Promise<void> {
      return Promise.reject(Object.assign(new Error("no links"), { code: "EPERM" }));
    }
  }
  const ports = { fileSystem: new WithoutLinks() };
  const db = await Bitcask.open(directory, { ports });
  await expect(Bitcask.open(directory, { ports })).rejects.toThrow(/this process/);
  await db.close();
});

test.runIf(process.geteuid?.() === 0)(
  "files that root creates in another user's store belong to that user",
  async () => {
    await chown(folder, 65_534, 65_534);
    const db = await Bitcask.open(folder);
    await db.put("a", "1");
    await db.close();
    const files = await Promise.all(
      (await readdir(folder)).map((name) => stat(join(folder, name))),
    );
    expect(new Set(files.map(({ uid }) => uid))).toEqual(new Set([65_534]));
  },
);

test("the lock of a process stopped by SIGSTOP is not taken over", async () => {
  const { child } = await start([]);
  child.kill("SIGSTOP");
  await expect(Bitcask.open(directory)).rejects.toThrow(`process ${child.pid}`);
});

describe.runIf(canBeApart)("in containers", () => {
  test("only one of two containers with the same host name opens the store, and the other can after it is killed", async () => {
    const first = await startApart({ host: "app" });
    const second = await startApart({ host: "app" });
    expect([first.said, second.said]).toEqual(["open", expect.stringMatching(/^BITCASK_LOCKED/)]);
    await kill(first.child);
    expect((await startApart({ host: "app-2" })).said).toBe("open");
  });

  test("the host detects whether a container's owner is alive", async () => {
    const { child } = await startApart({ host: "app" });
    await expect(Bitcask.open(directory)).rejects.toThrow(/on app holds it; close the store there/);
    await kill(child);
    await (await Bitcask.open(directory)).close();
  });

  test("without flock(1), a socket in the directory ensures that only one container opens the store", async () => {
    const by = "env PATH=/nowhere";
    const first = await startApart({ host: "app", by });
    const second = await startApart({ host: "app", by });
    expect([first.said, second.said]).toEqual(["open", expect.stringMatching(/^BITCASK_LOCKED/)]);
    await kill(first.child);
    expect((await startApart({ host: "app", by })).said).toBe("open");
  });

  test("after a machine crash, a container with a different name can open the store", async () => {
    await kill((await start([])).child);
    const boot = join(folder, "boot");
    await writeFile(boot, "11111111-2222-4333-8444-555555555555\n");
    const prepare = `mount --bind '${boot}' /proc/sys/kernel/random/boot_id`;
    expect((await startApart({ host: "app-7d9f", prepare })).said).toBe("open");
  });

  test("an NFS server does not take over a lock that one of its clients holds", async () => {
    const [boot, nfs] = [join(folder, "boot"), join(folder, "nfs.cjs")];
    await writeFile(boot, "11111111-2222-4333-8444-555555555555\n");
    await writeFile(nfs, 'require("node:fs").statfsSync = () => ({ type: 0x6969 });');
    const { child } = await startApart({
      host: "guest",
      prepare: `mount --bind '${boot}' /proc/sys/kernel/random/boot_id`,
      by: `env NODE_OPTIONS='--require ${nfs}'`,
    });
    // No lock of another kernel shows here, so a guest that lives looks like one that was killed.
    await kill(child);
    const refusal = () => Bitcask.open(directory).then((db) => db.close(), String);
    await expect.poll(refusal).toContain("on guest holds it; it is on another machine");
  });

  test("if the owner's state cannot be determined, the error says what to check and remove", async () => {
    const { child } = await start([]);
    await kill(child);
    const { said } = await startApart({ host: "app" });
    expect(said).toContain(`process ${child.pid} on`);
    expect(said).toContain(`still running. If it has exited`);
    expect(said).toContain(`remove the file ${join(directory, "lock")}`);
  });
});

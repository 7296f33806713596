import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { NodeFileSystem } from "../node/node-file-system.js";
import type { FileHandle, FileSystem } from "../ports.js";
import { HeldDirectory } from "./held-directory.js";

const disk = vi.hoisted(() => ({ isApfs: false }));
vi.mock("node:fs", async (original) => {
  const actual = await original<typeof fs>();
  // APFS never lowers the link count of a directory below 2.
  const fstatSync = (descriptor: number, options?: fs.StatOptions) => {
    const found = actual.fstatSync(descriptor, options);
    return disk.isApfs && found.isDirectory() ? Object.assign(found, { nlink: 2 }) : found;
  };
  return { ...actual, fstatSync };
});

/** So small that one read spans all writes between two checks. */
const RECORD_BYTES = 24;
const SYNC_MS = 0.0625;
const GAP_MS = 1 / 128;
let folder = "";
let directory = "";
let path = "";
let held: HeldDirectory<FileSystem>;
let file: FileHandle;
let end = 0;
let nowMs = 0;

beforeEach(async () => {
  nowMs = 1000;
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  folder = fs.mkdtempSync(join(tmpdir(), "held-"));
  directory = join(folder, "store");
  path = join(directory, "data");
  fs.mkdirSync(directory);
  held = new HeldDirectory<FileSystem>(new NodeFileSystem(), directory);
  file = await held.fileSystem.open(path, "create-exclusive");
  end = 0;
});
afterEach(async () => {
  disk.isApfs = false;
  vi.restoreAllMocks();
  await file.close();
  held.release();
  fs.rmSync(folder, { recursive: true });
});

/** Appends as a caller does that never pauses. */
function append(count = 1): void {
  for (let left = count; left > 0; left--) {
    nowMs += GAP_MS;
    file.writeSync(Buffer.alloc(RECORD_BYTES, 1 + (end % 251)), end);
    end += RECORD_BYTES;
  }
}

test("back-to-back writes share one check of the file per 5 ms, and a write after a pause triggers its own", () => {
  append(1000);
  const reads = vi.spyOn(file, "readSync");
  append(50 / GAP_MS);
  expect(reads).toHaveBeenCalledTimes(10);
  reads.mockClear();
  for (let write = 0; write < 10; write++) {
    nowMs += 2 * SYNC_MS;
    append();
    file.syncSync();
  }
  expect(reads).toHaveBeenCalledTimes(10);
});

test("an external change to a file is detected after a write pause of far less than a millisecond", () => {
  append(1000);
  fs.unlinkSync(path);
  nowMs += 2 * GAP_MS;
  expect(append).toThrow(`${path} was removed or renamed while it was open`);
});

test("a truncation is detected even if later unchecked writes have restored the file's size", () => {
  append(1000);
  fs.truncateSync(path, 0);
  expect(() => append(5 / GAP_MS + 1)).toThrow(/truncated/);
});

test("a preallocated file must keep its size and its latest write", async () => {
  await file.write(Buffer.alloc(4096), 0);
  append();
  const older = fs.readFileSync(path);
  append();
  fs.truncateSync(path, 2048);
  expect(append).toThrow(`${path} was truncated while it was open`);
  await file.close();
  file = await held.fileSystem.open(path, "read-write");
  append();
  fs.writeFileSync(path, older);
  expect(append).toThrow(`${path} was truncated or overwritten while it was open`);
  expect(fs.readFileSync(path)).toEqual(older);
});

test("a sync fails if its file is deleted while the sync is in progress", async () => {
  append();
  const syncing = file.sync();
  fs.unlinkSync(path);
  nowMs += 1;
  await expect(syncing).rejects.toThrow("was removed");
});

test("harmless external changes, and changes by this process, cause no failure", async () => {
  append(2);
  fs.linkSync(path, join(folder, "link"));
  fs.chmodSync(path, 0o640);
  fs.utimesSync(path, 1, 1);
  fs.writeFileSync(path, fs.readFileSync(path).fill(0xff, RECORD_BYTES, RECORD_BYTES + 1));
  append();
  const renaming = held.fileSystem.rename(path, `${path}.2`);
  while (fs.existsSync(path)) await new Promise(setImmediate);
  append();
  await renaming;
  end = RECORD_BYTES;
  await file.truncate(end);
  append(2);
  await held.fileSystem.unlink(`${path}.2`);
  append();
  await expect(file.sync()).resolves.toBeUndefined();
});

test.each([2, 50])("of %i required files, only this process may remove one", async (count) => {
  const old = (number: number): string => join(directory, `${number}.old`);
  held.requireNames(/\.old$/);
  for (let number = 0; number < count; number++) fs.writeFileSync(old(number), "");
  append();
  const removing = held.fileSystem.unlink(old(0));
  while (fs.existsSync(old(0)));
  append();
  await removing;
  append();
  fs.unlinkSync(old(1));
  nowMs += 25;
  expect(append).toThrow(`${old(1)} was removed or renamed while it was open`);
});

test("required files are checked for truncation one at a time, and all together when a file is rotated", async () => {
  const old = (number: number): string => join(directory, `${number}.old`);
  for (let number = 10; number < 40; number++) fs.writeFileSync(old(number), "sealed");
  held.requireFiles(/\.old$/);
  const own = await held.fileSystem.open(old(10), "read-write");
  await own.truncate(2);
  await own.close();
  fs.writeFileSync(`${path}.short`, "s");
  await held.fileSystem.rename(`${path}.short`, old(11));
  const turns = (): void => {
    for (let turn = 0; turn < 4; turn++) {
      nowMs += 50;
      append();
    }
  };
  turns();
  fs.truncateSync(old(39), 5);
  append();
  expect(turns).toThrow(`${old(39)} was truncated while it was open`);
  held.requireFiles(/\.old$/);
  fs.truncateSync(old(38), 5);
  await held.fileSystem.rename(path, old(40));
  expect(append).toThrow(`${old(38)} was truncated while it was open`);
});

test("the lock's temporary file may be deleted by a cleanup while it is being written", async () => {
  const aside = join(directory, "lock.0123456789abcdef.tmp");
  await file.close();
  file = await held.fileSystem.open(aside, "create-exclusive");
  fs.unlinkSync(aside);
  append();
  await expect(file.sync()).resolves.toBeUndefined();
});

// Windows cannot move or delete a directory that is in use.
describe.skipIf(process.platform === "win32")("a directory", () => {
  test.each([false, true])("that is deleted is reported as such (APFS: %s)", async (isApfs) => {
    disk.isApfs = isApfs;
    append();
    fs.rmSync(directory, { recursive: true });
    const reason = `${directory} was deleted while it was open`;
    expect(append).toThrow(reason);
    await expect(held.fileSystem.open(path, "read")).rejects.toThrow(reason);
  });

  test("inside a locked directory detects that both were replaced by a copy", async () => {
    const inner = join(directory, "log");
    fs.mkdirSync(inner);
    fs.writeFileSync(join(inner, "id"), "log 1");
    const nested = new HeldDirectory(held.fileSystem, inner);
    onTestFinished(() => nested.release());
    nested.identify({ name: "id", id: Buffer.from("log 1"), isManifest: false });
    await file.close();
    file = await nested.fileSystem.open(join(inner, "data"), "create-exclusive");
    fs.renameSync(directory, join(folder, "moved"));
    append();
    fs.cpSync(join(folder, "moved"), directory, { recursive: true });
    expect(append).toThrow(`${inner} was replaced by a copy while it was open`);
  });

  test("inside a locked directory checks the outer names before a slow write, and its own file after it too", async () => {
    const inner = join(directory, "log");
    fs.mkdirSync(inner);
    held.requireNames(/^data$/);
    const nested = new HeldDirectory(held.fileSystem, inner);
    onTestFinished(() => nested.release());
    await file.close();
    file = await nested.fileSystem.open(join(inner, "data"), "create-exclusive");
    const writeSlowly = async (meanwhile: () => void): Promise<void> => {
      nowMs += 1;
      const writing = file.writeDurably?.(Buffer.alloc(RECORD_BYTES, 1), 0);
      meanwhile();
      nowMs += 1;
      await writing;
    };
    await writeSlowly(() => fs.unlinkSync(path));
    await expect(writeSlowly(() => undefined)).rejects.toThrow(`${path} was removed`);
    fs.writeFileSync(path, "");
    const removal = writeSlowly(() => fs.unlinkSync(join(inner, "data")));
    await expect(removal).rejects.toThrow(`${join(inner, "data")} was removed`);
  });

  test("inside a locked directory may be moved with it, but not out of it", async () => {
    const inner = join(directory, "log");
    fs.mkdirSync(inner);
    const nested = new HeldDirectory(held.fileSystem, inner);
    onTestFinished(() => nested.release());
    await file.close();
    file = await nested.fileSystem.open(join(inner, "data"), "create-exclusive");
    fs.renameSync(directory, join(folder, "moved"));
    append();
    fs.renameSync(join(folder, "moved", "log"), join(folder, "log"));
    expect(append).toThrow(`${inner} was moved or deleted while it was open`);
  });
});

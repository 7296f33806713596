/**
 * The conformance tests for file systems. They cover the behaviour that can be observed without a
 * power cut.
 */
import assert from "node:assert/strict";
import type { BasicFileHandle, BasicFileSystem, FileSystem } from "../ports.js";
import { assertCode, type Suite } from "./conformance-case.js";
import {
  basicHandleCases,
  type HandleCases,
  type HandleOf,
  storeHandleCases,
} from "./file-handle-conformance.js";

/** A file system to examine, with an empty directory of its own. */
export interface FileSystemSubject<Files = FileSystem> {
  readonly fileSystem: Files;
  /** The path of an existing, empty directory. */
  readonly root: string;
  /** Called after each test, to clean up. */
  close(): Promise<void>;
}

export type BasicFileSystemSubject = FileSystemSubject<BasicFileSystem>;

/** Test bodies by title. */
type Cases<Files> = Record<string, (fileSystem: Files, root: string) => Promise<void>>;

const basicCases: Cases<BasicFileSystem> = {
  "join puts a separator between segments and keeps the order": async (fs, root) => {
    await fs.makeDirectory(fs.join(root, "a", "b"));
    assert.deepEqual(await fs.list(fs.join(root, "a")), ["b"]);
  },
  "create-exclusive makes an empty file, and fails with EEXIST when the name is taken": async (
    fs,
    root,
  ) => {
    const path = fs.join(root, "file");
    const handle = await fs.open(path, "create-exclusive");
    assert.equal(await handle.size(), 0);
    await handle.close();
    await assertCode("EEXIST", async () => fs.open(path, "create-exclusive"));
    await assertCode("EEXIST", async () => fs.openSync(path, "create-exclusive"));
  },
  "read and read-write fail with ENOENT when nothing is there, and create nothing": async (
    fs,
    root,
  ) => {
    const path = fs.join(root, "missing");
    await assertCode("ENOENT", async () => fs.open(path, "read"));
    await assertCode("ENOENT", async () => fs.open(path, "read-write"));
    await assertCode("ENOENT", async () => fs.openSync(path, "read"));
    assert.deepEqual(await fs.list(root), []);
  },
  "create-exclusive in a missing directory fails with ENOENT": async (fs, root) => {
    const path = fs.join(root, "missing", "file");
    await assertCode("ENOENT", async () => fs.open(path, "create-exclusive"));
  },
  "read-write opens an existing file without cutting it": async (fs, root) => {
    const path = fs.join(root, "file");
    await writeText(fs, path, "kept");
    const handle = await fs.open(path, "read-write");
    await handle.write(Buffer.from("K"), 0);
    await handle.close();
    assert.equal(await readText(fs, path), "Kept");
  },
  "stat tells files from directories, gives sizes, and undefined for nothing": async (fs, root) => {
    const path = fs.join(root, "file");
    await writeText(fs, path, "12345");
    const file = await fs.stat(path);
    assert.deepEqual([file?.kind, file?.size], ["file", 5]);
    assert.equal((await fs.stat(root))?.kind, "directory");
    assert.equal(await fs.stat(fs.join(root, "missing")), undefined);
    assert.equal(await fs.stat(fs.join(root, "missing", "deeper")), undefined);
  },
  "list gives names, not paths, of files and directories alike": async (fs, root) => {
    await writeText(fs, fs.join(root, "file"), "");
    await fs.makeDirectory(fs.join(root, "directory", "deeper"));
    assert.deepEqual([...(await fs.list(root))].sort(), ["directory", "file"]);
  },
  "list of a missing directory fails with ENOENT, of a file with ENOTDIR": async (fs, root) => {
    await assertCode("ENOENT", async () => fs.list(fs.join(root, "missing")));
    await writeText(fs, fs.join(root, "file"), "");
    await assertCode("ENOTDIR", async () => fs.list(fs.join(root, "file")));
  },
  "makeDirectory makes missing parents and does nothing when it exists": async (fs, root) => {
    const path = fs.join(root, "a", "b", "c");
    await fs.makeDirectory(path);
    await fs.makeDirectory(path);
    assert.equal((await fs.stat(path))?.kind, "directory");
  },
  "makeDirectory fails with EEXIST or ENOTDIR when a file is in the way": async (fs, root) => {
    await writeText(fs, fs.join(root, "file"), "");
    await assertCode("EEXIST", async () => fs.makeDirectory(fs.join(root, "file")));
    await assertCode(/^(ENOTDIR|EEXIST)$/, async () =>
      fs.makeDirectory(fs.join(root, "file", "below")),
    );
  },
  "syncDirectory accepts a directory and fails with ENOENT when there is none": async (
    fs,
    root,
  ) => {
    await writeText(fs, fs.join(root, "file"), "");
    await fs.syncDirectory(root);
    await assertCode("ENOENT", async () => fs.syncDirectory(fs.join(root, "missing")));
  },
  "rename moves a file over whatever had the name": async (fs, root) => {
    await writeText(fs, fs.join(root, "new"), "new");
    await writeText(fs, fs.join(root, "old"), "old");
    await fs.rename(fs.join(root, "new"), fs.join(root, "old"));
    assert.deepEqual(await fs.list(root), ["old"]);
    assert.equal(await readText(fs, fs.join(root, "old")), "new");
  },
  "rename, link and unlink of a missing file fail with ENOENT": async (fs, root) => {
    const [missing, other] = [fs.join(root, "missing"), fs.join(root, "other")];
    await assertCode("ENOENT", async () => fs.rename(missing, other));
    await assertCode("ENOENT", async () => fs.link(missing, other));
    await assertCode("ENOENT", async () => fs.unlink(missing));
  },
  "link gives a second name to the same bytes and refuses a taken one with EEXIST": async (
    fs,
    root,
  ) => {
    const [file, alias] = [fs.join(root, "file"), fs.join(root, "alias")];
    await writeText(fs, file, "shared");
    await fs.link(file, alias);
    await assertCode("EEXIST", async () => fs.link(file, alias));
    await fs.unlink(file);
    assert.equal(await readText(fs, alias), "shared");
  },
  "an open handle follows its file through a rename, and is not touched by a new one": async (
    fs,
    root,
  ) => {
    const [path, moved] = [fs.join(root, "path"), fs.join(root, "moved")];
    await writeText(fs, path, "old");
    const handle = await fs.open(path, "read");
    await fs.rename(path, moved);
    await writeText(fs, path, "new");
    assert.equal(await textOf(handle), "old");
    await handle.close();
  },
  "unlink takes a name away; an open handle goes on reading": async (fs, root) => {
    const path = fs.join(root, "file");
    await writeText(fs, path, "one");
    const handle = await fs.open(path, "read");
    await fs.unlink(path);
    assert.deepEqual(await fs.list(root), []);
    assert.equal(await textOf(handle), "one");
    await handle.close();
  },
};

/**
 * The cases that only the Raft log needs. For example, it finds the parent of its directory by
 * `..`, and the store does not.
 */
const logCases: Cases<BasicFileSystem> = {
  "join resolves .. to the parent": async (fs, root) => {
    assert.equal(fs.join(root, "a", ".."), fs.join(root));
  },
  "a handle opened for reading fails a write with a POSIX code": async (fs, root) => {
    await (await fs.open(fs.join(root, "file"), "create-exclusive")).close();
    const reader = await fs.open(fs.join(root, "file"), "read");
    await assertCode(/^E/, async () => reader.write(new Uint8Array(1), 0));
    await assertCode(/^E/, async () => reader.writeSync(new Uint8Array(1), 0));
    await reader.close();
  },
  "a closed handle fails with EBADF": async (fs, root) => {
    const handle = await fs.open(fs.join(root, "file"), "create-exclusive");
    await handle.close();
    await assertCode("EBADF", async () => handle.write(new Uint8Array(1), 0));
    await assertCode("EBADF", async () => handle.read(new Uint8Array(1), 0));
    await assertCode("EBADF", async () => handle.readSync(new Uint8Array(1), 0));
    await assertCode("EBADF", async () => handle.sync());
    await assertCode("EBADF", async () => handle.size());
  },
};

const storeCases: Cases<FileSystem> = {
  "stat gives two files two inodes, and two names of one file the same": async (fs, root) => {
    const [one, two, alias] = ["one", "two", "alias"].map((name) => fs.join(root, name));
    assert.ok(one !== undefined && two !== undefined && alias !== undefined);
    await writeText(fs, one, "1");
    await writeText(fs, two, "2");
    await fs.link(one, alias);
    const inode = (await fs.stat(one))?.inode;
    assert.notEqual(inode, (await fs.stat(two))?.inode);
    assert.equal(inode, (await fs.stat(alias))?.inode);
  },
  "freeBytes gives a number that is not negative": async (fs, root) => {
    assert.ok((await fs.freeBytes(root)) >= 0);
  },
  "removeDirectory removes an empty one and refuses one with entries": async (fs, root) => {
    const path = fs.join(root, "directory");
    await fs.makeDirectory(path);
    await writeText(fs, fs.join(path, "file"), "");
    await assertCode(/^(ENOTEMPTY|EEXIST)$/, async () => fs.removeDirectory(path));
    await fs.unlink(fs.join(path, "file"));
    await fs.removeDirectory(path);
    assert.equal(await fs.stat(path), undefined);
  },
  "unlinkSync takes a name away, and fails with ENOENT when there is none": async (fs, root) => {
    const path = fs.join(root, "file");
    await writeText(fs, path, "");
    fs.unlinkSync(path);
    assert.deepEqual(await fs.list(root), []);
    await assertCode("ENOENT", async () => fs.unlinkSync(path));
  },
};

/**
 * Registers one test per requirement that the store has of a file system:
 * `fileSystemConformance({ test, open: async () => ({ fileSystem, root, close }) })`.
 */
export function fileSystemConformance(suite: Suite<Promise<FileSystemSubject>>): void {
  register(suite, {
    ...basicCases,
    ...storeCases,
    ...onNewFile(basicHandleCases),
    ...onNewFile(storeHandleCases),
  });
}

/** Registers one test per requirement that the Raft library has of a file system. */
export function basicFileSystemConformance(suite: Suite<Promise<BasicFileSystemSubject>>): void {
  register(suite, { ...basicCases, ...logCases, ...onNewFile(basicHandleCases) });
}

function register<Files>(
  suite: Suite<Promise<FileSystemSubject<Files>>>,
  cases: Cases<Files>,
): void {
  for (const [title, body] of Object.entries(cases)) {
    suite.test(title, async () => {
      const subject = await suite.open();
      try {
        await body(subject.fileSystem, subject.root);
      } finally {
        await subject.close();
      }
    });
  }
}

function onNewFile<Files extends BasicFileSystem>(handleCases: HandleCases<Files>): Cases<Files> {
  const cases: Cases<Files> = {};
  for (const [title, body] of Object.entries(handleCases)) {
    cases[title] = async (fs, root) => {
      const path = fs.join(root, "file");
      const handle = (await fs.open(path, "create-exclusive")) as HandleOf<Files>;
      try {
        await body(handle, fs, path);
      } finally {
        await handle.close();
      }
    };
  }
  return cases;
}

async function writeText(fs: BasicFileSystem, path: string, text: string): Promise<void> {
  const handle = await fs.open(path, "create-exclusive");
  await handle.write(Buffer.from(text), 0);
  await handle.close();
}

async function readText(fs: BasicFileSystem, path: string): Promise<string> {
  const handle = await fs.open(path, "read");
  const text = await textOf(handle);
  await handle.close();
  return text;
}

async function textOf(handle: BasicFileHandle): Promise<string> {
  const bytes = Buffer.alloc(await handle.size());
  assert.equal(await handle.read(bytes, 0), bytes.length);
  return bytes.toString();
}

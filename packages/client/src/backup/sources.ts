/** Reads the bytes of a backup from a directory, a file or a stream. */
import { randomUUID } from "node:crypto";
import { createReadStream } from "node:fs";
import { type FileHandle, open, readdir, readFile, stat, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BackupError, incomplete, io } from "./errors.js";
import type { ReadBytes } from "./frames.js";
import { type BackupManifest, parseManifest } from "./manifest.js";
import type { BackupSource } from "./options.js";

export const DATA_FILE = "data.titan";
export const MANIFEST_FILE = "manifest.json";

export interface Source {
  readonly name: string;
  readonly size?: number;
  /** The manifest that a directory has beside its data. */
  readonly manifest?: BackupManifest;
  /** The first pass over the bytes. */
  readonly read: ReadBytes;
  /** Begins a further pass. */
  reread(offset: number): ReadBytes;
  close(): Promise<void>;
}

/** @param willReread makes a stream keep its bytes in a temporary file */
export async function openSource(source: BackupSource, willReread: boolean): Promise<Source> {
  if (typeof source !== "string") return openStream(source, "the input", willReread);
  return io(`read ${source}`, async () => {
    const stats = await stat(source);
    if (stats.isFile()) return openFile(source);
    if (!stats.isDirectory()) return openStream(readPipe(source), source, willReread);
    const manifest = await manifestIn(source);
    return { ...(await openFile(join(source, DATA_FILE))), manifest };
  });
}

/** The manifest in a directory or a JSON file; `undefined` if the path is something else. */
export function findManifest(path: string): Promise<BackupManifest | undefined> {
  return io(`read ${path}`, async () => {
    if ((await stat(path)).isDirectory()) return manifestIn(path);
    return path.endsWith(".json") ? parseManifest(await readFile(path), path) : undefined;
  });
}

async function manifestIn(directory: string): Promise<BackupManifest> {
  const names = await readdir(directory);
  const path = join(directory, MANIFEST_FILE);
  if (names.includes(MANIFEST_FILE)) return parseManifest(await readFile(path), path);
  if (names.includes(DATA_FILE)) throw incomplete(directory);
  const message = `${directory} contains no backup: specify a directory created by \`titan backup\``;
  throw new BackupError("BACKUP_FORMAT", message);
}

async function openFile(name: string): Promise<Source> {
  const { size } = await stat(name);
  const file = await open(name, "r");
  const reread = (offset: number) => fileReader(file, name, offset);
  return { name, size, read: reread(0), reread, close: () => file.close() };
}

export function fileReader(file: FileHandle, name: string, offset: number): ReadBytes {
  let position = offset;
  return (count) =>
    io(`read ${name}`, async () => {
      const bytes = Buffer.allocUnsafe(count);
      let filled = 0;
      while (filled < count) {
        const { bytesRead } = await file.read(bytes, filled, count - filled, position);
        if (bytesRead === 0) break;
        filled += bytesRead;
        position += bytesRead;
      }
      return bytes.subarray(0, filled);
    });
}

async function* readPipe(path: string): AsyncGenerator<Uint8Array> {
  yield* createReadStream(path);
}

async function openStream(
  stream: AsyncIterable<Uint8Array>,
  name: string,
  willReread: boolean,
): Promise<Source> {
  const chunks = stream[Symbol.asyncIterator]();
  const spooling = `keep a copy of ${name} in ${tmpdir()} (TMPDIR)`;
  let spool: FileHandle | undefined;
  let rest: Uint8Array = new Uint8Array(0);
  return {
    name,
    read: async (count) => {
      const bytes = Buffer.allocUnsafe(count);
      let filled = 0;
      while (filled < count) {
        if (rest.length === 0) {
          const next = await io(`read ${name}`, () => chunks.next());
          if (next.done === true) break;
          if (typeof next.value === "string") throw new TypeError("the stream must produce bytes");
          rest = next.value;
        }
        const part = rest.subarray(0, count - filled);
        bytes.set(part, filled);
        filled += part.length;
        rest = rest.subarray(part.length);
      }
      const taken = bytes.subarray(0, filled);
      if (!willReread) return taken;
      await io(spooling, async () => {
        spool ??= await openSpool();
        await spool.appendFile(taken);
      });
      return taken;
    },
    reread: (offset) => {
      if (spool === undefined) throw new Error("assertion: the stream was kept");
      return fileReader(spool, name, offset);
    },
    close: async () => {
      await spool?.close();
      await chunks.return?.();
    },
  };
}

/** The file has no name, so even a killed process leaves nothing behind. */
async function openSpool(): Promise<FileHandle> {
  const path = join(tmpdir(), `titan-restore-${randomUUID()}`);
  const file = await open(path, "ax+", 0o600);
  await unlink(path);
  return file;
}

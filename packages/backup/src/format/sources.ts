/** Reads the bytes of a backup from a directory, a file, object storage or a stream. */
import { randomUUID } from "node:crypto";
import { createReadStream } from "node:fs";
import { type FileHandle, open, readFile, stat, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BackupError, incomplete, io } from "../model/errors.js";
import { parseManifest, type StoredManifest } from "../model/manifest.js";
import type { BackupSource } from "../model/options.js";
import {
  type BackupStorage,
  isStorage,
  listNames,
  locationOf,
  type ObjectReader,
  readObject,
} from "../model/storage.js";
import { fileReader, openReader } from "../storage/directory-storage.js";
import { isUrl, openParent, openStorage } from "../storage/open-storage.js";
import { BASES, FEED_FILE, INDEX } from "./feed-names.js";
import type { ReadBytes } from "./frames.js";

export const DATA_FILE = "data.titan";
export const MANIFEST_FILE = "manifest.json";

const DATED = /^titan-\d{8}T\d{9}Z\/$/;

export interface Source {
  readonly name: string;
  readonly size?: number;
  /** The manifest that a directory has beside its data. */
  readonly manifest?: StoredManifest;
  /** The first pass over the bytes. */
  readonly read: ReadBytes;
  /** Begins a further pass. */
  reread(offset: number): ReadBytes;
  close(): Promise<void>;
}

/** @param willReread makes a stream keep its bytes in a temporary file */
export async function openSource(
  source: BackupSource | BackupStorage,
  willReread: boolean,
  signal?: AbortSignal,
): Promise<Source> {
  if (isStorage(source)) return openDirectory(source);
  if (typeof source !== "string") {
    if (source?.[Symbol.asyncIterator]) return openStream(source, "the input", willReread);
    throw new TypeError(
      "a backup must be a path, a URL, a stream or a storage; pass several in an array",
    );
  }
  const kind = await kindOf(source, signal);
  if (kind === "pipe") return openStream(readPipe(source), source, willReread);
  if (kind === "directory") return openDirectory(openStorage(source, { signal }));
  if (isUrl(source)) return openObject(...openParent(source, { signal }), source);
  // The path stays as it is, since `..` after a symbolic link cannot be shortened.
  return sourceOf(await io(`read ${source}`, () => openReader(source, 0)), source);
}

/** The manifest in a directory or a JSON file; `undefined` if the path is something else. */
export async function findManifest(
  path: string,
  signal?: AbortSignal,
): Promise<StoredManifest | undefined> {
  if ((await kindOf(path, signal)) === "directory")
    return manifestIn(openStorage(path, { signal }));
  if (!path.endsWith(".json")) return undefined;
  const bytes = isUrl(path)
    ? await readObject(...openParent(path, { signal }))
    : await io(`read ${path}`, () => readFile(path));
  return parseManifest(Buffer.from(bytes ?? []), path);
}

async function kindOf(path: string, signal: AbortSignal | undefined) {
  if (!isUrl(path)) {
    const stats = await io(`read ${path}`, () => stat(path));
    if (stats.isFile()) return "file";
    return stats.isDirectory() ? "directory" : "pipe";
  }
  // Listing the directory first needs no permission outside of it.
  for await (const _ of openStorage(path, { signal }).list()) return "directory";
  const [parent, name] = openParent(path, { signal });
  const reader = name === "" ? undefined : await parent.open(name);
  await reader?.close();
  return reader === undefined ? "directory" : "file";
}

async function manifestIn(directory: BackupStorage): Promise<StoredManifest> {
  const bytes = await readObject(directory, MANIFEST_FILE);
  if (bytes) return parseManifest(Buffer.from(bytes), locationOf(directory, MANIFEST_FILE));
  const { location } = directory;
  const names = await listNames(directory, { shallow: true });
  if (names.includes(DATA_FILE)) throw incomplete(location);
  if (names.includes(FEED_FILE)) {
    const advice = "choose a moment in it, or specify one of the backups in its directory `bases`";
    throw new BackupError("BACKUP_FORMAT", `${location} is a continuous backup: ${advice}`);
  }
  const advice = adviceFor(directory, names) ?? "specify a directory created by `titan backup`";
  throw new BackupError("BACKUP_FORMAT", `${location} contains no backup: ${advice}`);
}

/**
 * Advice for a directory that is not a backup itself, but has backups below it.
 * @param names its shallow listing
 */
export function adviceFor(directory: BackupStorage, names: readonly string[]): string | undefined {
  if (names.includes(BASES) && names.includes(INDEX))
    return `it has lost its file ${FEED_FILE}. Put back a copy, or restore one of the backups in its directory \`bases\``;
  const isDated = (name: string): boolean =>
    DATED.test(name) && !names.includes(name.replace("/", ".partial"));
  const newest = names.findLast(isDated)?.slice(0, -1);
  return (
    newest &&
    `it has the dated backups of --keep. Restore or verify one of them; the newest is ${locationOf(directory, newest)}`
  );
}

async function openDirectory(directory: BackupStorage): Promise<Source> {
  const manifest = await manifestIn(directory);
  return { ...(await openObject(directory, DATA_FILE)), manifest };
}

async function openObject(
  storage: BackupStorage,
  object: string,
  name = locationOf(storage, object),
): Promise<Source> {
  const reader = await storage.open(object);
  if (reader === undefined)
    throw new BackupError("BACKUP_IO", `cannot read ${name}: it is missing`);
  return sourceOf(reader, name);
}

function sourceOf(reader: ObjectReader, name: string): Source {
  return {
    name,
    size: reader.size,
    read: bytesOf(reader),
    reread: (offset) => bytesOf({ read: reader.reread(offset) }),
    close: () => reader.close(),
  };
}

/** Adapts a reader to return `Buffer`s. Public types avoid `Buffer`, which needs Node's types. */
export function bytesOf({ read }: Pick<ObjectReader, "read">): ReadBytes {
  return async (count) => {
    const bytes = await read(count);
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  };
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
      return bytesOf({ read: fileReader(spool, name, offset) });
    },
    close: async () => {
      await spool?.close();
      await chunks.return?.();
    },
  };
}

/** Opens a temporary file that has no name, so that even a killed process leaves nothing behind. */
export async function openSpool(): Promise<FileHandle> {
  const path = join(tmpdir(), `titan-restore-${randomUUID()}`);
  const file = await open(path, "ax+", 0o600);
  await unlink(path);
  return file;
}

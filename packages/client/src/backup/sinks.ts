/** Writes the bytes of a backup to a directory or a stream. */
import { type FileHandle, mkdir, open, readdir, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { isUnableToSync } from "@titan/platform";
import { throwIfAborted } from "../retry/call-scope.js";
import { BackupError, io } from "./errors.js";
import type { ReadBytes } from "./frames.js";
import type { BackupManifest } from "./manifest.js";
import type { BackupStream } from "./options.js";
import { DATA_FILE, fileReader, MANIFEST_FILE } from "./sources.js";

export interface Sink {
  /** What an interrupted run wrote. `keep` drops all but the first bytes of it. */
  readonly earlier?:
    | { readonly name: string; readonly read: ReadBytes; keep(bytes: number): Promise<void> }
    | undefined;
  write(bytes: Uint8Array): Promise<void>;
  /** Makes the backup durable and marks it as complete. */
  finish(manifest: BackupManifest): Promise<void>;
  /** Deletes the unfinished backup. A stream cannot. */
  discard?(): Promise<void>;
  close(): Promise<void>;
}

export function streamSink(stream: BackupStream, signal: AbortSignal | undefined): Sink {
  let failure: Error | undefined;
  const onError = (error: Error): void => {
    failure ??= error;
  };
  stream.on("error", onError);
  const write = (bytes: Uint8Array) =>
    new Promise<void>((resolve, reject) => {
      // A stream that nobody reads never calls back.
      const onAbort = (): void => resolve();
      signal?.addEventListener("abort", onAbort, { once: true });
      stream.write(bytes, (error) => {
        signal?.removeEventListener("abort", onAbort);
        if (error) onError(error);
        if (failure === undefined) resolve();
        else reject(failure);
      });
    });
  return {
    write: async (bytes) => {
      throwIfAborted(signal);
      await io("write the backup", () => write(bytes));
      throwIfAborted(signal);
    },
    finish: async () => {},
    close: async () => {
      // A stream emits its error after it has called back, so a failed one keeps the listener.
      if (failure === undefined) stream.off("error", onError);
    },
  };
}

/** @throws BackupError `BACKUP_NOT_EMPTY`, and those of the disk */
export function openDirectorySink(directory: string, resume: boolean): Promise<Sink> {
  return io(`write to ${directory}`, async () => {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const names = (await readdir(directory)).filter((name) => name !== "lost+found");
    const refusal = (why: string) => new BackupError("BACKUP_NOT_EMPTY", `${directory} ${why}`);
    if (names.includes(MANIFEST_FILE))
      throw refusal("contains a finished backup: specify a new directory");
    if (names.includes(DATA_FILE)) {
      if (!resume) throw refusal("contains an unfinished backup: continue it with --resume");
      return new DirectorySink(directory, await open(join(directory, DATA_FILE), "r+"));
    }
    if (names.length > 0) throw refusal("is not empty: specify a new directory");
    return new DirectorySink(directory, undefined);
  });
}

class DirectorySink implements Sink {
  readonly earlier: Sink["earlier"];
  readonly #directory: string;
  readonly #path: string;
  readonly #found: FileHandle | undefined;
  /** Opened by the first write, so that a backup that cannot start leaves no file. */
  #file: FileHandle | undefined;
  #size = 0;

  constructor(directory: string, found: FileHandle | undefined) {
    this.#directory = directory;
    this.#path = join(directory, DATA_FILE);
    this.#found = found;
    this.earlier = found && {
      name: directory,
      read: fileReader(found, this.#path, 0),
      keep: (bytes) => {
        this.#size = bytes;
        return io(`write ${this.#path}`, () => found.truncate(bytes));
      },
    };
  }

  write(bytes: Uint8Array): Promise<void> {
    return io(`write ${this.#path}`, async () => {
      await (await this.#ownFile()).appendFile(bytes);
      this.#size += bytes.length;
    });
  }

  finish(manifest: BackupManifest): Promise<void> {
    return io(`write to ${this.#directory}`, async () => {
      await (await this.#ownFile()).sync().catch(async (error: unknown) => {
        // A resumed run would read from the cache what the disk may have lost.
        await rm(this.#path, { force: true });
        throw error;
      });
      const path = join(this.#directory, MANIFEST_FILE);
      const text = `${JSON.stringify(manifest, undefined, 2)}\n`;
      await writeFile(`${path}.tmp`, text, { mode: 0o600, flush: true });
      await rename(`${path}.tmp`, path);
      await syncDirectory(this.#directory);
      await syncDirectory(dirname(this.#directory));
    });
  }

  async discard(): Promise<void> {
    await this.close();
    await io(`remove ${this.#path}`, () => rm(this.#path, { force: true }));
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#file?.close(), this.#found?.close()]);
  }

  async #ownFile(): Promise<FileHandle> {
    this.#file ??= await open(this.#path, this.#found === undefined ? "ax" : "a", 0o600);
    if ((await this.#file.stat()).size === this.#size) return this.#file;
    const message = `another process is writing to ${this.#path}: run one backup at a time`;
    throw new BackupError("BACKUP_IO", message);
  }
}

async function syncDirectory(path: string): Promise<void> {
  if (process.platform === "win32") return;
  const directory = await open(path, "r");
  try {
    await directory.sync();
  } catch (error) {
    if (!isUnableToSync(error)) throw error;
  } finally {
    await directory.close();
  }
}

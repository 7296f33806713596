/** Writes the bytes of a backup to a directory or a stream. */
import { throwIfAborted } from "@titan/platform";
import { BackupError, io } from "../model/errors.js";
import type { BackupStream } from "../model/options.js";
import { type BackupStorage, listNames } from "../model/storage.js";
import type { ReadBytes } from "./frames.js";
import { bytesOf, DATA_FILE, MANIFEST_FILE } from "./sources.js";

export interface Sink {
  /** The data that an interrupted run wrote. `keep` truncates it to the given length. */
  readonly earlier?:
    | { readonly name: string; readonly read: ReadBytes; keep(bytes: number): Promise<void> }
    | undefined;
  write(bytes: Uint8Array): Promise<void>;
  /** Makes the backup durable and marks it as complete. A directory also gets `files`, by name. */
  finish(manifestText: string, files?: Readonly<Record<string, string>>): Promise<void>;
  /** Deletes the unfinished backup. A stream's sink lacks this method. */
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

/** @throws BackupError `BACKUP_NOT_EMPTY`, and those of the storage */
export async function openDirectorySink(directory: BackupStorage, resume: boolean): Promise<Sink> {
  const { location } = directory;
  const data = await directory.openWriter(DATA_FILE);
  const refusal = (why: string) => new BackupError("BACKUP_NOT_EMPTY", `${location} ${why}`);
  const names = (await listNames(directory, { shallow: true })).filter(
    (name) => name !== "lost+found/",
  );
  if (names.includes(MANIFEST_FILE))
    throw refusal("contains a finished backup: specify a new directory");
  if (data.exists && !resume)
    throw refusal("contains an unfinished backup: continue it with --resume");
  if (!data.exists && names.length > 0) throw refusal("is not empty: specify a new directory");
  const earlier = data.exists ? await data.readEarlier() : undefined;
  return {
    earlier: earlier && {
      name: location,
      read: bytesOf(earlier),
      keep: (bytes) => data.keep(bytes),
    },
    write: (bytes) => data.write(bytes),
    finish: async (manifestText, files = {}) => {
      await data.finish();
      for (const [name, text] of Object.entries(files))
        await directory.write(name, Buffer.from(text));
      await directory.write(MANIFEST_FILE, Buffer.from(manifestText));
    },
    discard: () => data.discard(),
    close: async () => void (await Promise.allSettled([earlier?.close(), data.close()])),
  };
}

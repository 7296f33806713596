/**
 * Where backups are kept: a directory, a path in an S3 bucket, or memory. Names are relative and
 * use `/`. Directories exist only through the objects in them. Failures are `BackupError`s.
 */

import { closing } from "./closing.js";
import { BackupError } from "./errors.js";

export interface StoredObject {
  readonly name: string;
  readonly size: number;
}

export interface ListOptions {
  /** Only names that begin with this. */
  readonly prefix?: string | undefined;
  /** Only names that sort after this. */
  readonly after?: string | undefined;
  /** Lists each directory below the prefix as one entry, whose name ends in `/`. */
  readonly shallow?: boolean | undefined;
}

export interface ObjectReader {
  /** The size of the whole object. */
  readonly size: number;
  /** Gives the next `count` bytes, or fewer at the end. */
  read(this: void, count: number): Promise<Uint8Array>;
  /** Begins another pass, which never reads an object that has replaced this one. */
  reread(offset: number): ObjectReader["read"];
  close(): Promise<void>;
}

/** Writes an object of unknown size, which a later writer can continue. */
export interface ObjectWriter {
  /** Whether an earlier writer left something. Then {@link keep} must precede the first write. */
  readonly exists: boolean;
  /** Reads what the earlier writer left. */
  readEarlier(): Promise<ObjectReader>;
  /** Drops all but the first bytes of it. */
  keep(bytes: number): Promise<void>;
  /** The writer may keep `bytes`, so they must not change afterwards. */
  write(bytes: Uint8Array): Promise<void>;
  /** Makes the object durable. */
  finish(): Promise<void>;
  /** Deletes the object. */
  discard(): Promise<void>;
  /** Leaves an unfinished object for a later writer. It never fails. */
  close(): Promise<void>;
}

export interface BackupStorage {
  /** The path or URL, for messages. */
  readonly location: string;
  /** The storage of a subdirectory, which need not exist. */
  at(directory: string): BackupStorage;
  /** Lists objects in the order of their names' UTF-8 bytes. A missing directory is empty. */
  list(options?: ListOptions): AsyncIterable<StoredObject>;
  /** @returns `undefined` if there is no such object */
  open(name: string, offset?: number): Promise<ObjectReader | undefined>;
  /** Creates or replaces an object, atomically and durably. A failure may have written it. */
  write(name: string, bytes: Uint8Array): Promise<void>;
  /**
   * Like {@link write}, but of several callers only one succeeds.
   * @returns false if the object exists
   */
  create(name: string, bytes: Uint8Array): Promise<boolean>;
  /** Deletes an object if it exists. */
  delete(name: string): Promise<void>;
  openWriter(name: string): Promise<ObjectWriter>;
}

export function isStorage(value: unknown): value is BackupStorage {
  return typeof (value as Partial<BackupStorage> | undefined)?.openWriter === "function";
}

/** The path or URL of an object, for messages. */
export function locationOf(storage: BackupStorage, name: string): string {
  return storage.at(name).location;
}

/** Reads a whole object. @returns `undefined` if there is none */
export async function readObject(
  storage: BackupStorage,
  name: string,
): Promise<Uint8Array | undefined> {
  const reader = await storage.open(name);
  await using _ = closing(reader);
  return await reader?.read(reader.size);
}

export async function listNames(storage: BackupStorage, options?: ListOptions): Promise<string[]> {
  const names: string[] = [];
  for await (const { name } of storage.list(options)) names.push(name);
  return names;
}

export function compareNames(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

export function bytesReader(bytes: Uint8Array, offset: number): ObjectReader {
  const reread = (from: number): ObjectReader["read"] => {
    let position = from;
    return async (count) => {
      position += count;
      return Buffer.from(bytes.subarray(position - count, position));
    };
  };
  return { size: bytes.length, read: reread(offset), reread, close: async () => {} };
}

export function anotherWriter(location: string): BackupError {
  const message = `another process is writing to ${location}: run one backup at a time`;
  return new BackupError("BACKUP_IO", message);
}

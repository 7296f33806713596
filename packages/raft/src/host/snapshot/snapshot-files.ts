/**
 * Snapshots on disk, one file each, in one directory for all groups of a host:
 *
 *     g<group>-<index>-<random>.snapshot   complete and durable, in the chunks of `snapshot-format.ts`
 *     g<group>-<index>-<random>.partial    being written; worthless after a restart
 *
 * A file gets its final name only when it is durable. The log says which file is current.
 */

import { syncNames } from "@titan/platform";
import { makeDurableDirectory } from "../../wal/open-directory.js";
import type { FileHandle, FileSystem, Random } from "../../wal/ports.js";
import { snapshotDamaged } from "../errors.js";
import { ChunkDecoder } from "./snapshot-format.js";

const READ_BYTES = 256 * 1024;

const NAME = /^g(\d{1,16})-\d{1,16}-[0-9a-f]{8}\.(snapshot|partial)$/;

function groupOf(name: string): number | undefined {
  const match = NAME.exec(name);
  return match === null ? undefined : Number(match[1]);
}

export class SnapshotFiles {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #random: Random;
  /** All files, by group, so that opening a group need not look at those of others. */
  readonly #names = new Map<number, Set<string>>();
  /** The reference count of each file that is being read or retained. */
  readonly #readers = new Map<string, number>();
  /** Files to be removed once nobody reads them. */
  readonly #toRemove = new Set<string>();

  private constructor(fileSystem: FileSystem, directory: string, random: Random) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
    this.#random = random;
  }

  /** Makes the directory if it is missing. */
  static async open(
    fileSystem: FileSystem,
    directory: string,
    random: Random,
  ): Promise<SnapshotFiles> {
    await makeDurableDirectory(fileSystem, directory);
    const files = new SnapshotFiles(fileSystem, directory, random);
    for (const name of await fileSystem.list(directory)) files.#note(name);
    return files;
  }

  /**
   * Stores encoded chunks, checking them on the way.
   * @returns the file's name, once it is durable
   * @throws RaftHostError `RAFT_HOST_SNAPSHOT_DAMAGED`; what `chunks` or the file system throws
   */
  async store(group: number, index: number, chunks: AsyncIterable<Uint8Array>): Promise<string> {
    const file = await this.begin(group, index);
    try {
      for await (const piece of chunks) await file.append(piece);
      return await file.finish();
    } catch (error) {
      await file.discard();
      throw error;
    }
  }

  /** Begins a file. It must be finished or discarded. */
  async begin(group: number, index: number): Promise<PartialFile> {
    const nonce = this.#random
      .nextInt(2 ** 32)
      .toString(16)
      .padStart(8, "0");
    const stem = `g${group}-${index}-${nonce}`;
    const partial = `${stem}.partial`;
    const handle = await this.#fileSystem.open(this.#path(partial), "create-exclusive");
    this.#note(partial);
    return new PartialFile(handle, {
      finish: async () => {
        const name = `${stem}.snapshot`;
        await this.#fileSystem.rename(this.#path(partial), this.#path(name));
        this.#forget(partial);
        this.#note(name);
        await syncNames(this.#fileSystem, this.#directory);
        return name;
      },
      discard: () => this.remove(partial),
    });
  }

  /** Yields the file's raw bytes from position `from` on. It is not removed meanwhile. */
  async *readEncoded(name: string, from = 0): AsyncGenerator<Uint8Array> {
    this.retain(name);
    let hasFailed = false;
    try {
      const handle = await this.#open(name);
      try {
        yield* readAll(handle, from);
      } finally {
        await handle.close().catch(() => undefined);
      }
    } catch (error) {
      hasFailed = true;
      throw error;
    } finally {
      // A removal that fails too must not hide the error of the read.
      const released = this.release(name);
      await (hasFailed ? released.catch(() => undefined) : released);
    }
  }

  /**
   * The data of the chunks, each checked before it is handed out.
   * @throws RaftHostError `RAFT_HOST_SNAPSHOT_DAMAGED`
   */
  async *read(name: string): AsyncGenerator<Uint8Array> {
    const decoder = new ChunkDecoder();
    for await (const piece of this.readEncoded(name)) yield* decoder.push(piece);
    decoder.expectComplete();
  }

  /** Keeps a file from being removed until each `retain` is matched by a {@link release}. */
  retain(name: string): void {
    this.#readers.set(name, (this.#readers.get(name) ?? 0) + 1);
  }

  async release(name: string): Promise<void> {
    const readers = (this.#readers.get(name) ?? 1) - 1;
    if (readers > 0) {
      this.#readers.set(name, readers);
      return;
    }
    this.#readers.delete(name);
    if (this.#toRemove.has(name)) await this.remove(name);
  }

  /** Removes a file, now or when nobody reads it any more. One that is gone already is no error. */
  async remove(name: string): Promise<void> {
    if (this.#readers.has(name)) {
      this.#toRemove.add(name);
      return;
    }
    this.#toRemove.delete(name);
    const path = this.#path(name);
    if ((await this.#fileSystem.stat(path)) !== undefined) await this.#fileSystem.unlink(path);
    this.#forget(name);
  }

  /** Removes all files of a group except `keep`. The group must not be open. */
  async clean(group: number, keep: string | undefined): Promise<void> {
    for (const name of this.#names.get(group) ?? []) {
      if (name !== keep) await this.remove(name);
    }
  }

  #note(name: string): void {
    const group = groupOf(name);
    if (group === undefined) return;
    this.#names.getOrInsert(group, new Set()).add(name);
  }

  #forget(name: string): void {
    const group = groupOf(name);
    if (group === undefined) return;
    const names = this.#names.get(group);
    names?.delete(name);
    if (names?.size === 0) this.#names.delete(group);
  }

  #path(name: string): string {
    return this.#fileSystem.join(this.#directory, name);
  }

  async #open(name: string): Promise<FileHandle> {
    try {
      return await this.#fileSystem.open(this.#path(name), "read");
    } catch (error) {
      throw snapshotDamaged(`cannot open snapshot ${name}`, { cause: error });
    }
  }
}

async function* readAll(handle: FileHandle, from: number): AsyncGenerator<Uint8Array> {
  for (let position = from; ;) {
    const buffer = Buffer.allocUnsafe(READ_BYTES);
    const count = await handle.read(buffer, position);
    if (count === 0) return;
    yield buffer.subarray(0, count);
    position += count;
  }
}

/** The two ways to end a partial file: give it its final name, or remove it. */
interface FileEnds {
  finish(): Promise<string>;
  discard(): Promise<void>;
}

/** A snapshot file that is being written, piece by piece, each checked before it is written. */
export class PartialFile {
  /** Bytes written so far. A resumed transfer continues from here. */
  bytes = 0;
  readonly #handle: FileHandle;
  readonly #ends: FileEnds;
  readonly #decoder = new ChunkDecoder();

  constructor(handle: FileHandle, ends: FileEnds) {
    this.#handle = handle;
    this.#ends = ends;
  }

  /**
   * Appends encoded chunks, which may be cut anywhere. After a failure, call `discard`.
   * @throws RaftHostError `RAFT_HOST_SNAPSHOT_DAMAGED`; what the file system throws
   */
  async append(piece: Uint8Array): Promise<void> {
    this.#decoder.push(piece);
    await this.#handle.write(piece, this.bytes);
    this.bytes += piece.length;
  }

  /** @returns the file's final name, once it is durable @throws as `append` */
  async finish(): Promise<string> {
    this.#decoder.expectComplete();
    await this.#handle.sync();
    await this.#handle.close();
    return this.#ends.finish();
  }

  /** Never rejects: a file that cannot be removed is removed at the next start. */
  async discard(): Promise<void> {
    try {
      await this.#handle.close();
      await this.#ends.discard();
    } catch {
      // Nothing refers to the file, so it only wastes space until then.
    }
  }
}

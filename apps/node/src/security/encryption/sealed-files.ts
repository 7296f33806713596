/**
 * Encrypts snapshot files and change histories, which are written once, in order, and then synced.
 *
 *     "TITANSF1" · file id (16 random bytes) · sealed blocks of 64 KiB, the last one shorter
 *
 * A block that does not decrypt reads as the end of the file. Both kinds of file have checksums of
 * their own, by which their readers report that as damage.
 */
import { randomBytes } from "node:crypto";
import type { FileHandle, FileSystem } from "@titan/platform";
import { type DataKeys, SEAL_OVERHEAD_BYTES } from "./data-keys.js";

const SEALED_PATH = /(?:[\\/]history|\.snapshot|\.partial)(?:\.new)?$/;
const MAGIC = Buffer.from("TITANSF1");
const HEADER_BYTES = 24;
const BLOCK_BYTES = 64 * 1024;
const STORED_BLOCK_BYTES = BLOCK_BYTES + SEAL_OVERHEAD_BYTES;

/**
 * Wraps a file system so that snapshot and history files are encrypted. Other files pass through
 * unchanged, as do reads of files written before encryption was enabled.
 */
export function withSealedFiles(fileSystem: FileSystem, keys: DataKeys): FileSystem {
  const open: FileSystem["open"] = async (path, mode) => {
    const file = await fileSystem.open(path, mode);
    if (!SEALED_PATH.test(path)) return file;
    try {
      const header = Buffer.alloc(HEADER_BYTES);
      if (mode === "create-exclusive") {
        header.set([...MAGIC, ...randomBytes(HEADER_BYTES - MAGIC.length)]);
        await file.write(header, 0);
      } else {
        await file.read(header, 0);
      }
      if (!header.subarray(0, MAGIC.length).equals(MAGIC)) return file;
      return new SealedFile(file, keys, header.toString("hex", MAGIC.length));
    } catch (error) {
      await file.close().catch(() => undefined);
      throw error;
    }
  };
  return new Proxy(fileSystem, {
    get: (target, name): unknown => {
      const member: unknown = name === "open" ? open : Reflect.get(target, name);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}

class SealedFile implements FileHandle {
  readonly readSync = unsupported;
  readonly writeSync = unsupported;
  readonly syncSync = unsupported;
  readonly truncate = unsupported;
  readonly #file: FileHandle;
  readonly #keys: DataKeys;
  readonly #id: string;
  #writtenBlocks = 0;
  #pending = Buffer.alloc(0);

  constructor(file: FileHandle, keys: DataKeys, id: string) {
    this.#file = file;
    this.#keys = keys;
    this.#id = id;
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    const stored = Buffer.allocUnsafe(STORED_BLOCK_BYTES);
    let filled = 0;
    while (filled < into.length) {
      const block = Math.floor((position + filled) / BLOCK_BYTES);
      const offset = (position + filled) % BLOCK_BYTES;
      const count = await this.#file.read(stored, HEADER_BYTES + block * STORED_BLOCK_BYTES);
      const plain = this.#keys.unseal(stored.subarray(0, count), this.#placeOf(block));
      if (plain === undefined || offset >= plain.length) break;
      filled += plain.copy(into, filled, offset);
    }
    return filled;
  }

  async write(chunk: Uint8Array, position: number): Promise<void> {
    if (position !== this.#writtenBlocks * BLOCK_BYTES + this.#pending.length) unsupported();
    this.#pending = Buffer.concat([this.#pending, chunk]);
    while (this.#pending.length >= BLOCK_BYTES) await this.#writeBlock();
  }

  async sync(): Promise<void> {
    if (this.#pending.length > 0) await this.#writeBlock();
    await this.#file.sync();
  }

  async size(): Promise<number> {
    const stored = (await this.#file.size()) - HEADER_BYTES;
    return Math.max(0, stored - Math.ceil(stored / STORED_BLOCK_BYTES) * SEAL_OVERHEAD_BYTES);
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  closeSync(): void {
    this.#file.closeSync();
  }

  async #writeBlock(): Promise<void> {
    const block = this.#writtenBlocks;
    const sealed = this.#keys.seal(this.#pending.subarray(0, BLOCK_BYTES), this.#placeOf(block));
    await this.#file.write(sealed, HEADER_BYTES + block * STORED_BLOCK_BYTES);
    this.#pending = this.#pending.subarray(BLOCK_BYTES);
    this.#writtenBlocks += 1;
  }

  #placeOf(block: number): string {
    return `file ${this.#id} ${block}`;
  }
}

function unsupported(): never {
  throw new Error("assertion: an encrypted file is written once, in order, without blocking");
}

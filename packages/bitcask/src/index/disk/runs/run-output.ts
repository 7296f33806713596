import { type FileHandle, syncNames } from "@titan/platform";
import { ByteView } from "../../../files/format/byte-view.js";
import { TAG_BYTES } from "../../../files/format/record-format.js";
import {
  BlockSeal,
  encodeFooter,
  FOOTER_BYTES,
  type RunInfo,
} from "../../../files/format/run-format.js";
import type { BitcaskError } from "../../../model/errors.js";
import { toBitcaskError, writeFailure } from "../../../model/system/io-errors.js";
import type { RunFiles } from "./run-files.js";

interface OpenRun {
  readonly id: number;
  readonly salt: number;
  readonly keySalt: Buffer | undefined;
  readonly seal: BlockSeal;
  readonly handle: FileHandle;
}

/**
 * Buffers blocks and writes them to a series of *runs*, the sorted files of the disk index. To *seal* a
 * block is to add its checksum and, in an encrypted store, to encrypt it.
 */
export class RunOutput {
  /** The offset of the next block in its file. */
  offset = 0;
  readonly #files: RunFiles;
  readonly #keyId: number;
  readonly #created: { id: number }[] = [];
  #memory: ByteView;
  #filled = 0;
  #open: OpenRun | undefined;

  constructor(files: RunFiles) {
    this.#files = files;
    this.#keyId = files.options.keys.currentKeyId;
    this.#memory = new ByteView(Buffer.allocUnsafe(2 * files.options.sizes.bufferBytes));
  }

  get isFull(): boolean {
    return this.#filled >= this.#files.options.sizes.bufferBytes;
  }

  /** Copies a block whose header is unset. @returns its size on disk */
  append(block: Uint8Array): number {
    const size = block.length + (this.#keyId === 0 ? 0 : TAG_BYTES);
    const needed = this.#filled + size + FOOTER_BYTES;
    if (needed > this.#memory.bytes.length) {
      this.#memory = new ByteView(Buffer.concat([this.#memory.bytes], 2 * needed));
    }
    this.#memory.bytes.set(block, this.#filled);
    this.#memory.view.setUint32(this.#filled + 4, block.length, true);
    this.#filled += size;
    this.offset += size;
    return size;
  }

  async write(footer?: Buffer): Promise<void> {
    const { id, seal, handle } = this.#open ?? (await this.#create());
    const memory = this.#memory;
    const start = this.offset - this.#filled;
    let at = 0;
    while (at < this.#filled) {
      at += seal.seal(memory, at, memory.view.getUint32(at + 4, true), start + at);
    }
    at += footer?.copy(memory.bytes, at) ?? 0;
    this.#filled = 0;
    try {
      await handle.write(memory.bytes.subarray(0, at), start);
    } catch (error) {
      throw writeFailure(error, "write", this.#files.pathOf(id));
    }
  }

  /** Adds the footer, then syncs and closes the file. */
  async endFile(contents: Omit<RunInfo, "id" | "salt" | "keyId" | "bytes">): Promise<RunInfo> {
    const { id, salt, keySalt, handle } = this.#open ?? (await this.#create());
    const info = { id, salt, keyId: this.#keyId, bytes: this.offset + FOOTER_BYTES, ...contents };
    await this.write(encodeFooter(info, keySalt));
    try {
      await handle.sync();
      await handle.close();
    } catch (error) {
      throw syncFailure(error, this.#files.pathOf(id));
    }
    this.#open = undefined;
    this.offset = 0;
    return info;
  }

  async syncDirectory(): Promise<void> {
    const {
      fileSystem,
      options: { directory },
    } = this.#files;
    try {
      await syncNames(fileSystem, directory);
    } catch (error) {
      throw syncFailure(error, directory);
    }
  }

  /** Removes all files that were created. Never rejects. */
  async abort(): Promise<void> {
    await this.#open?.handle.close().catch(() => undefined);
    this.#open = undefined;
    await this.#files.remove(this.#created.splice(0));
  }

  async #create(): Promise<OpenRun> {
    const salt = this.#files.options.random.nextInt(2 ** 32);
    const cipher = this.#files.cipherOf(this.#keyId);
    const keySalt = cipher?.drawSalt();
    const { id, handle } = await this.#files.create();
    this.#created.push({ id });
    const seal = new BlockSeal(id, salt, keySalt && cipher?.sidecarKey(keySalt));
    this.#open = { id, salt, keySalt, seal, handle };
    return this.#open;
  }
}

function syncFailure(error: unknown, file: string): BitcaskError {
  return toBitcaskError(error, { action: "sync", file, otherwise: "BITCASK_SYNC_FAILED" });
}

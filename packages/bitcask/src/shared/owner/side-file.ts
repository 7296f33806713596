/**
 * A file of checksummed records, by which the *owner* of a shared store (the process that has it open)
 * passes state to the next owner. It is encrypted if the store is. It is never synced, because its
 * content matters only to running processes, which a machine crash ends too.
 */
import { createHmac } from "node:crypto";
import { readFileSync, renameSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import {
  ByteReader,
  ByteWriter,
  type FileHandle,
  MalformedBytes,
  NONCE_BYTES,
  randomBytes,
  randomHex,
  SystemRandom,
  seal,
  unseal,
} from "@titan/platform";
import type { Store } from "../../engine/store.js";
import { removeQuietly } from "../wire/endpoint.js";

const NO_BYTES = new Uint8Array(0);
/** A write within one page is atomic even if the process is killed. */
const PAGE_BYTES = 4096;
/** A reader interprets this filler as an incomplete record, and stops there. */
const PADDING = 0xff;

type Fields = (writer: ByteWriter) => void;

export class SideFile {
  readonly path: string;
  readonly #store: Store;
  /**
   * The encryption keys. Records are written with the first, and read with any. `undefined` means
   * no encryption.
   */
  readonly #secrets: readonly (Uint8Array | undefined)[];
  readonly #random = new SystemRandom();
  #file: FileHandle | undefined;
  /** The inode and the size of the open file, as this process has left it. */
  #inode = 0;
  #size = 0;
  bytes = 0;

  /**
   * @param purpose is used to derive a separate encryption key for the file
   * @param keyId defaults to the current key. Reading then also tries the keys of the data files,
   *   since an earlier owner may have used another key.
   */
  static async at(store: Store, path: string, purpose: string, keyId?: number): Promise<SideFile> {
    const { keys } = store.parts;
    const earlier = store.files.list().map(({ cipher }) => cipher?.keyId ?? 0);
    const ids =
      keyId === undefined ? [keys.currentKeyId, ...earlier.sort((a, b) => b - a)] : [keyId];
    const secrets = [...new Set(ids)].map(async (id) => {
      const key = id === 0 ? undefined : await keys.load(id);
      return key && createHmac("sha256", key).update(`titan-bitcask ${purpose}`).digest();
    });
    return new SideFile(store, path, await Promise.all(secrets));
  }

  private constructor(store: Store, path: string, secrets: readonly (Uint8Array | undefined)[]) {
    this.#store = store;
    this.path = path;
    this.#secrets = secrets;
  }

  /** Atomically replaces the content by one record, and opens the file for appending. */
  replace(fields: Fields): void {
    const record = this.#encode(fields);
    const aside = join(dirname(this.path), `lock.${randomHex(this.#random, 16)}.new`);
    let file: FileHandle | undefined;
    try {
      // Under root, `fileSystem` assigns the file to the directory's user, who may run the next owner.
      file = this.#store.options.fileSystem.openSync(aside, "create-exclusive");
      file.writeSync(record, 0);
      // Windows cannot replace an open file.
      this.close();
      renameSync(aside, this.path);
      this.#inode = statSync(this.path).ino;
    } catch (error) {
      removeQuietly(aside);
      file?.closeSync();
      throw error;
    }
    this.#file = file;
    this.#size = record.length;
    this.bytes = record.length;
  }

  /**
   * As `replace`, but in the space that the open file has, so it needs no free space or descriptor.
   * If the process ends meanwhile, the file has the old records, the new one, or none.
   */
  overwrite(fields: Fields): void {
    const file = this.#file;
    if (file === undefined) throw new Error(`${this.path} is not open`);
    this.#assertInPlace();
    const record = this.#encode(fields);
    const content = Buffer.alloc(Math.max(record.length, this.bytes), PADDING);
    content.set(record);
    if (content.length > PAGE_BYTES) {
      file.writeSync(Buffer.alloc(PAGE_BYTES, PADDING), 0);
      file.writeSync(content.subarray(PAGE_BYTES), PAGE_BYTES);
    }
    file.writeSync(content.subarray(0, PAGE_BYTES), 0);
    this.#size = Math.max(this.#size, content.length);
    this.bytes = record.length;
  }

  append(fields: Fields): void {
    const record = this.#encode(fields);
    if (this.#file !== undefined) this.#assertInPlace();
    this.#file?.writeSync(record, this.bytes);
    this.bytes += record.length;
    this.#size = Math.max(this.#size, this.bytes);
  }

  /**
   * Throws if the file was replaced or truncated, since the next owner would assume that it is
   * complete.
   */
  #assertInPlace(): void {
    const { ino, size } = statSync(this.path);
    if (ino === this.#inode && size >= this.#size) return;
    throw new Error(`${this.path} was replaced or truncated while it was open`);
  }

  #encode(fields: Fields): Uint8Array {
    const writer = new ByteWriter();
    fields(writer);
    let body = writer.finish();
    const [secret] = this.#secrets;
    if (secret !== undefined) {
      const nonce = randomBytes(this.#random, NONCE_BYTES);
      body = Buffer.concat([nonce, seal(secret, nonce, NO_BYTES, body)]);
    }
    const record = new ByteWriter(16 + body.length);
    record.u32(crc32(body));
    record.sizedBytes(body);
    return record.finish();
  }

  /** Yields the complete records. @throws if the file is missing, damaged or has another key */
  *read(): Generator<ByteReader> {
    for (const file = new ByteReader(readFileSync(this.path)); file.remaining > 0;) {
      let record: [checksum: number, stored: Uint8Array];
      try {
        record = [file.u32(), file.sizedBytes()];
      } catch {
        // The owner ended while it wrote this record.
        return;
      }
      const [checksum, stored] = record;
      const [nonce, sealed] = [stored.subarray(0, NONCE_BYTES), stored.subarray(NONCE_BYTES)];
      let body: Uint8Array | undefined;
      for (const secret of this.#secrets)
        body ??= secret ? unseal(secret, nonce, NO_BYTES, sealed) : stored;
      if (body === undefined || crc32(stored) !== checksum) throw new MalformedBytes("no record");
      yield new ByteReader(body);
    }
  }

  close(): void {
    const file = this.#file;
    this.#file = undefined;
    file?.closeSync();
  }
}

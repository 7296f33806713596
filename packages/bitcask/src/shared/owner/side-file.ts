/**
 * A file of checksummed records that an owner leaves to the next one, encrypted if the store is. It
 * is never synced, because it serves only processes, and they do not outlive the machine.
 */
import { createHmac } from "node:crypto";
import { readFileSync, renameSync } from "node:fs";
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

type Fields = (writer: ByteWriter) => void;

export class SideFile {
  readonly path: string;
  readonly #store: Store;
  readonly #secret: Uint8Array | undefined;
  readonly #random = new SystemRandom();
  #file: FileHandle | undefined;
  bytes = 0;

  /** @param purpose gives the file an encryption key of its own */
  static async at(
    store: Store,
    path: string,
    purpose: string,
    keyId = store.parts.keys.currentKeyId,
  ): Promise<SideFile> {
    const key = keyId === 0 ? undefined : await store.parts.keys.load(keyId);
    const secret = key && createHmac("sha256", key).update(`titan-bitcask ${purpose}`).digest();
    return new SideFile(store, path, secret);
  }

  private constructor(store: Store, path: string, secret: Uint8Array | undefined) {
    this.#store = store;
    this.path = path;
    this.#secret = secret;
  }

  /** Atomically replaces the content by one record, and opens the file for appending. */
  replace(fields: Fields): void {
    this.close();
    const aside = join(dirname(this.path), `lock.${randomHex(this.#random, 16)}.new`);
    try {
      // The port gives a file of root to the directory's user, who may be the next owner.
      this.#file = this.#store.options.fileSystem.openSync(aside, "create-exclusive");
      this.bytes = 0;
      this.append(fields);
      renameSync(aside, this.path);
    } catch (error) {
      removeQuietly(aside);
      throw error;
    }
  }

  append(fields: Fields): void {
    const writer = new ByteWriter();
    fields(writer);
    let body = writer.finish();
    if (this.#secret !== undefined) {
      const nonce = randomBytes(this.#random, NONCE_BYTES);
      body = Buffer.concat([nonce, seal(this.#secret, nonce, NO_BYTES, body)]);
    }
    const record = new ByteWriter(16 + body.length);
    record.u32(crc32(body));
    record.sizedBytes(body);
    this.#file?.writeSync(record.finish(), this.bytes);
    this.bytes += record.length;
  }

  /** Yields the complete records. @throws if the file is missing, damaged or has another key */
  *read(): Generator<ByteReader> {
    for (const file = new ByteReader(readFileSync(this.path)); file.remaining > 0; ) {
      let record: [checksum: number, stored: Uint8Array];
      try {
        record = [file.u32(), file.sizedBytes()];
      } catch {
        // The owner ended while it wrote this record.
        return;
      }
      const [checksum, stored] = record;
      const [nonce, sealed] = [stored.subarray(0, NONCE_BYTES), stored.subarray(NONCE_BYTES)];
      const body = this.#secret ? unseal(this.#secret, nonce, NO_BYTES, sealed) : stored;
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

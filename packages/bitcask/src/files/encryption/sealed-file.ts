/**
 * Encrypted files that belong to a data file, such as its hint, or to the store as a whole (data
 * file 0), such as the image of its index. Little-endian.
 *
 * ```
 * header, 64 bytes                             segment
 *  0  8 B  "TITANBKS"                           0  .    64 KiB of the contents, encrypted; the last
 *  8  u16  format version                               segment holds what is left
 * 10  u16  flags, 0                             .  16 B tag
 * 12  u32  encryption key id
 * 16  16 B salt, random                        segment n is encrypted with AES-256-GCM under a key
 * 32  u64  bytes of the contents               derived from the data file's and the salt; its nonce
 * 40  u32  id of the data file                 is n, and the header is bound to it: a segment that is
 * 44  u32  salt of the data file               moved, or a file that is cut, is not authentic
 * 48  12 B zero
 * 60  u32  CRC-32 of bytes 0 to 59
 * ```
 * The salt is newly generated for every writing, so no key encrypts two contents.
 */
import type { KeyObject } from "node:crypto";
import { type FileHandle, seal, unseal, yieldToEventLoop } from "@titan/platform";
import { fileHeaderFault, sealHeader } from "../format/file-header.js";
import { NONCE_BYTES, readUint64, TAG_BYTES, writeUint64 } from "../format/record-format.js";
import type { FileCipher } from "./file-cipher.js";

const SEALED_HEADER_BYTES = 64;
export const SEGMENT_BYTES = 64 * 1024;
const VERSION = 1;
const MAGIC = Buffer.from("TITANBKS", "latin1");

/** The part of {@link FileHandle} that reading needs. */
export type ReadableFile = Pick<FileHandle, "read" | "readSync" | "size" | "close">;

/** The data file that the contents describe. */
export interface SealedAbout {
  readonly fileId: number;
  readonly salt: number;
}

/** Stands for the store as a whole: no data file has the id 0. */
export const WHOLE_STORE: SealedAbout = { fileId: 0, salt: 0 };

interface SealedHeader extends SealedAbout {
  readonly keyId: number;
  readonly keySalt: Buffer;
  readonly contentBytes: number;
}

/** Writes the header. @returns a writer of whole segments, each of which may be written only once */
export async function beginSealed(
  handle: FileHandle,
  cipher: FileCipher,
  about: SealedAbout,
  contentBytes: number,
): Promise<{ write(plain: Buffer, position: number): Promise<void> }> {
  const keySalt = cipher.drawSalt();
  const head = encodeHeader({ ...about, keyId: cipher.keyId, keySalt, contentBytes });
  const key = cipher.sidecarKey(keySalt);
  await handle.write(head, 0);
  return {
    async write(plain, position) {
      const first = position / SEGMENT_BYTES;
      const sealed: Buffer[] = [];
      for (let at = 0; at < plain.length; at += SEGMENT_BYTES) {
        const segment = plain.subarray(at, at + SEGMENT_BYTES);
        sealed.push(seal(key, nonceOf(first + sealed.length), head, segment));
      }
      await handle.write(Buffer.concat(sealed), SEALED_HEADER_BYTES + position + first * TAG_BYTES);
    },
  };
}

/** Encrypts and writes `contents`, whose pieces total `contentBytes`. */
export async function writeSealed(
  handle: FileHandle,
  cipher: FileCipher,
  about: SealedAbout,
  contents: Iterable<Uint8Array>,
  contentBytes: number,
): Promise<void> {
  const file = await beginSealed(handle, cipher, about, contentBytes);
  const segment = Buffer.allocUnsafe(SEGMENT_BYTES);
  let filled = 0;
  let index = 0;
  const flush = async (): Promise<void> => {
    await file.write(segment.subarray(0, filled), index * SEGMENT_BYTES);
    index += 1;
    filled = 0;
  };
  for (const piece of contents) {
    for (let from = 0; from < piece.length;) {
      const part = piece.subarray(from, from + SEGMENT_BYTES - filled);
      segment.set(part, filled);
      filled += part.length;
      from += part.length;
      if (filled === SEGMENT_BYTES) await flush();
    }
  }
  if (filled > 0) await flush();
}

/**
 * Opens a possibly encrypted file so that it can be read as plain text. Bytes that fail
 * authentication read as the end of the file.
 * @param cipher the data file's cipher. If there is none, this file must not be encrypted either.
 * @returns the handle itself, a decrypting handle, or the reason why the file is unusable
 */
export async function openContents(
  handle: FileHandle,
  cipher: FileCipher | undefined,
): Promise<ReadableFile | string> {
  const head = Buffer.alloc(SEALED_HEADER_BYTES);
  const count = await handle.read(head, 0);
  const isSealed = head.subarray(0, MAGIC.length).equals(MAGIC);
  if (cipher === undefined)
    return isSealed ? "encrypted, unlike the data that it describes" : handle;
  if (!isSealed) return "not encrypted, unlike the data that it describes";
  const header = decodeSealedHeader(head.subarray(0, count));
  if (typeof header === "string") return header;
  if (header.keyId !== cipher.keyId) return "belongs to another data file";
  return new SealedFile(handle, cipher.sidecarKey(header.keySalt), head, header.contentBytes);
}

class SealedFile implements ReadableFile {
  readonly #handle: FileHandle;
  readonly #key: KeyObject;
  readonly #head: Buffer;
  readonly #contentBytes: number;
  readonly #sealed = Buffer.allocUnsafe(SEGMENT_BYTES + TAG_BYTES);
  /** The segment that was decrypted last. */
  #segment: { readonly index: number; readonly bytes: Buffer } | undefined;
  #lastTurn: Promise<void> = Promise.resolve();

  constructor(handle: FileHandle, key: KeyObject, head: Buffer, contentBytes: number) {
    this.#handle = handle;
    this.#key = key;
    this.#head = head;
    this.#contentBytes = contentBytes;
  }

  size(): Promise<number> {
    return Promise.resolve(this.#contentBytes);
  }

  /**
   * Reading and decrypting block this thread, so each read gets its own iteration of the event
   * loop.
   */
  async read(into: Uint8Array, position: number): Promise<number> {
    this.#lastTurn = this.#lastTurn.then(yieldToEventLoop);
    await this.#lastTurn;
    return this.readSync(into, position);
  }

  readSync(into: Uint8Array, position: number, from = 0, to = into.length): number {
    let filled = 0;
    while (from + filled < to) {
      const place = position + filled;
      const bytes = this.#show(Math.floor(place / SEGMENT_BYTES));
      const start = place % SEGMENT_BYTES;
      const part = bytes?.subarray(start, start + to - from - filled);
      if (part === undefined || part.length === 0) break;
      into.set(part, from + filled);
      filled += part.length;
    }
    return filled;
  }

  close(): Promise<void> {
    return this.#handle.close();
  }

  #show(index: number): Buffer | undefined {
    if (this.#segment?.index === index) return this.#segment.bytes;
    const size = Math.min(SEGMENT_BYTES, this.#contentBytes - index * SEGMENT_BYTES);
    if (size <= 0) return undefined;
    const position = SEALED_HEADER_BYTES + index * (SEGMENT_BYTES + TAG_BYTES);
    const count = this.#handle.readSync(this.#sealed, position, 0, size + TAG_BYTES);
    if (count < size + TAG_BYTES) return undefined;
    const bytes = unseal(this.#key, nonceOf(index), this.#head, this.#sealed.subarray(0, count));
    if (bytes !== undefined) this.#segment = { index, bytes };
    return bytes;
  }
}

function nonceOf(index: number): Buffer {
  const nonce = Buffer.alloc(NONCE_BYTES);
  nonce.writeUInt32LE(index, 0);
  return nonce;
}

function encodeHeader({ keyId, keySalt, contentBytes, fileId, salt }: SealedHeader): Buffer {
  const bytes = Buffer.alloc(SEALED_HEADER_BYTES);
  bytes.writeUInt32LE(keyId, 12);
  keySalt.copy(bytes, 16);
  writeUint64(bytes, contentBytes, 32);
  bytes.writeUInt32LE(fileId, 40);
  bytes.writeUInt32LE(salt, 44);
  return sealHeader(bytes, MAGIC, VERSION);
}

/** @returns the header, or the reason why it is unusable */
export function decodeSealedHeader(bytes: Buffer): SealedHeader | string {
  const fault = fileHeaderFault(bytes, MAGIC, "a sealed file", [VERSION]);
  if (fault !== undefined) return fault;
  return {
    keyId: bytes.readUInt32LE(12),
    keySalt: Buffer.from(bytes.subarray(16, 32)),
    contentBytes: readUint64(bytes, 32),
    fileId: bytes.readUInt32LE(40),
    salt: bytes.readUInt32LE(44),
  };
}

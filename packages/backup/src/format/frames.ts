/**
 * A backup is a header and a sequence of frames. Each frame is compressed, optionally encrypted,
 * and chained to the previous one by its checksum. See docs/formats/cluster-backup.md.
 */

import { isUtf8 } from "node:buffer";
import { createHash, randomBytes, scrypt } from "node:crypto";
import { promisify } from "node:util";
import {
  brotliCompress,
  brotliCompressSync,
  brotliDecompress,
  brotliDecompressSync,
  constants,
} from "node:zlib";
import { NONCE_BYTES, seal, unseal } from "@titan/platform";
import { BackupError, corrupt, incomplete } from "../model/errors.js";

/**
 * Version 1 has no quorum keyspaces. Version 3 is that of a continuous backup. Version 4 is version 2
 * with an encrypted manifest.
 */
export const FORMAT_VERSION = { oldest: 1, plain: 2, feed: 3, encrypted: 4 } as const;
const BACKUP_VERSIONS = [FORMAT_VERSION.oldest, FORMAT_VERSION.plain, FORMAT_VERSION.encrypted];

/** Gives the next `count` bytes, or fewer at the end. */
export type ReadBytes = (count: number) => Promise<Buffer>;
type Secret = string | Uint8Array | undefined;

const MAGIC = Buffer.from("TITANCLB");
const AT = { version: 8, cipher: 10, salt: 12, keyCheck: 28, checksum: 44 } as const;
const CHECKSUM_BYTES = 32;
export const HEADER_BYTES = AT.checksum + CHECKSUM_BYTES;
const LENGTH_BYTES = 8;
/** The largest value that a node can take is 64 MiB. */
const MAX_FRAME_BYTES = 80 * 1024 * 1024;
const MIN_SECRET_BYTES = 16;
const SCRYPT = { N: 2 ** 15, r: 8, p: 1, maxmem: 64 * 1024 * 1024 };
const CHUNK_BYTES = 1024 * 1024;
const COMPRESSION = { chunkSize: CHUNK_BYTES, params: { [constants.BROTLI_PARAM_QUALITY]: 1 } };
const DECOMPRESSION = { chunkSize: CHUNK_BYTES, maxOutputLength: MAX_FRAME_BYTES };
/** For less than this, the thread pool and a large output buffer cost more than the work. */
const SMALL_BYTES = 64 * 1024;

/** A position in the chain of frames. After reading some frames, it can write the next one. */
export class Frames {
  readonly header: Buffer;
  /** The offset just after the last valid frame. */
  offset = HEADER_BYTES;
  checksum: Buffer;
  readonly #key: Buffer | undefined;

  private constructor(header: Buffer, key: Buffer | undefined) {
    this.header = header;
    this.checksum = header.subarray(AT.checksum);
    this.#key = key;
  }

  static async create(
    secret: Secret,
    version: number = secret === undefined ? FORMAT_VERSION.plain : FORMAT_VERSION.encrypted,
  ): Promise<Frames> {
    const header = Buffer.alloc(HEADER_BYTES);
    header.set(MAGIC);
    header.writeUInt16BE(version, AT.version);
    header.set(randomBytes(AT.keyCheck - AT.salt), AT.salt);
    const derived = secret === undefined ? undefined : await deriveKey(secret, header);
    if (derived !== undefined) {
      header.writeUInt16BE(1, AT.cipher);
      header.set(derived.check, AT.keyCheck);
    }
    header.set(sha256(header.subarray(0, AT.checksum)), AT.checksum);
    return new Frames(header, derived?.key);
  }

  /** @throws BackupError if the header is not valid, or the secret does not fit it */
  static async open(
    header: Buffer,
    secret: Secret,
    name: string,
    versions: readonly number[] = BACKUP_VERSIONS,
  ): Promise<Frames> {
    checkHeader(header, name, versions);
    const refusal = (problem: string) => new BackupError("BACKUP_KEY", `${name} ${problem}`);
    if (header.readUInt16BE(AT.cipher) === 0) {
      // Otherwise anybody could replace an encrypted backup with a plain one of their own.
      if (secret !== undefined)
        throw refusal("is not encrypted: if that is expected, omit the key");
      return new Frames(header, undefined);
    }
    if (secret === undefined) throw refusal("is encrypted: provide its encryption key");
    for (const form of formsOf(secret)) {
      const { key, check } = await deriveKey(form, header);
      if (check.equals(header.subarray(AT.keyCheck, AT.checksum))) return new Frames(header, key);
    }
    throw refusal("was encrypted with another key: provide the key that it was created with");
  }

  get isEncrypted(): boolean {
    return this.#key !== undefined;
  }

  get version(): number {
    return this.header.readUInt16BE(AT.version);
  }

  /** A new position before the first frame of the same backup. */
  rewound(): Frames {
    return new Frames(this.header, this.#key);
  }

  async encode(content: Uint8Array): Promise<Buffer> {
    const payload = this.#encrypt(await compress(content));
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeInt32BE(payload.length, 0);
    length.writeInt32BE(~payload.length, 4);
    this.checksum = sha256(this.checksum, payload);
    this.offset += LENGTH_BYTES + payload.length + CHECKSUM_BYTES;
    return Buffer.concat([length, payload, this.checksum]);
  }

  /** @throws BackupError `BACKUP_INCOMPLETE` or `BACKUP_CORRUPT`, and then does not advance */
  async decode(read: ReadBytes, name: string): Promise<Buffer> {
    const damage = (what: string) => corrupt(name, `${what} in the frame at byte ${this.offset}`);
    const head = await read(LENGTH_BYTES);
    if (head.length < LENGTH_BYTES) throw incomplete(name);
    const length = head.readUInt32BE(0);
    if (length !== ~head.readInt32BE(4) || length > MAX_FRAME_BYTES) throw damage("wrong length");
    const rest = await read(length + CHECKSUM_BYTES);
    if (rest.length < length + CHECKSUM_BYTES) throw incomplete(name);
    const payload = rest.subarray(0, length);
    const checksum = sha256(this.checksum, payload);
    if (!checksum.equals(rest.subarray(length))) throw damage("wrong checksum");
    try {
      const content = await decompress(this.#decrypt(payload));
      this.checksum = checksum;
      this.offset += LENGTH_BYTES + rest.length;
      return content;
    } catch {
      throw damage("invalid content");
    }
  }

  #encrypt(plain: Buffer): Buffer {
    if (this.#key === undefined) return plain;
    // The nonce is random, because a counter would repeat when a resumed backup rewrites a torn
    // frame.
    const nonce = randomBytes(NONCE_BYTES);
    return Buffer.concat([nonce, seal(this.#key, nonce, this.checksum, plain)]);
  }

  #decrypt(payload: Buffer): Buffer {
    if (this.#key === undefined) return payload;
    const nonce = payload.subarray(0, NONCE_BYTES);
    const plain = unseal(this.#key, nonce, this.checksum, payload.subarray(NONCE_BYTES));
    if (plain === undefined) throw new Error("the frame is not authentic");
    return plain;
  }
}

function compress(bytes: Uint8Array): Buffer | Promise<Buffer> {
  if (bytes.length >= SMALL_BYTES) return promisify(brotliCompress)(bytes, COMPRESSION);
  return brotliCompressSync(bytes, { params: COMPRESSION.params });
}

function decompress(bytes: Uint8Array): Buffer | Promise<Buffer> {
  if (bytes.length >= SMALL_BYTES) return promisify(brotliDecompress)(bytes, DECOMPRESSION);
  return brotliDecompressSync(bytes, { maxOutputLength: MAX_FRAME_BYTES });
}

function checkHeader(header: Buffer, name: string, versions: readonly number[]): void {
  if (!header.subarray(0, MAGIC.length).equals(MAGIC.subarray(0, header.length))) {
    const message = `${name} is not a backup of a Titan cluster: specify one created by \`titan backup\``;
    throw new BackupError("BACKUP_FORMAT", message);
  }
  if (header.length < HEADER_BYTES) throw incomplete(name);
  const version = header.readUInt16BE(AT.version);
  if (!versions.includes(version)) {
    const message =
      `${name} has format version ${version}, and this release reads versions ` +
      `${versions.join(", ")}: use the release that wrote it`;
    throw new BackupError("BACKUP_FORMAT", message);
  }
  if (!sha256(header.subarray(0, AT.checksum)).equals(header.subarray(AT.checksum))) {
    throw corrupt(name, "wrong checksum in the header");
  }
}

/**
 * Yields the forms of a secret to try, since the CLI trims a key file and a program that reads the
 * same file usually does not. Each form must also yield the others, because a follower encrypts its
 * bases with the form that it was given.
 */
function* formsOf(secret: string | Uint8Array): Generator<string | Uint8Array> {
  yield secret;
  if (typeof secret !== "string" && !isUtf8(secret)) return;
  const given = typeof secret === "string" ? secret : Buffer.from(secret).toString();
  const text = given.replaceAll("\r\n", "\n").trim();
  const forms = [text, `${text}\n`, `${text}\n`.replaceAll("\n", "\r\n")];
  if (!forms.includes(given)) return;
  for (const form of forms)
    if (form !== given && Buffer.byteLength(form) >= MIN_SECRET_BYTES) yield form;
}

async function deriveKey(secret: string | Uint8Array, header: Buffer) {
  // Node's own error would quote the secret.
  if (typeof secret !== "string" && !ArrayBuffer.isView(secret)) {
    throw new TypeError("encryptionKey must be a string or a Uint8Array");
  }
  if (Buffer.byteLength(secret) < MIN_SECRET_BYTES) {
    const message = `an encryption key needs at least ${MIN_SECRET_BYTES} bytes`;
    throw new BackupError("BACKUP_KEY", `${message}: generate one with \`openssl rand -hex 32\``);
  }
  const salt = header.subarray(AT.salt, AT.keyCheck);
  const bytes = await new Promise<Buffer>((resolve, reject) => {
    scrypt(secret, salt, 48, SCRYPT, (error, key) => (error ? reject(error) : resolve(key)));
  });
  return { key: bytes.subarray(0, 32), check: bytes.subarray(32) };
}

function sha256(...parts: readonly Uint8Array[]): Buffer {
  const hash = createHash("sha256");
  for (const part of parts) hash.update(part);
  return hash.digest();
}

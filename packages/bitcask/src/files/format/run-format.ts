/**
 * Defines the names, manifest entries and block framing of *runs*, the sorted files of the disk
 * index. See docs/formats/run-file.md.
 */

import type { KeyObject } from "node:crypto";
import { seal, unseal } from "@titan/platform";
import type { ByteView } from "./byte-view.js";
import { crc32Of } from "./crc32.js";
import { fileHeaderFault, sealHeader } from "./file-header.js";
import { NONCE_BYTES, TAG_BYTES } from "./record-format.js";

/** What the manifest records about a run. It reveals no key. */
export interface RunInfo {
  readonly id: number;
  /** Random; distinguishes the run from any other file of the same name. */
  readonly salt: number;
  /** The encryption key, or 0. */
  readonly keyId: number;
  readonly bytes: number;
  /** The size of summary, directory and footer, which are read on first use. */
  readonly tailBytes: number;
  /** Includes tombstones. */
  readonly entries: number;
  readonly tombstones: number;
  /** 0 if no entry expires. */
  readonly earliestExpiry: number;
}

/**
 * The runs of an index: a list of levels, each a list of tiers, both newest first. A tier lists
 * runs with disjoint keys, in key order.
 */
export type RunLayout = readonly (readonly (readonly RunInfo[])[])[];

/** The unit of the block cache. Only blocks with very long keys are larger. */
export const PAGE_BYTES = 2048;
/** A block starts with its checksum and its length. */
export const BLOCK_HEADER_BYTES = 8;
export const FOOTER_BYTES = 64;
/** Offsets of the fields of the summary block. */
export const SUMMARY = {
  dataBytes: 8,
  filterOffset: 12,
  filterPages: 16,
  filterLines: 20,
  firstLength: 24,
  lastLength: 28,
  keys: 32,
} as const;

const MAGIC = Buffer.from("TITANBKR", "latin1");
const VERSION = 1;
const FIELDS = ["id", "salt", "keyId", "bytes", "tailBytes", "entries", "tombstones"] as const;

export function runFileName(id: number): string {
  return `${String(id).padStart(10, "0")}.run`;
}

export function runIdOf(name: string): number | undefined {
  return /^\d{10}\.run$/.test(name) ? Number.parseInt(name, 10) : undefined;
}

export function isRunLayout(value: unknown): value is RunLayout {
  const isTier = (tier: unknown): boolean =>
    Array.isArray(tier) && tier.length > 0 && tier.every(isRunInfo);
  return (
    Array.isArray(value) && value.every((level) => Array.isArray(level) && level.every(isTier))
  );
}

function isRunInfo(info: RunInfo | null): boolean {
  if (info === null || !FIELDS.every((field) => info[field] >>> 0 === info[field])) return false;
  const { tailBytes, bytes, earliestExpiry } = info;
  return tailBytes > FOOTER_BYTES && tailBytes < bytes && Number.isSafeInteger(earliestExpiry);
}

export function encodeFooter(info: RunInfo, keySalt: Buffer | undefined): Buffer {
  const footer = Buffer.alloc(FOOTER_BYTES);
  for (const [index, field] of FIELDS.entries()) footer.writeUInt32LE(info[field], 12 + 4 * index);
  keySalt?.copy(footer, 40);
  return sealHeader(footer, MAGIC, VERSION);
}

export function keySaltOf(footer: Buffer): Buffer {
  return footer.subarray(40, 56);
}

/** Why `footer` is not that of the run `info`; `undefined` if it is. */
export function footerFault(footer: Buffer, info: RunInfo): string | undefined {
  if (footer.equals(encodeFooter(info, keySaltOf(footer)))) return undefined;
  return fileHeaderFault(footer, MAGIC, "a run", [VERSION]) ?? "the manifest names another run";
}

/** Checksums and encrypts the blocks of one run. Both bind a block to its run and its offset. */
export class BlockSeal {
  /** The bytes that follow each block on disk. */
  readonly tagBytes: number;
  readonly #id: number;
  readonly #salt: number;
  readonly #key: KeyObject | undefined;

  constructor(id: number, salt: number, key: KeyObject | undefined) {
    this.#id = id;
    this.#salt = salt;
    this.#key = key;
    this.tagBytes = key === undefined ? 0 : TAG_BYTES;
  }

  /** Seals the block of `length` bytes at `at` in place. @returns its size on disk */
  seal(memory: ByteView, at: number, length: number, offset: number): number {
    const { bytes, view } = memory;
    const size = length + this.tagBytes;
    view.setUint32(at + 4, length, true);
    if (this.#key !== undefined) {
      const body = bytes.subarray(at + BLOCK_HEADER_BYTES, at + size);
      const bound = bytes.subarray(at + 4, at + BLOCK_HEADER_BYTES);
      seal(this.#key, this.#nonce(offset), bound, body.subarray(0, -TAG_BYTES), body);
    }
    view.setUint32(at, this.#checksum(memory, at, size, offset), true);
    return size;
  }

  /** Checks and decrypts a block in place. @returns whether it is intact */
  open(memory: ByteView, at: number, size: number, offset: number): boolean {
    const { bytes, view } = memory;
    if (size <= BLOCK_HEADER_BYTES + this.tagBytes || at + size > bytes.length) return false;
    if (view.getUint32(at, true) !== this.#checksum(memory, at, size, offset)) return false;
    if (this.#key === undefined) return true;
    const body = bytes.subarray(at + BLOCK_HEADER_BYTES, at + size);
    const bound = bytes.subarray(at + 4, at + BLOCK_HEADER_BYTES);
    return unseal(this.#key, this.#nonce(offset), bound, body)?.copy(body) !== undefined;
  }

  /** The size on disk that the header at `at` states. */
  sizeAt(memory: ByteView, at: number): number {
    return memory.view.getUint32(at + 4, true) + this.tagBytes;
  }

  #checksum(memory: ByteView, at: number, size: number, offset: number): number {
    return (crc32Of(memory, at + 4, at + size, 0) ^ this.#salt ^ offset) >>> 0;
  }

  #nonce(offset: number): Buffer {
    const nonce = Buffer.allocUnsafe(NONCE_BYTES);
    nonce.writeUInt32LE(this.#id, 0);
    nonce.writeUInt32LE(this.#salt, 4);
    nonce.writeUInt32LE(offset, 8);
    return nonce;
  }
}

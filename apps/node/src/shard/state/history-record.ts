/**
 * One change as a history keeps it, all little-endian:
 *
 *     kind (1 byte), bytes of key and of record (u32 each), revision (f64), store key, record
 *
 * Only a put has a stored record. Of a "put-apart", just its size is here. A saved history may also have
 * *gaps*, which have no key, and the revision before the gap (f64) as their record.
 */

import { MalformedBytes } from "@titan/platform";
import { fromStoreKey, keyspaceOf } from "../../model/kv/keyspace.js";
import { toRevision } from "../../model/kv/requests.js";
import type { ShardChange } from "../shard-replica.js";
import { decodeStoredRecord, STORED_RECORD_HEADER_BYTES } from "./stored-record.js";

const HISTORY_KINDS = ["put", "delete", "expire", "put-apart"] as const;
type HistoryKind = (typeof HISTORY_KINDS)[number];

export const RECORD_HEADER_BYTES = 17;
const PUT_APART = HISTORY_KINDS.indexOf("put-apart");
const GAP = 4;
const GAP_BYTES = 8;
const NOTHING = new Uint8Array(0);

/** A jump of the revisions, which skips those between `after` and `before`. */
export interface Gap {
  readonly after: number;
  readonly before: number;
}

export interface RecordHead {
  readonly kind: HistoryKind;
  readonly revision: number;
  readonly storeKey: Uint8Array;
  readonly storedBytes: number;
}

/**
 * Writes a change's header and key.
 * @returns the offset at which its stored record belongs
 */
export function writeHead(bytes: Buffer, at: number, head: RecordHead): number {
  bytes[at] = HISTORY_KINDS.indexOf(head.kind);
  bytes.writeUInt32LE(head.storeKey.length, at + 1);
  bytes.writeUInt32LE(head.storedBytes, at + 5);
  bytes.writeDoubleLE(head.revision, at + 9);
  bytes.set(head.storeKey, at + RECORD_HEADER_BYTES);
  return at + RECORD_HEADER_BYTES + head.storeKey.length;
}

export function encodeGap({ after, before }: Gap): Buffer {
  const bytes = Buffer.alloc(RECORD_HEADER_BYTES + GAP_BYTES);
  bytes[0] = GAP;
  bytes.writeUInt32LE(GAP_BYTES, 5);
  bytes.writeDoubleLE(before, 9);
  bytes.writeDoubleLE(after, RECORD_HEADER_BYTES);
  return bytes;
}

/** @returns undefined if the record is a change */
export function gapAt(bytes: Buffer, at: number): Gap | undefined {
  if (bytes[at] !== GAP) return undefined;
  return { after: bytes.readDoubleLE(at + RECORD_HEADER_BYTES), before: revisionAt(bytes, at) };
}

export function isApart(bytes: Buffer, at: number): boolean {
  return bytes[at] === PUT_APART;
}

export function headAt(bytes: Buffer, at: number): RecordHead {
  const keyAt = at + RECORD_HEADER_BYTES;
  return {
    kind: HISTORY_KINDS[bytes[at] ?? 0] ?? "put",
    revision: revisionAt(bytes, at),
    storeKey: bytes.subarray(keyAt, keyAt + bytes.readUInt32LE(at + 1)),
    storedBytes: bytes.readUInt32LE(at + 5),
  };
}

export function revisionAt(bytes: Buffer, at: number): number {
  return bytes.readDoubleLE(at + 9);
}

export function recordEnd(bytes: Buffer, at: number): number {
  const storedBytes = isApart(bytes, at) ? 0 : bytes.readUInt32LE(at + 5);
  return at + RECORD_HEADER_BYTES + bytes.readUInt32LE(at + 1) + storedBytes;
}

/** @param stored a put's record; undefined when its value is gone */
export function toChange(head: RecordHead, stored: Uint8Array | undefined): ShardChange {
  const { kind, storeKey, revision } = head;
  const isPut = kind === "put" || kind === "put-apart";
  const entry = isPut && stored !== undefined ? decodeStoredRecord(stored) : undefined;
  return {
    kind: kind === "put-apart" ? "put" : kind,
    keyspace: keyspaceOf(storeKey),
    key: fromStoreKey(storeKey),
    value: entry?.value ?? NOTHING,
    revision: toRevision(revision),
    expiresAtMs: entry?.expiresAtMs,
    ...(isPut && entry === undefined && { isValueGone: true }),
  };
}

/** @throws MalformedBytes unless the bytes from `at` on are whole records in order */
export function checkRecords(bytes: Buffer, at: number, floor: number): void {
  let revision = floor;
  let next = at;
  while (next < bytes.length) {
    if (bytes.length - next < RECORD_HEADER_BYTES) throw new MalformedBytes("truncated");
    const kind = HISTORY_KINDS[bytes[next] ?? 0];
    const keyBytes = bytes.readUInt32LE(next + 1);
    const storedBytes = bytes.readUInt32LE(next + 5);
    const own = revisionAt(bytes, next);
    const isPut = kind === "put" || kind === "put-apart";
    const isChange =
      kind !== undefined &&
      keyBytes >= 2 &&
      (isPut ? storedBytes >= STORED_RECORD_HEADER_BYTES : storedBytes === 0);
    const isGap = bytes[next] === GAP && keyBytes === 0 && storedBytes === GAP_BYTES;
    const isInOrder = Number.isSafeInteger(own) && own >= revision && own > floor;
    if (!(isChange || isGap) || !isInOrder) throw new MalformedBytes("invalid change record");
    revision = own;
    next = recordEnd(bytes, next);
  }
  if (!Number.isSafeInteger(floor) || floor < 0 || next !== bytes.length) {
    throw new MalformedBytes("invalid watch history");
  }
}

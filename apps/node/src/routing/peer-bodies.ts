/**
 * The bodies of the calls about shards between nodes (docs/formats/peer-calls.md). Decoding trusts
 * no peer, and throws nothing but `MalformedBytes`.
 */
import { ByteReader, ByteWriter, MalformedBytes } from "@titan/platform";
import type { ScanEntry } from "../model/kv/requests.js";
import {
  readEntry,
  readLastFlag,
  readList,
  readOptionalEntry,
  readRange,
  readRevision,
  writeEntry,
  writeOptionalEntry,
  writeRange,
} from "../shard/commands/fields.js";
import { readPart, readVote, writePart, writeVote } from "../shard/commands/part-fields.js";
import type {
  Freshness,
  PageSize,
  ReadEntry,
  ShardChange,
  ShardHistory,
  ShardPage,
  ShardRange,
} from "../shard/shard-replica.js";
import type { Part, Vote } from "../shard/transaction-types.js";

/** Room for the numbers in front of keys and values. */
const HEAD_BYTES = 48;
const ENTRY_BYTES = 24;

/** A command for a shard. The answer is the encoded result as it is. */
export function encodeProposal(shard: number, command: Uint8Array): Uint8Array {
  const writer = new ByteWriter(command.length + 8);
  writer.varint(shard);
  writer.bytes(command);
  return writer.finish();
}

export function decodeProposal(body: Uint8Array): {
  readonly shard: number;
  readonly command: Uint8Array;
} {
  const reader = new ByteReader(body);
  return { shard: reader.varint(), command: reader.rest() };
}

export interface ReadCall {
  readonly shard: number;
  readonly keyspace: number;
  readonly keys: readonly Uint8Array[];
  readonly freshness: Freshness;
}

export function encodeRead({ shard, keyspace, keys, freshness }: ReadCall): Uint8Array {
  let bytes = HEAD_BYTES;
  for (const key of keys) bytes += key.length + 4;
  const writer = new ByteWriter(bytes);
  writer.varint(shard);
  writer.varint(keyspace);
  writeFreshness(writer, freshness);
  writer.varint(keys.length);
  for (const key of keys) writer.sizedBytes(key);
  return writer.finish();
}

export function decodeRead(body: Uint8Array): ReadCall {
  const reader = new ByteReader(body);
  const shard = reader.varint();
  const keyspace = reader.varint();
  const freshness = readFreshness(reader);
  const count = reader.count(1);
  const keys: Uint8Array[] = [];
  for (let at = 0; at < count; at += 1) keys.push(reader.sizedBytes());
  reader.expectEnd();
  return { shard, keyspace, keys, freshness };
}

/** Bounds the answer to a read, unless one entry is larger. The rest is asked for again. */
const MAX_READ_BYTES = 8 * 1024 * 1024;

/** Encodes the first entries, at least one, as many as there is room for. */
export function encodeReadEntries(entries: readonly ReadEntry[]): Uint8Array {
  let bytes = HEAD_BYTES;
  let count = 0;
  for (const { entry } of entries) {
    const size = ENTRY_BYTES + 16 + (entry?.value.length ?? 0);
    if (count > 0 && bytes + size > MAX_READ_BYTES) break;
    bytes += size;
    count += 1;
  }
  const writer = new ByteWriter(bytes);
  writer.varint(count);
  for (const { entry, nowMs, shardRevision } of entries.slice(0, count)) {
    writer.varint(nowMs);
    writer.varint(shardRevision);
    writeOptionalEntry(writer, entry);
  }
  return writer.finish();
}

export function decodeReadEntries(body: Uint8Array): readonly ReadEntry[] {
  const reader = new ByteReader(body);
  const count = reader.count(3);
  const entries: ReadEntry[] = [];
  for (let at = 0; at < count; at += 1) {
    const nowMs = reader.varint();
    const shardRevision = readRevision(reader);
    entries.push({ nowMs, shardRevision, entry: readOptionalEntry(reader) });
  }
  reader.expectEnd();
  return entries;
}

export interface ScanCall {
  readonly shard: number;
  readonly range: ShardRange;
  readonly page: PageSize;
  readonly freshness: Freshness;
}

export function encodeScan({ shard, range, page, freshness }: ScanCall): Uint8Array {
  const writer = new ByteWriter(HEAD_BYTES + range.from.length + range.to.length);
  writer.varint(shard);
  writeRange(writer, range);
  writer.varint(page.maxKeys);
  writer.varint(page.maxBytes);
  writer.flag(page.keysOnly);
  writeFreshness(writer, freshness);
  if (page.freeOnly === true) writer.flag(true);
  if (page.freeOnly === true && page.stopsAtLock === true) writer.flag(true);
  return writer.finish();
}

export function decodeScan(body: Uint8Array): ScanCall {
  const reader = new ByteReader(body);
  const shard = reader.varint();
  const range = readRange(reader, reader.varint());
  const page = { maxKeys: reader.varint(), maxBytes: reader.varint(), keysOnly: reader.flag() };
  const freshness = readFreshness(reader);
  const options = {
    ...(readLastFlag(reader) && { freeOnly: true }),
    ...(readLastFlag(reader) && { stopsAtLock: true }),
  };
  reader.expectEnd();
  return { shard, range, page: { ...page, ...options }, freshness };
}

export function encodePage({ entries, isMore, nowMs, shardRevision }: ShardPage): Uint8Array {
  let bytes = HEAD_BYTES;
  for (const { key, value } of entries) bytes += ENTRY_BYTES + key.length + value.length;
  const writer = new ByteWriter(bytes);
  writer.varint(nowMs);
  writer.varint(shardRevision);
  writer.flag(isMore);
  writer.varint(entries.length);
  for (const entry of entries) {
    writer.sizedBytes(entry.key);
    writeEntry(writer, entry);
  }
  return writer.finish();
}

export function decodePage(body: Uint8Array): ShardPage {
  const reader = new ByteReader(body);
  const nowMs = reader.varint();
  const shardRevision = readRevision(reader);
  const isMore = reader.flag();
  const entries = readList(reader, 4, (): ScanEntry => {
    const key = reader.sizedBytes();
    const { value, revision, expiresAtMs } = readEntry(reader);
    return { key, value, revision, expiresAtMs };
  });
  reader.expectEnd();
  return { nowMs, shardRevision, isMore, entries };
}

export interface ChangesCall {
  readonly shard: number;
  readonly from: number | "now";
  readonly waitMs: number;
  /** With "now": the keys whose locks to wait for, instead of all. Needs feature level 6. */
  readonly range?: ShardRange;
}

export function encodeChangesCall({ shard, from, waitMs, range }: ChangesCall): Uint8Array {
  const writer = new ByteWriter(HEAD_BYTES);
  writer.varint(shard);
  writer.flag(from === "now");
  writer.varint(from === "now" ? 0 : from);
  writer.varint(Math.ceil(waitMs));
  if (range !== undefined) writeRange(writer, range);
  return writer.finish();
}

export function decodeChangesCall(body: Uint8Array): ChangesCall {
  const reader = new ByteReader(body);
  const shard = reader.varint();
  const isNow = reader.flag();
  const from = reader.varint();
  const waitMs = reader.varint();
  const rest = reader.remaining > 0 && { range: readRange(reader) };
  reader.expectEnd();
  return { shard, from: isNow ? "now" : from, waitMs, ...rest };
}

const CHANGES = 1;
const COMPACTED = 2;
const KINDS = ["put", "delete", "expire"] as const satisfies readonly ShardChange["kind"][];

export function encodeHistory(history: ShardHistory): Uint8Array {
  if (history.type === "compacted") {
    const writer = new ByteWriter(16);
    writer.u8(COMPACTED);
    writer.varint(history.oldest);
    return writer.finish();
  }
  let bytes = HEAD_BYTES;
  for (const { key, value } of history.changes)
    bytes += ENTRY_BYTES + 8 + key.length + value.length;
  const writer = new ByteWriter(bytes);
  writer.u8(CHANGES);
  writer.varint(history.progress);
  writer.varint(history.changes.length);
  for (const { kind, keyspace, key, value, revision, expiresAtMs } of history.changes) {
    writer.u8(KINDS.indexOf(kind));
    writer.varint(keyspace);
    writer.sizedBytes(key);
    writeEntry(writer, { value, revision, expiresAtMs });
  }
  return writer.finish();
}

export function decodeHistory(body: Uint8Array): ShardHistory {
  const reader = new ByteReader(body);
  const type = reader.u8();
  if (type === COMPACTED) {
    const oldest = reader.varint();
    reader.expectEnd();
    return { type: "compacted", oldest };
  }
  if (type !== CHANGES) throw new MalformedBytes(`unknown history type ${type}`);
  const progress = reader.varint();
  const changes = readList(reader, 6, (): ShardChange => {
    const kind = KINDS[reader.u8()];
    if (kind === undefined) throw new MalformedBytes("unknown change kind");
    return { kind, keyspace: reader.varint(), key: reader.sizedBytes(), ...readEntry(reader) };
  });
  reader.expectEnd();
  return { type: "changes", changes, progress };
}

/** The request of `validate`, and with a revision of 0 that of `inspect`. */
interface PartCall {
  readonly shard: number;
  readonly revision: number;
  readonly part: Part;
}

export function encodePartCall({ shard, revision, part }: PartCall): Uint8Array {
  const writer = new ByteWriter(4 * HEAD_BYTES);
  writer.varint(shard);
  writer.varint(revision);
  writePart(writer, part);
  return writer.finish();
}

export function decodePartCall(body: Uint8Array): PartCall {
  const reader = new ByteReader(body);
  const call = { shard: reader.varint(), revision: reader.varint(), part: readPart(reader) };
  reader.expectEnd();
  return call;
}

export function encodeVote(vote: Vote): Uint8Array {
  const writer = new ByteWriter(4 * HEAD_BYTES);
  writeVote(writer, vote);
  return writer.finish();
}

export function decodeVote(body: Uint8Array): Vote {
  const reader = new ByteReader(body);
  const vote = readVote(reader);
  reader.expectEnd();
  return vote;
}

function writeFreshness(writer: ByteWriter, freshness: Freshness): void {
  writer.flag(freshness.type === "stale");
  if (freshness.type !== "stale") return;
  writer.varint(freshness.maxStalenessMs);
  writer.varint(freshness.atLeast);
}

function readFreshness(reader: ByteReader): Freshness {
  if (!reader.flag()) return { type: "linearizable" };
  return { type: "stale", maxStalenessMs: reader.varint(), atLeast: reader.varint() };
}

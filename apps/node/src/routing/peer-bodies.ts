/**
 * The bodies of the calls about shards between nodes (docs/formats/peer-calls.md). Decoding trusts
 * no peer, and throws nothing but `MalformedBytes`.
 */
import { ByteReader, ByteWriter } from "@titan/platform";
import { type ScanEntry, toRevision } from "../model/kv/requests.js";
import {
  decode,
  encode,
  flag,
  join,
  type Layout,
  list,
  malformed,
  oneOf,
  sizedBytes,
  struct,
  trailing,
  union,
  type ValueOf,
  varint,
} from "../model/layout.js";
import {
  DURATION,
  ENTRY,
  lastFlag,
  OPTIONAL_ENTRY,
  RANGE,
  RANGE_FIELDS,
  REVISION,
} from "../shard/commands/fields.js";
import type {
  Freshness,
  PageSize,
  ReadEntry,
  ShardHistory,
  ShardPage,
  ShardRange,
} from "../shard/shard-replica.js";
import { PART_FIELDS, type Part } from "../shard/transaction-types.js";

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
    OPTIONAL_ENTRY.write(writer, entry);
  }
  return writer.finish();
}

export function decodeReadEntries(body: Uint8Array): readonly ReadEntry[] {
  const reader = new ByteReader(body);
  const count = reader.count(3);
  const entries: ReadEntry[] = [];
  for (let at = 0; at < count; at += 1) {
    const nowMs = reader.varint();
    const shardRevision = toRevision(reader.varint());
    entries.push({ nowMs, shardRevision, entry: OPTIONAL_ENTRY.read(reader) });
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

const SCAN = struct({
  shard: varint,
  range: struct({ keyspace: varint, ...RANGE_FIELDS }),
  page: struct({ maxKeys: varint, maxBytes: varint, keysOnly: flag }),
  freshness: { write: writeFreshness, read: readFreshness },
  freeOnly: lastFlag(),
  stopsAtLock: lastFlag(),
});

export function encodeScan(call: ScanCall): Uint8Array {
  const { freeOnly, stopsAtLock } = call.page;
  const bytes = HEAD_BYTES + call.range.from.length + call.range.to.length;
  return encode(SCAN, { ...call, freeOnly, stopsAtLock: freeOnly && stopsAtLock }, bytes);
}

export function decodeScan(body: Uint8Array): ScanCall {
  const { page, freeOnly, stopsAtLock, ...call } = decode(SCAN, body);
  return { ...call, page: { ...page, freeOnly, stopsAtLock } };
}

/** Coded by hand, since a page has thousands. */
const SCAN_ENTRY: Layout<ScanEntry> = {
  write(writer, entry) {
    writer.sizedBytes(entry.key);
    ENTRY.write(writer, entry);
  },
  read(reader) {
    const key = reader.sizedBytes();
    const { value, revision, expiresAtMs } = ENTRY.read(reader);
    return { key, value, revision, expiresAtMs };
  },
};

const PAGE: Layout<ShardPage> = struct({
  nowMs: varint,
  shardRevision: REVISION,
  isMore: flag,
  entries: list(SCAN_ENTRY, 4),
});

export function encodePage(page: ShardPage): Uint8Array {
  let bytes = HEAD_BYTES;
  for (const { key, value } of page.entries) bytes += ENTRY_BYTES + key.length + value.length;
  return encode(PAGE, page, bytes);
}

export function decodePage(body: Uint8Array): ShardPage {
  return decode(PAGE, body);
}

export interface ChangesCall {
  readonly shard: number;
  readonly from: number | "now";
  readonly waitMs: number;
  /** With "now": the keys whose locks to wait for, instead of all. Needs feature level 6. */
  readonly range?: ShardRange | undefined;
}

const CHANGES_CALL = struct({
  shard: varint,
  isNow: flag,
  from: varint,
  waitMs: DURATION,
  range: trailing(RANGE),
});

export function encodeChangesCall({ shard, from, waitMs, range }: ChangesCall): Uint8Array {
  const isNow = from === "now";
  return encode(CHANGES_CALL, { shard, isNow, from: isNow ? 0 : from, waitMs, range }, HEAD_BYTES);
}

export function decodeChangesCall(body: Uint8Array): ChangesCall {
  const { isNow, from, ...call } = decode(CHANGES_CALL, body);
  return { ...call, from: isNow ? "now" : from };
}

const CHANGE_KIND = oneOf(["put", "delete", "expire"], "unknown change kind");
const CHANGE = join(struct({ kind: CHANGE_KIND, keyspace: varint, key: sizedBytes }), ENTRY);
const HISTORY: Layout<ShardHistory> = union(
  [
    [
      1,
      { type: "changes", progress: varint, changes: list(CHANGE, 6), generation: trailing(varint) },
    ],
    [2, { type: "compacted", oldest: varint }],
  ],
  (type) => `unknown history type ${type}`,
);

export function encodeHistory(history: ShardHistory): Uint8Array {
  let bytes = HEAD_BYTES;
  for (const { key, value } of history.type === "changes" ? history.changes : [])
    bytes += ENTRY_BYTES + 8 + key.length + value.length;
  return encode(HISTORY, history, bytes);
}

export function decodeHistory(body: Uint8Array): ShardHistory {
  return decode(HISTORY, body);
}

/** A part of a transaction, with its shard's generation in the plan. */
export type PlannedPart = Part & { readonly shard: number; readonly generation: number };

/** The request of `validate`, and with a revision of 0 that of `inspect`. */
const PART = struct({
  shard: varint,
  revision: varint,
  part: struct(PART_FIELDS),
  /** Absent instead of 0. */
  generation: trailing(varint),
});
export const PART_CALL = PART as Layout<ValueOf<typeof PART>>;

/** The bits of the first byte of a freshness. A generation of 0 is left out. */
const IS_STALE = 1;
const HAS_GENERATION = 2;

function writeFreshness(writer: ByteWriter, freshness: Freshness): void {
  const { type, generation = 0 } = freshness;
  writer.u8((type === "stale" ? IS_STALE : 0) | (generation > 0 ? HAS_GENERATION : 0));
  if (generation > 0) writer.varint(generation);
  if (type !== "stale") return;
  writer.varint(freshness.maxStalenessMs);
  writer.varint(freshness.atLeast);
}

function readFreshness(reader: ByteReader): Freshness {
  const bits = reader.u8();
  if (bits > (IS_STALE | HAS_GENERATION)) malformed(`a freshness of kind ${bits}`);
  const generation = bits & HAS_GENERATION ? reader.varint() : 0;
  if (!(bits & IS_STALE)) return { type: "linearizable", generation };
  return { type: "stale", maxStalenessMs: reader.varint(), atLeast: reader.varint(), generation };
}

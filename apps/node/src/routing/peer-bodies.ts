/**
 * Defines the peer calls on shards, and their encodings (docs/formats/peer-calls.md). The decoders
 * treat their input as untrusted, and throw only `MalformedBytes`.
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
import { noMemory, takeMemory } from "../model/memory-budget.js";
import { BYTES, type Codec, counted, lenient, peerCall, sized } from "../peer/peer-call.js";
import {
  DURATION,
  ENTRY,
  lastFlag,
  OPTIONAL_ENTRY,
  RANGE,
  RANGE_FIELDS,
  REVISION,
} from "../shard/commands/fields.js";
import {
  type Freshness,
  type PageSize,
  type ReadEntry,
  type ShardHistory,
  type ShardPage,
  type ShardRange,
  untilGone,
} from "../shard/shard-replica.js";
import { PART_FIELDS, type Part, VOTE } from "../shard/transaction-types.js";

/** Room for the numbers in front of keys and values. */
const HEAD_BYTES = 48;
const ENTRY_BYTES = 24;

/** A command for a shard. The answer is the command's encoded result, unchanged. */
const PROPOSAL: Codec<{ readonly shard: number; readonly command: Uint8Array }> = {
  encode({ shard, command }) {
    const writer = new ByteWriter(command.length + 8);
    writer.varint(shard);
    writer.bytes(command);
    return writer.finish();
  },
  decode(body) {
    const reader = new ByteReader(body);
    return { shard: reader.varint(), command: reader.rest() };
  },
};
export const PROPOSE = peerCall(1, "propose", "monitored", PROPOSAL, BYTES);
/** As {@link PROPOSE}. The last `lateAnswerMs` of the call's time are only for awaiting the result. */
export const PROPOSE_AND_AWAIT = peerCall(
  82,
  "proposeAndAwait",
  "monitored",
  struct({ shard: varint, lateAnswerMs: varint, command: sizedBytes }),
  BYTES,
);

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

const READ_CALL: Codec<ReadCall> = { encode: encodeRead, decode: decodeRead };
export const READ = peerCall(2, "read", "monitored", READ_CALL, {
  encode(entries: readonly ReadEntry[]) {
    // A call names at least one key, so an empty result means that there was no memory for the
    // first value.
    if (entries.length === 0) throw noMemory();
    return encodeReadEntries(entries);
  },
  decode: decodeReadEntries,
});

export interface ScanCall {
  readonly shard: number;
  readonly range: ShardRange;
  readonly page: PageSize;
  readonly freshness: Freshness;
}

const SCAN_FIELDS = struct({
  shard: varint,
  range: struct({ keyspace: varint, ...RANGE_FIELDS }),
  page: struct({ maxKeys: varint, maxBytes: varint, keysOnly: flag }),
  freshness: { write: writeFreshness, read: readFreshness },
  freeOnly: lastFlag(),
  stopsAtLock: lastFlag(),
});

const SCAN_CALL: Codec<ScanCall> = {
  encode(call) {
    const { freeOnly, stopsAtLock } = call.page;
    const bytes = HEAD_BYTES + call.range.from.length + call.range.to.length;
    return encode(SCAN_FIELDS, { ...call, freeOnly, stopsAtLock: freeOnly && stopsAtLock }, bytes);
  },
  decode(body) {
    const { page, freeOnly, stopsAtLock, ...call } = decode(SCAN_FIELDS, body);
    return { ...call, page: { ...page, freeOnly, stopsAtLock } };
  },
};

/** This layout is written out for speed, since a page has thousands of entries. */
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

const SIZED_PAGE = sized(PAGE, (page) => {
  let bytes = HEAD_BYTES;
  for (const { key, value } of page.entries) bytes += ENTRY_BYTES + key.length + value.length;
  return bytes;
});
export const SCAN = peerCall(3, "scan", "monitored", SCAN_CALL, SIZED_PAGE);

/**
 * The summary of a page that a count needs. `last` is the page's last key, or empty if it has none.
 */
const SHARD_COUNT = struct({
  shardRevision: REVISION,
  isMore: flag,
  keys: varint,
  last: sizedBytes,
});
export type ShardCount = ValueOf<typeof SHARD_COUNT>;
export const COUNT = peerCall(25, "count", "monitored", SCAN_CALL, SHARD_COUNT);

export interface ChangesCall {
  readonly shard: number;
  readonly from: number | "now";
  readonly waitMs: number;
  /**
   * If `from` is "now", only the locks in this range are waited for, instead of all.
   */
  readonly range?: ShardRange | undefined;
  /**
   * If `from` is a revision, the maximum number of pages per answer.
   * @default 1
   */
  readonly pages?: number | undefined;
}

export const MAX_CHANGES_PAGES = 4;
/** The memory for a page of changes, which has 1 MiB and is also held in its encoded form. */
export const CHANGES_PAGE_BYTES: number = 2 * 1024 * 1024;

const CHANGES_FIELDS = struct({
  shard: varint,
  isNow: flag,
  from: varint,
  waitMs: DURATION,
  range: trailing(RANGE),
});

const CHANGES_CALL: Codec<ChangesCall> = {
  encode({ shard, from, waitMs, range }) {
    const isNow = from === "now";
    return encode(
      CHANGES_FIELDS,
      { shard, isNow, from: isNow ? 0 : from, waitMs, range },
      HEAD_BYTES,
    );
  },
  decode(body) {
    const { isNow, from, ...call } = decode(CHANGES_FIELDS, body);
    return { ...call, from: isNow ? "now" : from };
  },
};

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

export const CHANGES = peerCall(4, "changes", "waiting", CHANGES_CALL, {
  encode(all: ShardHistory, memory) {
    const history = untilGone(all, () => true);
    let bytes = HEAD_BYTES;
    for (const { key, value } of history.type === "changes" ? history.changes : [])
      bytes += ENTRY_BYTES + 8 + key.length + value.length;
    const body = encode(HISTORY, history, bytes);
    takeMemory(memory, body.length);
    return body;
  },
  decode: (body) => decode(HISTORY, body),
});

/** As {@link CHANGES} after a revision, with up to `pages` pages in one answer. */
export const JOINED_CHANGES = peerCall(
  83,
  "joinedChanges",
  "waiting",
  struct({ shard: varint, from: varint, waitMs: DURATION, pages: varint }),
  CHANGES.answer,
);

/** A part of a transaction, with its shard's generation in the plan. */
export type PlannedPart = Part & { readonly shard: number; readonly generation: number };

/** The request of `validate`. `inspect` uses it too, with a revision of 0. */
const PART = struct({
  shard: varint,
  revision: varint,
  part: struct(PART_FIELDS),
  /** A generation of 0 is omitted. */
  generation: trailing(varint),
});
export const PART_CALL = PART as Layout<ValueOf<typeof PART>>;
export const INSPECT = peerCall(14, "inspect", "plain", PART_CALL, counted(VOTE));
export const VALIDATE = peerCall(15, "validate", "plain", PART_CALL, lenient(flag));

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

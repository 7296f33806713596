/**
 * Keeps a shard's prepared transactions and their locks, both in the store and in memory.
 *
 * A *part* is this shard's share of a two-phase commit. Its *ticket* is the revision at which it was
 * prepared, its *home* is the shard that decides the outcome, and its *footprint* is the set of keys
 * and ranges that it locks. It stores the writes of both *branches*, for conditions that hold or fail.
 */

import { ByteReader, ByteWriter, ChurnMap } from "@titan/platform";
import { KEYSPACE_PREFIX_BYTES, toMapKey } from "../../model/kv/keyspace.js";
import {
  dictionary,
  flag,
  type Layout,
  list,
  struct,
  text,
  type ValueOf,
  varint,
  versioned,
} from "../../model/layout.js";
import type { StoreReader } from "../store/shard-store.js";
import type { BufferedStore } from "./buffered-store.js";
import { type Footprint, LockIndex } from "./lock-index.js";
import type { Usage } from "./shard-usage.js";
import { PREPARED_PREFIX, preparedKey } from "./system-keys.js";

/** The limits are constants, because all replicas must reach the same result. */
export const MAX_PREPARED = 4096;
const MAX_PREPARED_BYTES = 32 * 1024 * 1024;
/** A part may be larger than the store's largest value, so it is split into records of this size. */
const CHUNK_BYTES = 1024 * 1024;
/** The kinds of a stored change. */
const REMOVAL = 0;
const PUT_WITH_TTL = 1;
const PUT_WITH_EXPIRY = 2;

/** What a write leaves under a key. Without a `value` it removes the key. */
export interface Change {
  readonly storeKey: Uint8Array;
  readonly value: Uint8Array | undefined;
  readonly ttlMs: number;
  /** Set for a put that keeps its key's expiry, where 0 means none. It replaces `ttlMs`. */
  readonly expiresAtMs?: number;
}

const FOOTPRINT: Layout<Footprint> = struct({
  keys: dictionary(flag),
  spans: list(struct({ from: text, to: text }), 2),
  writesSpans: false,
});

const HEAD_FIELDS = struct({
  /** The ID of the transaction attempt, in the string form of `toMapKey`. */
  id: text,
  ticket: varint,
  home: varint,
  keyspace: varint,
  atMs: varint,
  patienceMs: varint,
  /** The earliest expiry time among the entries that the part has read, or 0 if there is none. */
  expiresAtMs: varint,
  footprint: FOOTPRINT,
});
const HEAD = versioned(1, "a prepared part", HEAD_FIELDS);
type PartHead = ValueOf<typeof HEAD>;

/**
 * Records when a part finished. It is a separate object, so that a snapshot can keep it without
 * retaining the part's values.
 */
export interface PartFinish {
  /** The revision of the command that finished the part, and so of its writes. */
  revision?: number;
}

export interface PreparedPart extends PartHead {
  readonly finish: PartFinish;
  readonly record: Uint8Array;
  /** The offset of the branches in `record`. */
  readonly changesAt: number;
  growth: Usage | undefined;
}

export class PreparedTable {
  readonly #db: BufferedStore;
  readonly #revision: () => number;
  /** The parts, ordered by ticket. Most finish in that order, so searches are short. */
  readonly #parts: PreparedPart[] = [];
  readonly #byId = new ChurnMap<string, PreparedPart>();
  readonly #locks = new LockIndex<PreparedPart>();
  #bytes = 0;
  /** The number of records in the store. */
  records = 0;
  /** Counts the parts that were removed, so that waiters know when to look again. */
  removals = 0;

  /** @param revision returns the revision of the command being applied */
  constructor(db: BufferedStore, revision: () => number) {
    this.#revision = revision;
    this.#db = db;
    db.usage.pending = this;
    for (const part of readParts(db)) this.#index(part);
  }

  get size(): number {
    return this.#parts.length;
  }

  get isFull(): boolean {
    return this.size >= MAX_PREPARED || this.#bytes >= MAX_PREPARED_BYTES;
  }

  /** Returns all parts, oldest first. */
  all(): readonly PreparedPart[] {
    return this.#parts;
  }

  withId(id: Uint8Array): PreparedPart | undefined {
    return this.#byId.get(toMapKey(id));
  }

  /**
   * Whether a part locks any of `footprint`. Once an entry that a part has read is due to expire,
   * the part blocks readers too: they would see the entry gone before the part has committed.
   * @param through ignores the writes of parts with a later ticket
   */
  blocks(footprint: Footprint, nowMs: number, through = Infinity): boolean {
    return this.#locks.some(footprint, conflictAt(nowMs, through));
  }

  /**
   * Returns the home of the oldest part that blocks `footprint` (see {@link PreparedTable.blocks}),
   * if there is one.
   */
  awaitedHome(footprint: Footprint, nowMs: number, through = Infinity): number | undefined {
    const parts = this.overlapping(footprint, conflictAt(nowMs, through));
    return parts.sort((a, b) => a.ticket - b.ticket)[0]?.home;
  }

  overlapping(
    footprint: Footprint,
    conflicts: (part: PreparedPart, isWritten: boolean) => boolean = () => true,
  ): PreparedPart[] {
    const parts = new Set<PreparedPart>();
    this.#locks.some(footprint, (part, isWritten) => {
      if (conflicts(part, isWritten)) parts.add(part);
      return false;
    });
    return [...parts];
  }

  /** Captures {@link PreparedTable.blocks} as of now, for any subset of `footprint`. */
  blockersOf(footprint: Footprint, nowMs: number, through: number): (part: Footprint) => boolean {
    const conflicts = conflictAt(nowMs, through);
    const locks = new LockIndex<PreparedPart>();
    for (const part of this.overlapping(footprint, conflicts)) locks.add(part);
    return (subset) => locks.some(subset, conflicts);
  }

  isLocked(storeKey: Uint8Array): boolean {
    if (this.size === 0) return false;
    const keys = new Map([[toMapKey(storeKey), true]]);
    return this.blocks({ keys, spans: [], writesSpans: false }, 0);
  }

  add(head: PartHead, ifTrue: readonly Change[], ifFalse: readonly Change[]): void {
    const writer = new ByteWriter();
    HEAD.write(writer, head);
    const changesAt = writer.length;
    writeChanges(writer, ifTrue);
    writeChanges(writer, ifFalse);
    const record = writer.finish();
    for (let chunk = 0; chunk < chunksOf(record); chunk += 1) {
      const value = record.subarray(chunk * CHUNK_BYTES, (chunk + 1) * CHUNK_BYTES);
      this.#db.set(preparedKey(head.ticket, chunk), value);
    }
    this.#index({ record, changesAt, growth: undefined, finish: {}, ...head });
  }

  remove(ticket: number): PreparedPart | undefined {
    const at = this.#parts.findIndex((one) => one.ticket === ticket);
    const part = this.#parts[at];
    if (part === undefined) return undefined;
    const chunks = chunksOf(part.record);
    for (let chunk = 0; chunk < chunks; chunk += 1) this.#db.retract(preparedKey(ticket, chunk));
    this.#parts.splice(at, 1);
    this.#byId.delete(part.id);
    this.#locks.remove(part);
    this.#bytes -= part.record.length;
    this.records -= chunks;
    this.removals += 1;
    part.finish.revision = this.#revision();
    return part;
  }

  /** What the parts may still add to a keyspace. */
  growthOf(keyspace: number, exceptId?: Uint8Array): Usage {
    const except = exceptId && this.withId(exceptId);
    const total = { keys: 0, bytes: 0 };
    for (const part of this.all()) {
      if (part.keyspace !== keyspace || part === except) continue;
      // The part's keys are locked, so their sizes do not change.
      part.growth ??= this.#largestGrowth(part);
      total.keys += part.growth.keys;
      total.bytes += part.growth.bytes;
    }
    return total;
  }

  #largestGrowth(part: PreparedPart): Usage {
    const largest = { keys: 0, bytes: 0 };
    for (const succeeded of [true, false]) {
      let keys = 0;
      let bytes = 0;
      for (const { storeKey, value } of changesOf(part, succeeded)) {
        const before = this.#db.usage.sizeOf(storeKey);
        const after = value ? storeKey.length - KEYSPACE_PREFIX_BYTES + value.length : 0;
        keys += Math.sign(after) - Math.sign(before);
        bytes += after - before;
      }
      largest.keys = Math.max(largest.keys, keys);
      largest.bytes = Math.max(largest.bytes, bytes);
    }
    return largest;
  }

  #index(part: PreparedPart): void {
    this.#parts.push(part);
    this.#byId.set(part.id, part);
    this.#locks.add(part);
    this.#bytes += part.record.length;
    this.records += chunksOf(part.record);
  }
}

/** The parts that a store holds, the oldest first. */
export function readParts(db: Pick<StoreReader, "entriesSync">): PreparedPart[] {
  const parts: Uint8Array[][] = [];
  for (const { key, value } of db.entriesSync({ prefix: PREPARED_PREFIX })) {
    if (isFirstChunk(key)) parts.push([]);
    parts.at(-1)?.push(value);
  }
  return parts.map((chunks) => decodePart(Buffer.concat(chunks)));
}

export function changesOf({ record, changesAt }: PreparedPart, succeeded: boolean): Change[] {
  const reader = new ByteReader(record, changesAt);
  const ifTrue = readChanges(reader);
  return succeeded ? ifTrue : readChanges(reader);
}

function conflictAt(nowMs: number, through: number) {
  return ({ ticket, expiresAtMs }: PreparedPart, isWritten: boolean): boolean =>
    (isWritten && ticket <= through) || (expiresAtMs > 0 && expiresAtMs <= nowMs);
}

function isFirstChunk(key: Uint8Array): boolean {
  return key.at(-1) === 0 && key.at(-2) === 0;
}

function chunksOf(record: Uint8Array): number {
  return Math.ceil(record.length / CHUNK_BYTES);
}

function decodePart(record: Uint8Array): PreparedPart {
  const reader = new ByteReader(record);
  const head = HEAD.read(reader);
  return {
    record,
    changesAt: record.length - reader.remaining,
    growth: undefined,
    finish: {},
    ...head,
  };
}

function writeChanges(writer: ByteWriter, changes: readonly Change[]): void {
  writer.varint(changes.length);
  for (const { storeKey, value, ttlMs, expiresAtMs } of changes) {
    writer.sizedBytes(storeKey);
    const put = expiresAtMs === undefined ? PUT_WITH_TTL : PUT_WITH_EXPIRY;
    writer.u8(value === undefined ? REMOVAL : put);
    if (value !== undefined) writer.sizedBytes(value);
    writer.varint(expiresAtMs ?? ttlMs);
  }
}

function readChanges(reader: ByteReader): Change[] {
  const changes: Change[] = [];
  for (let left = reader.varint(); left > 0; left -= 1) {
    const storeKey = reader.sizedBytes();
    const kind = reader.u8();
    const value = kind === REMOVAL ? undefined : reader.sizedBytes();
    const ms = reader.varint();
    if (kind === PUT_WITH_EXPIRY) changes.push({ storeKey, value, ttlMs: 0, expiresAtMs: ms });
    else changes.push({ storeKey, value, ttlMs: ms });
  }
  return changes;
}

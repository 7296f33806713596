/**
 * Records: what a frame is made of. Each belongs to one group; later ones win over earlier ones.
 *
 *     header   0  4  bytes of the payload
 *              4  4  number of entries; 0 unless the kind holds entries
 *              8  7  group
 *             15  1  kind
 *             16  8  index: of the first entry, of the snapshot, of the compaction; else 0
 *             24  4  digest of the payload
 *             28  4  CRC-32 of bytes 0 to 27, seeded with the segment's salt
 *     payload 32     entries as in `entries/entry-codec.ts`, else as below; zeros up to a multiple of 8
 *
 * | kind | record      | meaning                                                        |
 * |------|-------------|----------------------------------------------------------------|
 * | 1    | entries     | the log from the first entry's index on is these               |
 * | 2    | relocated   | a copy of live entries, made by garbage collection             |
 * | 3    | hard-state  | term, vote, commit index                                       |
 * | 4    | snapshot    | a snapshot was made here; the log stays                        |
 * | 5    | install     | a snapshot from elsewhere replaces the log                     |
 * | 6    | compact     | entries up to and including this position are forgotten        |
 * | 7    | config      | who is in the group, as `initialState` is to answer            |
 * | 8    | remove      | the group is gone                                              |
 *
 * In these payloads every number takes 8 bytes:
 *
 *     hard state   term, vote (0: none), commit; then, if a log was forgotten, the position where it ended
 *                  (0, 0: none); then, if there is a history, its ID, founders, position, committed (0 or 1);
 *                  then its terms, if any, as in `term-codec.ts`. An empty list keeps the earlier terms
 *     position     index, term
 *     config       changedAt, autoLeave (0 or 1), then voters, votersOutgoing, learners,
 *                  learnersNext: each a count and its ids
 *     snapshot     index, term, bytes of the data, the data, zeros up to a multiple of 8, config
 */

import { ByteReader, ByteWriter, isRangeError, MalformedBytes, writeU32 } from "@titan/platform";
import { type Entry, NO_BYTES } from "../core/entry.js";
import { type LogPosition, type NodeId, toLogIndex, toNodeId, toTerm } from "../core/ids.js";
import type { ConfigState } from "../core/membership.js";
import type { HardState, History, Snapshot } from "../core/storage.js";
import {
  alignUp,
  checksum,
  foldChecksum,
  readTag,
  readTaggedValue,
  readU64,
  writeTagged,
  writeU64,
} from "./byte-layout.js";
import { decodeEntries, encodeEntries, entriesBytes } from "./entries/entry-codec.js";
import { readTerms, writeTerms } from "./term-codec.js";

export const RECORD_HEADER_BYTES = 32;
const CRC_AT = 28;
const HARD_STATE_BYTES = 24;
const POSITION_BYTES = 16;
const HISTORY_AT = HARD_STATE_BYTES + POSITION_BYTES;
const HISTORY_BYTES = 40;
const CONFIG_FIXED_BYTES = 48;
const SNAPSHOT_FIXED_BYTES = 24;
const EMPTY_LIST = Uint8Array.of(0);

export type WalRecord =
  | {
      readonly kind: "entries" | "relocated";
      readonly group: number;
      readonly entries: readonly Entry[];
    }
  | { readonly kind: "hard-state"; readonly group: number; readonly hardState: HardState }
  | { readonly kind: "snapshot" | "install"; readonly group: number; readonly snapshot: Snapshot }
  | { readonly kind: "compact"; readonly group: number; readonly position: LogPosition }
  | { readonly kind: "config"; readonly group: number; readonly config: ConfigState }
  | { readonly kind: "remove"; readonly group: number };

export type RecordKind = WalRecord["kind"];

const KINDS: readonly RecordKind[] = [
  "entries",
  "relocated",
  "hard-state",
  "snapshot",
  "install",
  "compact",
  "config",
  "remove",
];

export interface RecordHeader {
  readonly kind: RecordKind;
  readonly group: number;
  readonly index: number;
  readonly count: number;
  readonly payloadBytes: number;
  readonly payloadDigest: number;
  readonly crc: number;
}

/** Bytes of the record in a frame, padding included. */
export function recordBytes(record: WalRecord): number {
  return RECORD_HEADER_BYTES + alignUp(payloadBytes(record));
}

/**
 * Writes `record` at `at`, in a buffer that is zero where padding will be.
 * @returns the checksum of its header, to fold into the frame's digest
 */
export function encodeRecord(buffer: Buffer, record: WalRecord, at: number, salt: number): number {
  const bytes = payloadBytes(record);
  const digest = encodePayload(buffer, record, at + RECORD_HEADER_BYTES, bytes);
  writeU32(buffer, bytes, at);
  writeU32(buffer, "entries" in record ? record.entries.length : 0, at + 4);
  writeTagged(buffer, record.group, KINDS.indexOf(record.kind) + 1, at + 8);
  writeU64(buffer, recordIndex(record), at + 16);
  writeU32(buffer, digest, at + 24);
  const crc = checksum(buffer, at, at + CRC_AT, salt);
  writeU32(buffer, crc, at + CRC_AT);
  return crc;
}

/** The intact header at `at`, or `undefined`. */
export function decodeRecordHeader(
  buffer: Buffer,
  at: number,
  salt: number,
): RecordHeader | undefined {
  if (buffer.length - at < RECORD_HEADER_BYTES) return undefined;
  const crc = buffer.readUInt32LE(at + CRC_AT);
  const kind = KINDS[readTag(buffer, at + 8) - 1];
  if (kind === undefined || crc !== checksum(buffer, at, at + CRC_AT, salt)) return undefined;
  return {
    kind,
    group: readTaggedValue(buffer, at + 8),
    index: readU64(buffer, at + 16),
    count: buffer.readUInt32LE(at + 4),
    payloadBytes: buffer.readUInt32LE(at),
    payloadDigest: buffer.readUInt32LE(at + 24),
    crc,
  };
}

/**
 * Decodes the record whose header is at `at`. Data of entries and snapshots are views of `buffer`.
 * @returns `undefined` if the payload is invalid or does not match the header's length and digest
 */
export function decodeRecord(
  buffer: Buffer,
  header: RecordHeader,
  at: number,
): WalRecord | undefined {
  const from = at + RECORD_HEADER_BYTES;
  const payload = buffer.subarray(from, from + header.payloadBytes);
  if (payload.length !== header.payloadBytes) return undefined;
  try {
    return decodePayload(payload, header);
  } catch (error) {
    // The checksums agree, but a number is invalid or a list runs past the end.
    if (isRangeError(error) || error instanceof MalformedBytes) return undefined;
    throw error;
  }
}

function decodePayload(payload: Buffer, header: RecordHeader): WalRecord | undefined {
  const { kind, group } = header;
  if (kind === "entries" || kind === "relocated") {
    const decoded = decodeEntries(payload, header);
    if (decoded === undefined || decoded.digest !== header.payloadDigest) return undefined;
    return { kind, group, entries: decoded.entries };
  }
  if (foldChecksum(0, checksum(payload, 0, payload.length, 0)) !== header.payloadDigest) {
    return undefined;
  }
  switch (kind) {
    case "hard-state":
      return { kind, group, hardState: decodeHardState(payload) };
    case "snapshot":
    case "install":
      return { kind, group, snapshot: decodeSnapshot(payload) };
    case "compact":
      return { kind, group, position: decodePosition(payload) };
    case "config":
      return { kind, group, config: decodeConfig(payload) };
    case "remove":
      return { kind, group };
  }
}

function payloadBytes(record: WalRecord): number {
  switch (record.kind) {
    case "entries":
    case "relocated":
      return entriesBytes(record.entries);
    case "hard-state":
      if (record.hardState.history !== undefined) {
        return HISTORY_AT + HISTORY_BYTES + encodeTerms(record.hardState.history).length;
      }
      return HARD_STATE_BYTES + (record.hardState.forgotten === undefined ? 0 : POSITION_BYTES);
    case "snapshot":
    case "install":
      return snapshotBytes(record.snapshot);
    case "compact":
      return POSITION_BYTES;
    case "config":
      return configBytes(record.config);
    case "remove":
      return 0;
  }
}

function encodePayload(buffer: Buffer, record: WalRecord, at: number, bytes: number): number {
  switch (record.kind) {
    case "entries":
    case "relocated":
      return encodeEntries(buffer, record.group, record.entries, at);
    case "hard-state":
      encodeHardState(buffer, record.hardState, at);
      break;
    case "snapshot":
    case "install":
      encodeSnapshot(buffer, record.snapshot, at);
      break;
    case "compact":
      encodePosition(buffer, record.position, at);
      break;
    case "config":
      encodeConfig(buffer, record.config, at);
      break;
    case "remove":
      break;
  }
  return foldChecksum(0, checksum(buffer, at, at + bytes, 0));
}

function recordIndex(record: WalRecord): number {
  if ("entries" in record) return record.entries[0]?.index ?? 0;
  if ("snapshot" in record) return record.snapshot.meta.index;
  return record.kind === "compact" ? record.position.index : 0;
}

function encodeHardState(buffer: Buffer, hardState: HardState, at: number): void {
  writeU64(buffer, hardState.term, at);
  writeU64(buffer, hardState.vote ?? 0, at + 8);
  writeU64(buffer, hardState.commit, at + 16);
  if (hardState.forgotten !== undefined) {
    encodePosition(buffer, hardState.forgotten, at + HARD_STATE_BYTES);
  }
  if (hardState.history !== undefined) encodeHistory(buffer, hardState.history, at + HISTORY_AT);
}

function encodeHistory(buffer: Buffer, history: History, at: number): void {
  writeU64(buffer, history.id, at);
  writeU64(buffer, history.founders, at + 8);
  encodePosition(buffer, history.start, at + 16);
  writeU64(buffer, history.isCommitted ? 1 : 0, at + 32);
  buffer.set(encodeTerms(history), at + HISTORY_BYTES);
}

function encodeTerms({ terms }: History): Uint8Array {
  if (terms === undefined) return NO_BYTES;
  if (terms.length === 0) return EMPTY_LIST;
  const writer = new ByteWriter();
  writeTerms(writer, terms);
  return writer.finish();
}

/** Returns a copy of the hard state with the list of terms in its history replaced. */
export function withTerms(hardState: HardState, terms: History["terms"]): HardState {
  if (hardState.history === undefined) return hardState;
  const { id, founders, start, isCommitted } = hardState.history;
  const history = terms
    ? { id, founders, start, isCommitted, terms }
    : { id, founders, start, isCommitted };
  return { ...hardState, history };
}

function decodeHistory(payload: Buffer): History {
  return {
    id: readU64(payload, 0),
    founders: readU64(payload, 8),
    start: decodePosition(payload.subarray(16)),
    isCommitted: readU64(payload, 32) === 1,
    ...(payload.length > HISTORY_BYTES && {
      terms: readTerms(new ByteReader(payload, HISTORY_BYTES)),
    }),
  };
}

function decodeHardState(payload: Buffer): HardState {
  const vote = readU64(payload, 8);
  const hasForgotten = payload.length > HARD_STATE_BYTES && readU64(payload, HARD_STATE_BYTES) > 0;
  return {
    term: toTerm(readU64(payload, 0)),
    vote: vote === 0 ? undefined : toNodeId(vote),
    commit: toLogIndex(readU64(payload, 16)),
    ...(hasForgotten && { forgotten: decodePosition(payload.subarray(HARD_STATE_BYTES)) }),
    ...(payload.length > HISTORY_AT && { history: decodeHistory(payload.subarray(HISTORY_AT)) }),
  };
}

function encodePosition(buffer: Buffer, position: LogPosition, at: number): void {
  writeU64(buffer, position.index, at);
  writeU64(buffer, position.term, at + 8);
}

function decodePosition(payload: Buffer): LogPosition {
  return { index: toLogIndex(readU64(payload, 0)), term: toTerm(readU64(payload, 8)) };
}

function configBytes(config: ConfigState): number {
  return CONFIG_FIXED_BYTES + 8 * memberLists(config).reduce((sum, list) => sum + list.length, 0);
}

function encodeConfig(buffer: Buffer, config: ConfigState, at: number): void {
  writeU64(buffer, config.changedAt, at);
  writeU64(buffer, config.autoLeave ? 1 : 0, at + 8);
  let position = at + 16;
  for (const list of memberLists(config)) {
    writeU64(buffer, list.length, position);
    position += 8;
    for (const id of list) {
      writeU64(buffer, id, position);
      position += 8;
    }
  }
}

function decodeConfig(payload: Buffer): ConfigState {
  let position = 16;
  const nextList = (): NodeId[] => {
    const count = readU64(payload, position);
    position += 8;
    const ids: NodeId[] = [];
    for (let taken = 0; taken < count; taken += 1) {
      ids.push(toNodeId(readU64(payload, position)));
      position += 8;
    }
    return ids;
  };
  return {
    changedAt: toLogIndex(readU64(payload, 0)),
    autoLeave: readU64(payload, 8) === 1,
    voters: nextList(),
    votersOutgoing: nextList(),
    learners: nextList(),
    learnersNext: nextList(),
  };
}

function snapshotBytes(snapshot: Snapshot): number {
  const { meta, data } = snapshot;
  return SNAPSHOT_FIXED_BYTES + alignUp(data.length) + configBytes(meta.config);
}

function encodeSnapshot(buffer: Buffer, snapshot: Snapshot, at: number): void {
  const { meta, data } = snapshot;
  encodePosition(buffer, meta, at);
  writeU64(buffer, data.length, at + POSITION_BYTES);
  buffer.set(data, at + SNAPSHOT_FIXED_BYTES);
  encodeConfig(buffer, meta.config, at + SNAPSHOT_FIXED_BYTES + alignUp(data.length));
}

/** The data are a copy: a snapshot outlives the buffer it was read in. */
function decodeSnapshot(payload: Buffer): Snapshot {
  const { index, term } = decodePosition(payload);
  const dataEnd = SNAPSHOT_FIXED_BYTES + readU64(payload, POSITION_BYTES);
  const data = Uint8Array.from(payload.subarray(SNAPSHOT_FIXED_BYTES, dataEnd));
  return { meta: { index, term, config: decodeConfig(payload.subarray(alignUp(dataEnd))) }, data };
}

function memberLists(config: ConfigState): readonly (readonly NodeId[])[] {
  return [config.voters, config.votersOutgoing, config.learners, config.learnersNext];
}

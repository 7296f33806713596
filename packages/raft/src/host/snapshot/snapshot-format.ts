/**
 * Snapshots as bytes, the same on disk and between hosts. All numbers are little-endian.
 *
 *     chunk   bytes (u32, 1 or more), CRC-32 of them (u32, seeded with the chunk's number from 0), bytes
 *     end     0 (u32), CRC-32 of the next 12 bytes (u32), chunks (u32), bytes in all chunks (u64)
 *
 * Nothing follows the end. Swapped chunks, missing chunks and a missing end are detected.
 */

import { crc32 } from "node:zlib";
import { NO_BYTES } from "../../core/entry.js";
import type { Addressed, SnapshotRequest } from "../../core/message.js";
import { readU64, writeU64 } from "../../wal/byte-layout.js";
import { snapshotDamaged } from "../errors.js";
import type { SnapshotChunks } from "../state-machine.js";
import { decodeFrame, encodeFrame } from "../wire/frame-codec.js";
import type { StatedHistory } from "../wire/host-message.js";

/** The bytes of every chunk but the last. */
export const CHUNK_BYTES = 256 * 1024;
/** The largest chunk that is accepted. */
const MAX_CHUNK_BYTES = 4 * CHUNK_BYTES;
const CHUNK_HEADER_BYTES = 8;
const END_BYTES = 20;

/** Repacks a state machine's output, which comes in pieces of any size, into encoded chunks. */
export async function* encodeChunks(pieces: SnapshotChunks): AsyncGenerator<Buffer> {
  let chunk = Buffer.allocUnsafe(CHUNK_HEADER_BYTES + CHUNK_BYTES);
  let filled = 0;
  let count = 0;
  let total = 0;
  const seal = (): Buffer => {
    const sealed = sealChunk(chunk.subarray(0, CHUNK_HEADER_BYTES + filled), count);
    total += filled;
    count += 1;
    filled = 0;
    chunk = Buffer.allocUnsafe(CHUNK_HEADER_BYTES + CHUNK_BYTES);
    return sealed;
  };
  for await (const piece of pieces) {
    let at = 0;
    while (at < piece.length) {
      const taken = Math.min(piece.length - at, CHUNK_BYTES - filled);
      chunk.set(piece.subarray(at, at + taken), CHUNK_HEADER_BYTES + filled);
      filled += taken;
      at += taken;
      if (filled === CHUNK_BYTES) yield seal();
    }
  }
  if (filled > 0) yield seal();
  yield encodeEnd(count, total);
}

function sealChunk(chunk: Buffer, number: number): Buffer {
  chunk.writeUInt32LE(chunk.length - CHUNK_HEADER_BYTES, 0);
  chunk.writeUInt32LE(crc32(chunk.subarray(CHUNK_HEADER_BYTES), number), 4);
  return chunk;
}

function encodeEnd(count: number, total: number): Buffer {
  const end = Buffer.alloc(END_BYTES);
  end.writeUInt32LE(count, 8);
  writeU64(end, total, 12);
  end.writeUInt32LE(crc32(end.subarray(8)), 4);
  return end;
}

/** Decodes and checks a stream of chunks, which may arrive in pieces of any size. */
export class ChunkDecoder {
  #rest: Buffer = Buffer.alloc(0);
  #count = 0;
  #total = 0;
  #isComplete = false;

  /**
   * @returns the data of the chunks that are complete with `bytes`, as copies or views of it
   * @throws RaftHostError `RAFT_HOST_SNAPSHOT_DAMAGED`
   */
  push(bytes: Uint8Array): Buffer[] {
    const piece = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const input = this.#rest.length === 0 ? piece : Buffer.concat([this.#rest, piece]);
    const found: Buffer[] = [];
    let at = 0;
    while (input.length - at >= CHUNK_HEADER_BYTES) {
      if (this.#isComplete) throw damaged("trailing bytes");
      const length = input.readUInt32LE(at);
      if (length === 0) {
        if (input.length - at < END_BYTES) break;
        this.#readEnd(input.subarray(at, at + END_BYTES));
        at += END_BYTES;
        continue;
      }
      if (length > MAX_CHUNK_BYTES) throw damaged(`a chunk of ${length} bytes`);
      const end = at + CHUNK_HEADER_BYTES + length;
      if (input.length < end) break;
      const data = input.subarray(at + CHUNK_HEADER_BYTES, end);
      if (crc32(data, this.#count) !== input.readUInt32LE(at + 4)) {
        throw damaged(`chunk ${this.#count} fails its checksum`);
      }
      found.push(data);
      this.#count += 1;
      this.#total += length;
      at = end;
    }
    if (this.#isComplete && at < input.length) throw damaged("trailing bytes");
    // The rest is copied, so that it does not keep a large buffer alive.
    this.#rest = Buffer.from(input.subarray(at));
    return found;
  }

  /** @throws RaftHostError `RAFT_HOST_SNAPSHOT_DAMAGED` when the end is missing */
  expectComplete(): void {
    if (!this.#isComplete) throw damaged(`truncated after ${this.#count} chunks`);
  }

  #readEnd(end: Buffer): void {
    const isIntact =
      crc32(end.subarray(8)) === end.readUInt32LE(4) &&
      end.readUInt32LE(8) === this.#count &&
      readU64(end, 12) === this.#total;
    if (!isIntact) throw damaged("the trailer does not match the chunks");
    this.#isComplete = true;
  }
}

function damaged(what: string): Error {
  return snapshotDamaged(`damaged snapshot: ${what}`);
}

const LENGTH_BYTES = 4;

/**
 * What a snapshot's chunks hold: the sessions of the group, then the state machine's own bytes.
 *
 *     bytes of the sessions (u32, little-endian), sessions (`session-codec.ts`), state
 */
export async function* joinState(
  sessions: Uint8Array,
  state: SnapshotChunks,
): AsyncGenerator<Uint8Array> {
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32LE(sessions.length);
  yield length;
  yield sessions;
  yield* state;
}

/**
 * The inverse of {@link joinState}. `state` can be read once. The caller closes `chunks`.
 * @throws RaftHostError `RAFT_HOST_SNAPSHOT_DAMAGED`; what `chunks` throws
 */
export async function splitState(
  chunks: AsyncIterator<Uint8Array>,
): Promise<{ readonly sessions: Uint8Array; readonly state: AsyncGenerator<Uint8Array> }> {
  let head = Buffer.alloc(0);
  const fill = async (bytes: number): Promise<void> => {
    while (head.length < bytes) {
      const next = await chunks.next();
      if (next.done === true) {
        throw snapshotDamaged(
          `snapshot truncated after ${head.length} bytes, within its session table`,
        );
      }
      head = Buffer.concat([head, next.value]);
    }
  };
  await fill(LENGTH_BYTES);
  const end = LENGTH_BYTES + head.readUInt32LE(0);
  await fill(end);
  const sessions = Uint8Array.from(head.subarray(LENGTH_BYTES, end));
  return { sessions, state: rest(head.subarray(end), chunks) };
}

async function* rest(
  first: Uint8Array,
  iterator: AsyncIterator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  if (first.length > 0) yield first;
  for (;;) {
    const next = await iterator.next();
    if (next.done === true) return;
    yield next.value;
  }
}

/**
 * The header of a snapshot's stream. It is encoded as a frame with two messages: the
 * snapshot-request without its data, and a resume-response with the snapshot's name and the byte
 * offset at which the body begins.
 */
export interface StreamHeader {
  readonly group: number;
  readonly message: SnapshotRequest;
  readonly name: string;
  readonly offset: number;
  /** Identifies the sender's log (see `group-identity.ts`). */
  readonly history: StatedHistory;
}

export function encodeHeader({ group, message, name, offset, history }: StreamHeader): Uint8Array {
  const { from, to } = message;
  // The data name a local file, which means nothing to another host.
  const snapshot = { meta: message.snapshot.meta, data: NO_BYTES };
  return encodeFrame([
    { group, message: { ...message, snapshot }, history },
    { group, message: { type: "resume-response", from, to, name, offset }, history },
  ]);
}

/** @throws RaftHostError `RAFT_HOST_SNAPSHOT_DAMAGED` */
export function decodeHeader(header: Uint8Array, ends: Addressed): StreamHeader {
  const decoded = decodeFrame(header, ends);
  if ("problem" in decoded) throw noHeader(decoded.problem);
  const [first, second] = decoded.messages;
  const isSnapshot =
    first?.message.type === "snapshot-request" && first.message.snapshot.data.length === 0;
  if (!isSnapshot || second?.message.type !== "resume-response") {
    throw noHeader("unexpected messages");
  }
  const { name, offset } = second.message;
  const { group, history } = first;
  if (history === undefined) throw noHeader("no history");
  return { group, message: first.message, name, offset, history };
}

function noHeader(what: string): Error {
  return snapshotDamaged(`invalid snapshot header: ${what}`);
}

/**
 * Sends records to one peer, over a stream that is opened on demand. Records queued in one event
 * loop iteration are sent in one write. For each record, either `onSent` or `onLost` is called
 * once.
 */

import { equalJitterMs, reasonOf } from "@titan/platform";
import { toNodeId } from "@titan/raft";
import type { OutgoingStream } from "@titan/raft/transport";
import type { LinkDeps } from "./peer-calls.js";
import { encodeRecords, PEER_STREAM_HEADER, type PeerRecord, recordBytes } from "./peer-record.js";

/** A record with callbacks that report whether it was sent. */
export interface QueuedRecord extends PeerRecord {
  /** Whether it need not be sent any more. */
  readonly isDropped?: boolean;
  /** Called before it is written to the stream. From then on it may arrive. */
  onSending?(): void;
  /** Called when the write has succeeded or failed. */
  onSent?(): void;
  /** Called when it is given up without having been written. */
  onLost?(why: string): void;
}

/** The most bytes of one write, unless a single record is larger. */
const MAX_PIECE_BYTES = 1024 * 1024;

export class SendQueue {
  readonly #deps: LinkDeps;
  readonly #onCut: (why: string) => void;
  #queue: QueuedRecord[] = [];
  #queuedBytes = 0;
  #stream: OutgoingStream | undefined;
  #isPumping = false;
  #failures = 0;
  #retryAtMs = -Infinity;
  #isClosed = false;
  /** Called when the queue has been emptied. */
  #onEmpty: (() => void) | undefined;
  /** Incremented by `cut`, so that a stream that is still being opened is abandoned too. */
  #generation = 0;

  /**
   * @param onCut called when the stream is lost. Records already written to it may or may not have
   *   arrived.
   */
  constructor(deps: LinkDeps, onCut: (why: string) => void) {
    this.#deps = deps;
    this.#onCut = onCut;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  get isOpen(): boolean {
    return this.#stream !== undefined;
  }

  /** Whether a stream could not be opened, and it is too early to try again. */
  get isPausing(): boolean {
    return this.#stream === undefined && this.#deps.clock.monotonicMs() < this.#retryAtMs;
  }

  /** The queue has no bound of its own: callers check `queuedBytes`. */
  push(record: QueuedRecord): void {
    if (this.#isClosed || this.isPausing) {
      record.onLost?.("the node cannot be reached");
      return;
    }
    this.#queue.push(record);
    const bytes = recordBytes(record);
    this.#queuedBytes += bytes;
    this.#deps.stats.movedBytes += bytes;
    if (this.#isPumping) return;
    this.#isPumping = true;
    process.nextTick(() => void this.#pump());
  }

  /** Ends the back-off, because the peer has come back. */
  hurry(): void {
    this.#failures = 0;
    this.#retryAtMs = -Infinity;
  }

  /** Aborts the stream, and reports the queued records as lost. */
  cut(why: string): void {
    this.#generation += 1;
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.abort();
    this.#lose(why);
  }

  /**
   * Sends the queued records and ends the stream. Resolves when the peer has received them or the
   * stream is lost.
   */
  async end(): Promise<void> {
    if (this.#isPumping) {
      await new Promise<void>((resolve) => {
        this.#onEmpty = resolve;
      });
    }
    this.#isClosed = true;
    // Losing the stream at this point is equivalent to ending it.
    await this.#stream?.end().catch(() => undefined);
  }

  close(): void {
    this.#isClosed = true;
    this.cut("the node is stopping");
  }

  async #pump(): Promise<void> {
    try {
      while (this.#queue.length > 0) {
        const stream = this.#stream ?? (await this.#open());
        if (stream === undefined) return;
        const piece = this.#nextPiece();
        if (piece.length === 0) continue;
        let bytes = 0;
        for (const record of piece) {
          bytes += recordBytes(record);
          record.onSending?.();
        }
        try {
          await stream.write(encodeRecords(piece, bytes));
        } catch (error) {
          for (const record of piece) record.onSent?.();
          if (this.#stream === stream) {
            this.#stream = undefined;
            stream.abort();
            this.#onCut(reasonOf(error));
          }
          continue;
        }
        for (const record of piece) record.onSent?.();
      }
    } finally {
      this.#isPumping = false;
      // Records may have been queued after the last check, or after a `cut` while a stream was
      // being opened.
      if (this.#queue.length > 0) {
        this.#isPumping = true;
        process.nextTick(() => void this.#pump());
      } else {
        this.#onEmpty?.();
      }
    }
  }

  async #open(): Promise<OutgoingStream | undefined> {
    const { peer, transport, clock, random, limits, stats } = this.#deps;
    const generation = this.#generation;
    try {
      const stream = await transport.openStream(toNodeId(peer), PEER_STREAM_HEADER);
      if (generation !== this.#generation || this.#isClosed) {
        stream.abort();
        return undefined;
      }
      stats.streamsOpened += 1;
      this.#failures = 0;
      this.#stream = stream;
      return stream;
    } catch (error) {
      if (generation !== this.#generation) return undefined;
      this.#failures += 1;
      const bounds = { baseMs: limits.backoffMs, maxMs: limits.maxBackoffMs };
      const pauseMs = equalJitterMs(random, this.#failures, bounds);
      this.#retryAtMs = clock.monotonicMs() + pauseMs;
      this.#lose(reasonOf(error));
      return undefined;
    }
  }

  #nextPiece(): readonly QueuedRecord[] {
    const piece: QueuedRecord[] = [];
    let bytes = 0;
    let taken = 0;
    for (const record of this.#queue) {
      const size = recordBytes(record);
      if (piece.length > 0 && bytes + size > MAX_PIECE_BYTES) break;
      taken += 1;
      this.#queuedBytes -= size;
      if (record.isDropped === true) continue;
      bytes += size;
      piece.push(record);
    }
    this.#queue = taken === this.#queue.length ? [] : this.#queue.slice(taken);
    return piece;
  }

  #lose(why: string): void {
    const lost = this.#queue;
    this.#queue = [];
    this.#queuedBytes = 0;
    for (const record of lost) record.onLost?.(why);
  }
}

/**
 * A connection after its handshake. It carries records and keep-alives (*beats*) in both
 * directions.
 *
 * A record is written at once. Until that write has ended, which is never before the current callback
 * returns, further records are queued for the next one. The sender must limit that queue by checking
 * `queuedBytes`.
 *
 * Instead of a keep-alive, the end that dialled may propose a *rest*, which is a pause of the
 * keep-alives. Once the other end has confirmed it, neither end sends or expects keep-alives until
 * the rest is over or any other record is sent.
 *
 * The end that accepted may send a *tag* (see `tcp-sharing.ts`). It has the form of a rest that nobody
 * has proposed, because that is the one record which a peer without tags ignores.
 */

import type { Socket } from "node:net";
import { NO_BYTES } from "../core/entry.js";
import type { NodeId } from "../core/ids.js";
import type { TcpFault } from "./tcp-faults.js";
import type { TcpContext } from "./tcp-options.js";
import {
  encodeRecords,
  type OutgoingRecord,
  RECORD_KIND,
  type RecordKind,
  RecordReader,
} from "./tcp-record.js";

/** A socket whose handshake has succeeded. */
export interface AgreedSocket {
  readonly peer: NodeId;
  /** The socket is paused, so that no data is lost before a listener is attached. */
  readonly socket: Socket;
  /** Bytes that came together with the end of the handshake. */
  readonly rest: Buffer;
}

export interface TcpConnectionEvents {
  /**
   * Returns the largest allowed body for a kind of record, or a negative number if that kind is not
   * expected.
   */
  maxBytes(kind: number): number;
  onRecord(kind: RecordKind, body: Uint8Array): void;
  /**
   * Returns how long the idle connection may rest now, or 0. Only the end that dialled defines
   * this.
   */
  restMs?(): number;
  onTag?(tag: number): void;
  /** Called once, and never synchronously from a method of the connection. */
  onClosed(reason: string): void;
}

/**
 * The approximate memory overhead of a queued record. Counting it also limits the number of tiny
 * records.
 */
const WAITING_RECORD_BYTES = 64;
const REST_BYTES = 4;
const MAX_REST_MS = 60_000;
/** How long `finish` waits for the other end to hang up. */
export const FINISH_MS = 250;
/** Tags are below this number, and are sent with it added. */
export const TAG_COUNT = 2 ** 31;

export class TcpConnection {
  readonly peer: NodeId;
  /** Nothing more can be sent. */
  isOver = false;
  readonly #context: TcpContext;
  readonly #socket: Socket;
  readonly #events: TcpConnectionEvents;
  readonly #reader: RecordReader;
  #waiting: OutgoingRecord[] = [];
  #waitingBytes = 0;
  #isWriting = false;
  /** Whether anything but a beat has been sent since the last call of `beat`. */
  #hasSent = false;
  #silentBeats = 0;
  /** The number of keep-alive intervals left in the current rest. */
  #restBeats = 0;
  /** Whether the last record sent proposes a rest. */
  #hasProposedRest = false;
  #skipsRest = false;
  #isPaused = false;
  /** Whether `onClosed` has been called. */
  #isClosed = false;
  #reason: string | undefined;
  readonly #flushed: (() => void)[] = [];

  constructor(context: TcpContext, agreed: AgreedSocket, events: TcpConnectionEvents) {
    this.peer = agreed.peer;
    this.#context = context;
    this.#socket = agreed.socket;
    this.#events = events;
    const onRecord = (kind: RecordKind, body: Uint8Array): void => {
      this.#restBeats = 0;
      if (kind === RECORD_KIND.rest) this.#onRest(body);
      else if (kind !== RECORD_KIND.beat) events.onRecord(kind, body);
    };
    const maxBytes = (kind: number): number => {
      if (kind === RECORD_KIND.rest) return REST_BYTES;
      return kind === RECORD_KIND.beat ? 0 : events.maxBytes(kind);
    };
    this.#reader = new RecordReader({ maxBytes, onRecord });
    this.#listen(agreed);
  }

  get isEncrypted(): boolean {
    return "encrypted" in this.#socket;
  }

  /** Bytes that were sent and that the kernel has not taken yet. */
  get queuedBytes(): number {
    return this.#waitingBytes + this.#socket.writableLength;
  }

  /** Bytes that have come of a record that is not complete yet. */
  get arrivingBytes(): number {
    return this.#reader.arrivingBytes;
  }

  /** Sends a record; its body must not change until it has left. */
  send(kind: RecordKind, body: Uint8Array): void {
    if (this.isOver) return;
    if (kind !== RECORD_KIND.beat && kind !== RECORD_KIND.rest) this.#hasSent = true;
    this.#restBeats = 0;
    this.#hasProposedRest = kind === RECORD_KIND.rest;
    this.#waiting.push({ kind, body });
    this.#waitingBytes += body.length + WAITING_RECORD_BYTES;
    this.#flush();
  }

  sendTag(tag: number): void {
    this.send(RECORD_KIND.rest, encodeRest(TAG_COUNT + tag));
    // A peer without tags may mistake one for the confirmation of its rest, which this ends.
    this.send(RECORD_KIND.beat, NO_BYTES);
  }

  /** Resolves once the kernel has taken all that was sent, or never will. */
  async flushed(): Promise<void> {
    if (this.isOver || (this.#waiting.length === 0 && !this.#isWriting)) return;
    await new Promise<void>((resolve) => this.#flushed.push(resolve));
  }

  /** Stops reading until {@link TcpConnection.resume}, so that TCP holds the sender back. */
  pause(): void {
    this.#isPaused = true;
    this.#socket.pause();
  }

  resume(): void {
    this.#isPaused = false;
    this.#silentBeats = 0;
    this.#socket.resume();
  }

  /** Sends a keep-alive if needed, and ends a silent connection. Call it every `keepAliveMs`. */
  beat(): void {
    if (this.isOver) return;
    const allowedMs = this.#skipsRest ? 0 : (this.#events.restMs?.() ?? Infinity);
    const restMs = Math.min(allowedMs, MAX_REST_MS);
    this.#skipsRest = false;
    if (this.#restBeats > 0 && restMs > 0) {
      this.#restBeats -= 1;
      return;
    }
    if (!this.#isPaused) {
      this.#silentBeats += 1;
      if (this.#silentBeats > this.#context.limits.maxSilentKeepAlives) {
        this.fail("peer-silent", "timed out waiting for data from the peer");
        return;
      }
    }
    if (!this.#hasSent && this.queuedBytes === 0) {
      if (this.#hasDialled && restMs > 0) this.send(RECORD_KIND.rest, encodeRest(restMs));
      else this.send(RECORD_KIND.beat, NO_BYTES);
    }
    this.#hasSent = false;
  }

  /** Ends a rest at once, which shows whether the other end is still there. */
  wake(): void {
    if (this.#restBeats > 0) this.send(RECORD_KIND.beat, NO_BYTES);
  }

  /** Makes the next `beat` end a rest, and propose none. */
  skipRest(): void {
    this.#skipsRest = true;
  }

  /** Ends the connection because of a fault, which is counted. */
  fail(fault: TcpFault, message: string): void {
    if (this.isOver) return;
    const { remoteAddress: address } = this.#socket;
    const where = address === undefined ? {} : { address };
    this.#context.faults.add(fault, { peer: this.peer, ...where, message });
    this.destroy(message);
  }

  /** Ends the connection at once; what waits is lost. Idempotent. */
  destroy(reason: string): void {
    this.#reason ??= reason;
    this.#end();
    this.#socket.destroy();
  }

  /**
   * Ends the connection after what was sent, and discards input until the other end hangs up. Input at a
   * closed socket would reset the connection, and the other end would lose what it has not read yet.
   */
  async finish(reason: string): Promise<void> {
    if (this.isOver) return;
    const socket = this.#socket;
    for (const piece of encodeRecords(this.#waiting)) socket.write(piece);
    this.#reason ??= reason;
    this.#end();
    const cancel = this.#context.clock.schedule(FINISH_MS, () => socket.destroy());
    await new Promise((resolve) => socket.once("close", resolve).end());
    cancel();
  }

  get #hasDialled(): boolean {
    return this.#events.restMs !== undefined;
  }

  #onRest(body: Uint8Array): void {
    if (body.length !== REST_BYTES) {
      this.fail(
        "unexpected-record",
        "malformed record: a notice of paused keep-alives has the wrong size",
      );
      return;
    }
    const value = Buffer.from(body).readUInt32LE();
    const restMs = Math.min(value, MAX_REST_MS);
    const beats = restMs / this.#context.limits.keepAliveMs;
    if (this.#hasDialled) {
      if (value >= TAG_COUNT) this.#events.onTag?.(value - TAG_COUNT);
      else if (this.#hasProposedRest) this.#restBeats = Math.floor(beats);
    } else if (this.queuedBytes === 0) {
      this.send(RECORD_KIND.rest, encodeRest(restMs));
      // The rest is a little longer at this end, so that the next proposal arrives before a
      // keep-alive is due.
      this.#restBeats = Math.ceil(beats) + 2;
    }
  }

  #listen({ socket, rest }: AgreedSocket): void {
    socket.on("error", (error: Error) => {
      this.#reason ??= error.message;
    });
    socket.once("close", () => this.#onClose());
    // Reading starts in the next tick, so that no event comes before the constructor returns.
    process.nextTick(() => {
      if (rest.length > 0) this.#onData(rest);
      socket.on("data", (chunk: Buffer) => this.#onData(chunk));
      if (!this.#isPaused) socket.resume();
      // It may have closed before anybody listened.
      if (socket.closed) this.#onClose();
    });
  }

  #onClose(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (!this.isOver && this.#reader.isWithinRecord) {
      this.fail("cut-short", this.#reason ?? "the connection ended within a record");
    }
    this.#end();
    this.#events.onClosed(this.#reason ?? "the peer closed the connection");
  }

  #onData(chunk: Buffer): void {
    if (this.isOver) return;
    this.#silentBeats = 0;
    // The other end expects keep-alives from the start of a record, however long that takes to arrive.
    this.#restBeats = 0;
    this.#context.traffic.bytesReceived += chunk.length;
    const fault = this.#reader.push(chunk);
    if (fault !== undefined) this.fail(fault, `malformed record: ${fault}`);
  }

  #flush(): void {
    if (this.isOver || this.#isWriting) return;
    if (this.#waiting.length === 0) {
      this.#releaseWaiters();
      return;
    }
    const pieces = encodeRecords(this.#waiting);
    let bytes = 0;
    for (const piece of pieces) bytes += piece.length;
    this.#context.traffic.bytesSent += bytes;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#isWriting = true;
    const last = pieces.pop() ?? NO_BYTES;
    if (pieces.length === 0) {
      this.#socket.write(last, this.#onWritten);
      return;
    }
    this.#socket.cork();
    for (const piece of pieces) this.#socket.write(piece);
    this.#socket.write(last, this.#onWritten);
    this.#socket.uncork();
  }

  readonly #onWritten = (): void => {
    this.#isWriting = false;
    this.#flush();
  };

  #end(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#reader.stop();
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#releaseWaiters();
  }

  #releaseWaiters(): void {
    while (this.#flushed.length > 0) this.#flushed.shift()?.();
  }
}

function encodeRest(restMs: number): Uint8Array {
  const body = Buffer.alloc(REST_BYTES);
  body.writeUInt32LE(Math.ceil(restMs));
  return body;
}

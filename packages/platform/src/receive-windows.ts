/**
 * Sizes the receive windows of HTTP/2 connections (RFC 9113, 6.9), which Node keeps fixed.
 *
 * A sender may have one window of data in flight, so a distant sender needs a wide window. But the
 * window also bounds how much unread data a stream can accumulate, and how much data a ping queues
 * behind on a slow link. Therefore:
 *
 * - A connection's window follows its data rate, and comes from a pool that all connections share.
 * - When a stream has more unread data than the base window allows, the connection's streams return
 *   to that window. The sender learns of this before it gets any further credit, so all its streams
 *   together accumulate at most one wide window more than they could without this file.
 * - A server announces that return only once the client has used up the connection's credit. Go's
 *   net/http may send a frame of the old window after it has confirmed the new one, and Node would
 *   then reset the stream.
 * - While the receiver is busy, the whole connection returns to the base window. When the receiver
 *   is nearly full, a connection that has had a wide window gets even less, to make up for the data
 *   that it sent early.
 */

import type { Http2Session, Http2Stream } from "node:http2";
import type { Clock } from "./ports.js";
import { yieldToEventLoop } from "./system/timers.js";

const MIB = 1024 * 1024;
export const MAX_WINDOW_BYTES = 8 * MIB;
/**
 * A connection takes at most this fraction of the part of the pool that other connections do not
 * hold.
 */
const POOL_SHARE = 0.25;
/**
 * Node allows ten unconfirmed SETTINGS frames. From this many on, only a return to the base window
 * is sent.
 */
const MAX_UNCONFIRMED = 6;
const NARROW_WINDOW_BYTES = 8 * 1024;
/**
 * A window that gives almost no credit. It cannot be 0, because Node renews a window only when data
 * arrives.
 */
const CLOSED_WINDOW_BYTES = 1;
/** The `type` of a server's session. */
const SERVER_SESSION = 0;
const FRAME_BYTES = 16 * 1024;
/**
 * A window is twice the data that arrives in this time, since Node renews a window when half of it
 * is used.
 */
const PERIOD_MS = 1_000;
/** A period with less data than this is not used to judge the link's speed. */
const TRANSFER_BYTES = 65_535;
/**
 * A link counts as fast once it has delivered `bytes` more than the rate `bytesPerMs` would allow.
 * A smaller amount proves nothing, since a slow link's traffic shaper lets a short burst through at
 * full speed.
 */
const PROOF = { bytes: MIB / 2, bytesPerMs: MIB / 2 / 1_000 };
/**
 * A fast link jumps straight to `windowBytes`, as long as it delivers `share` of the base window
 * within `ms`.
 */
const BURST = { ms: 25, share: 0.75, windowBytes: 2 * MIB };

export interface ReceiveWindowsOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  /** The window with which connections and streams begin. */
  readonly baseBytes: number;
  /** The limit of all wider windows together. */
  readonly poolBytes: number;
  /** How much data has arrived and is still being processed. @default "light" */
  readonly load?: () => "light" | "busy" | "nearly-full";
}

export class ReceiveWindows {
  readonly #options: ReceiveWindowsOptions;
  readonly #windows = new WeakMap<Http2Session, ConnectionWindow>();
  readonly #holders = new Set<ConnectionWindow>();
  /** Bun and Deno have their own HTTP/2, for which the bound on unread data is not established. */
  readonly #isSupported = !("bun" in process.versions || "deno" in process.versions);

  constructor(options: ReceiveWindowsOptions) {
    this.#options = options;
  }

  /**
   * Must be called for every stream of a connection, before its data arrives.
   * @param onData is told the size of that data, even while the stream is paused
   */
  add(stream: Http2Stream, onData?: (bytes: number) => void): void {
    const { session } = stream;
    if (session === undefined || !this.#isSupported) return;
    const window = this.#windows.get(session) ?? this.#open(session);
    // No event reports the data that arrives while a stream is paused.
    const push = stream.push.bind(stream);
    stream.push = (chunk: Uint8Array | null) => {
      const wantsMore = push(chunk);
      if (chunk === null) return wantsMore;
      window.onData(stream, chunk.length);
      onData?.(chunk.length);
      return wantsMore;
    };
  }

  #open(session: Http2Session): ConnectionWindow {
    const window = new ConnectionWindow(session, this.#options, this.#holders);
    this.#windows.set(session, window);
    session.once("close", () => this.#holders.delete(window));
    return window;
  }
}

/** Counts the bytes of consecutive periods. A period begins with its first byte. */
class PeriodCounter {
  bytes = 0;
  readonly #lengthMs: number;
  #endMs = Number.NEGATIVE_INFINITY;

  constructor(lengthMs: number) {
    this.#lengthMs = lengthMs;
  }

  /** @returns the bytes of the previous period if a new one has begun, and otherwise 0 */
  add(bytes: number, nowMs: number): number {
    const ended = nowMs < this.#endMs ? 0 : this.bytes;
    if (nowMs >= this.#endMs) this.#endMs = nowMs + this.#lengthMs;
    this.bytes += bytes - ended;
    return ended;
  }
}

class ConnectionWindow {
  readonly #session: Http2Session;
  readonly #options: ReceiveWindowsOptions;
  /** The connections that hold a part of the pool. */
  readonly #holders: Set<ConnectionWindow>;
  readonly #period = new PeriodCounter(PERIOD_MS);
  readonly #burst = new PeriodCounter(BURST.ms);
  /** The streams that may have more unread data than the base window allows. */
  readonly #backlogged = new Set<Http2Stream>();
  /** The window that the current period justifies. */
  #wantedBytes = 0;
  /**
   * Whether the link has been slow. A burst on such a link may just be the data that was queued
   * behind a lost packet.
   */
  #wasSlow = false;
  #isProven = false;
  /** How far the link was ahead of the rate of {@link PROOF} when data last arrived. */
  readonly #lead = { bytes: 0, atMs: 0 };
  /** The connection's window when neither a backlog nor the receiver's load narrows it. */
  #bytes: number;
  /** When the connection last needed its whole window. */
  #usedAtMs = 0;
  /**
   * The connection's part of the pool. It is kept after the window has shrunk, for as long as data
   * of the wider window can still take memory.
   */
  #heldBytes = 0;
  #widestBytes: number;
  #unconfirmed = 0;
  /** Whether its window was wide when the receiver last had a light load. */
  #wasWide = false;
  /** The windows that are in force, or on their way to the sender. */
  readonly #announced: { stream: number; connection: number };

  constructor(
    session: Http2Session,
    options: ReceiveWindowsOptions,
    holders: Set<ConnectionWindow>,
  ) {
    this.#session = session;
    this.#options = options;
    this.#holders = holders;
    this.#bytes = options.baseBytes;
    this.#widestBytes = options.baseBytes;
    this.#announced = { stream: options.baseBytes, connection: options.baseBytes };
  }

  onData(stream: Http2Stream, bytes: number): void {
    if (this.#session.destroyed) return;
    this.#follow(bytes, this.#options.clock.monotonicMs());
    if (this.#heldBytes > 0 && this.#excessOf(stream) > 0 && !this.#backlogged.has(stream))
      this.#backlogged.add(stream.on("end", this.#announce).on("close", this.#announce));
    this.#announce();
  }

  #follow(bytes: number, nowMs: number): void {
    const { baseBytes } = this.#options;
    const endedBytes = this.#period.add(bytes, nowMs);
    // Only a period with a transfer shows that the link is slower than the window assumes.
    if (endedBytes >= TRANSFER_BYTES) {
      this.#wasSlow = 2 * this.#wantedBytes < BURST.windowBytes;
      if (2 * this.#wantedBytes < this.#bytes) this.#bytes = Math.max(baseBytes, this.#wantedBytes);
    }
    if (endedBytes > 0) this.#wantedBytes = 0;
    this.#burst.add(bytes, nowMs);
    this.#prove(bytes, nowMs);
    const isFast = this.#isProven && !this.#wasSlow && this.#burst.bytes >= BURST.share * baseBytes;
    const leastBytes = isFast ? BURST.windowBytes : 0;
    this.#wantedBytes = Math.max(this.#wantedBytes, 2 * this.#period.bytes, leastBytes);
    if (this.#wantedBytes >= this.#bytes) this.#usedAtMs = nowMs;
    // Each change costs a message, so small ones are left out.
    const worthwhileBytes = 1.25 * this.#bytes;
    const isEnough = this.#wantedBytes < 2 * this.#bytes && leastBytes <= this.#bytes;
    if (isEnough || worthwhileBytes > MAX_WINDOW_BYTES) return;
    const offeredBytes = Math.min(this.#wantedBytes, MAX_WINDOW_BYTES, this.#shareOfPool(nowMs));
    if (offeredBytes < worthwhileBytes) return;
    this.#bytes = offeredBytes;
    this.#heldBytes = Math.max(this.#heldBytes, this.#mostInFlight());
    this.#widestBytes = Math.max(this.#widestBytes, offeredBytes);
    this.#holders.add(this);
  }

  #prove(bytes: number, nowMs: number): void {
    const lead = this.#lead;
    lead.bytes = Math.max(0, lead.bytes - (nowMs - lead.atMs) * PROOF.bytesPerMs) + bytes;
    lead.atMs = nowMs;
    if (lead.bytes < PROOF.bytes) return;
    lead.bytes = 0;
    this.#isProven = true;
    this.#wasSlow = false;
  }

  /**
   * Returns how much of the pool this connection may take. If that is too little, connections that
   * have not needed their windows lately return to the base window.
   */
  #shareOfPool(nowMs: number): number {
    const { baseBytes, poolBytes } = this.#options;
    const others = [...this.#holders].filter((other) => other !== this);
    const freeBytes = others.reduce((free, other) => free - other.#heldBytes, poolBytes);
    const shareBytes = Math.floor(POOL_SHARE * freeBytes);
    if (shareBytes >= Math.min(this.#wantedBytes, MAX_WINDOW_BYTES)) return shareBytes;
    for (const other of others) {
      if (nowMs - other.#usedAtMs < 2 * PERIOD_MS) continue;
      other.#bytes = baseBytes;
      other.#announce();
    }
    return shareBytes;
  }

  readonly #announce = (): void => {
    if (this.#session.destroyed) return;
    const { baseBytes } = this.#options;
    const session = this.#session;
    const announced = this.#announced;
    const backlogBytes = this.#backlogBytes();
    // For a slower link it is enough to narrow the connection's window, which resets no stream.
    const isWide = backlogBytes === 0 && this.#bytes > baseBytes;
    const stream = isWide ? Math.max(this.#bytes, announced.stream) : baseBytes;
    const isDraining = backlogBytes > 0 && stream < announced.stream && this.#clientHasCredit();
    if (
      !isDraining &&
      stream !== announced.stream &&
      (stream === baseBytes || this.#unconfirmed < MAX_UNCONFIRMED)
    ) {
      announced.stream = stream;
      this.#unconfirmed += 1;
      session.settings({ initialWindowSize: stream }, () => {
        this.#unconfirmed -= 1;
        this.#announce();
      });
    }
    const connection = isDraining ? CLOSED_WINDOW_BYTES : this.#connectionBytes();
    if (connection !== announced.connection) {
      announced.connection = connection;
      session.setLocalWindowSize(connection);
    }
    if (this.#unconfirmed > 0) {
      // Node enforces a window only once the sender has confirmed it. So destroy the session of a
      // sender that sends far too much without confirming.
      if (backlogBytes > 2 * this.#widestBytes)
        void yieldToEventLoop().then(() => session.destroy());
    } else if (backlogBytes === 0 && this.#heldBytes > this.#bytes) {
      this.#heldBytes = this.#bytes > baseBytes ? this.#mostInFlight() : 0;
      if (this.#heldBytes === 0) this.#holders.delete(this);
    }
  };

  #clientHasCredit(): boolean {
    const { type, state } = this.#session;
    return type === SERVER_SESSION && (state.localWindowSize ?? 0) > CLOSED_WINDOW_BYTES;
  }

  #connectionBytes(): number {
    const load = this.#options.load?.() ?? "light";
    const { baseBytes } = this.#options;
    if (load === "nearly-full" && this.#wasWide) return NARROW_WINDOW_BYTES;
    if (load !== "light") return baseBytes;
    this.#wasWide = this.#bytes > baseBytes;
    return this.#bytes;
  }

  /**
   * The most data that can be in flight. It can exceed the window, because a sender keeps the
   * unused credit of an earlier, wider one.
   */
  #mostInFlight(): number {
    return Math.max(this.#bytes, this.#session.state.localWindowSize ?? 0);
  }

  #backlogBytes(): number {
    let bytes = 0;
    for (const stream of this.#backlogged) {
      const excess = this.#excessOf(stream);
      if (excess > 0) bytes += excess;
      else this.#backlogged.delete(stream.off("end", this.#announce).off("close", this.#announce));
    }
    return bytes;
  }

  /**
   * Returns how much more unread data the stream has than the base window allows. Node keeps
   * renewing a stream's window until a frame fills its buffer, so the buffer and one frame are
   * subtracted.
   */
  #excessOf({ destroyed, readableLength, readableHighWaterMark }: Http2Stream): number {
    if (destroyed) return 0;
    return readableLength - readableHighWaterMark - FRAME_BYTES - this.#options.baseBytes;
  }
}

/**
 * The connection for frames that this end dials to one peer, and dials again with exponential
 * back-off whenever it is lost. The peer is up while it lasts, even if frames go on the peer's.
 */

import { backoffMs, reasonOf } from "@titan/platform";
import type { NodeId } from "../core/ids.js";
import { TcpConnection } from "./tcp-connection.js";
import { type DialledSocket, dial } from "./tcp-dial.js";
import type { TcpContext } from "./tcp-options.js";
import { RECORD_KIND } from "./tcp-record.js";
import type { PeerAddress, PeerState } from "./transport.js";

interface TcpLinkEvents {
  onState(state: PeerState, reason?: string): void;
  onTag(tag: number): void;
  expectsFrames(connection: TcpConnection): boolean;
  onFrame(frame: Uint8Array): void;
}

export class TcpLink {
  readonly peer: NodeId;
  readonly address: PeerAddress;
  /** The last failure; undefined while the link is connected. */
  whyDown: string | undefined;
  readonly #context: TcpContext;
  readonly #events: TcpLinkEvents;
  readonly #closed = new AbortController();
  #connection: TcpConnection | undefined;
  #cancelRedial: (() => void) | undefined;
  /** The number of failures since the last connection that stayed up for `maxRedialMs`. */
  #failures = 0;
  #upSinceMs = 0;
  #peerLevel = 0;

  constructor(context: TcpContext, peer: NodeId, address: PeerAddress, events: TcpLinkEvents) {
    this.peer = peer;
    this.address = address;
    this.#context = context;
    this.#events = events;
    this.whyDown = `node ${peer} at ${address}: still connecting`;
  }

  get queuedBytes(): number {
    return this.#connection?.queuedBytes ?? 0;
  }

  get arrivingBytes(): number {
    return this.#connection?.arrivingBytes ?? 0;
  }

  /** The connection, while frames may be sent to the peer. */
  get usable(): TcpConnection | undefined {
    const connection = this.#connection;
    return connection?.isOver === false && !this.#isPeerTooOld ? connection : undefined;
  }

  /** Resets the back-off, because the peer has been seen alive. */
  hurry(): void {
    if (this.#cancelRedial === undefined || this.#failures <= 1) return;
    this.#failures = 0;
    this.#redialLater();
  }

  beat(): void {
    if (this.#isPeerTooOld) this.#connection?.destroy("peer-too-old");
    else this.#connection?.beat();
  }

  /** Whether `minPeerLevel` has risen above the peer's level since the handshake. */
  get #isPeerTooOld(): boolean {
    return this.#peerLevel < this.#context.minPeerLevel();
  }

  wake(): void {
    this.#connection?.wake();
  }

  /** Closes the link permanently, without an event. */
  close(): void {
    this.#closed.abort();
    this.#cancelRedial?.();
    this.#cancelRedial = undefined;
    this.#connection?.destroy("closed");
    this.#connection = undefined;
  }

  /** Dials now, and again later whenever that fails or the connection is lost. */
  async connect(): Promise<void> {
    const { signal } = this.#closed;
    const target = { peer: this.peer, address: this.address, purpose: "frames" as const };
    try {
      const agreed = await dial(this.#context, target, signal);
      if (signal.aborted) agreed.socket.destroy();
      else this.#onConnected(agreed);
    } catch (error) {
      this.whyDown = reasonOf(error);
      // `dial` has counted the failure if it is a fault. A peer that is down is not one.
      if (!signal.aborted) this.#onLost();
    }
  }

  #onConnected(agreed: DialledSocket): void {
    this.#peerLevel = agreed.level;
    this.#upSinceMs = this.#context.clock.monotonicMs();
    const { maxFrameBytes } = this.#context.limits;
    const connection: TcpConnection = new TcpConnection(this.#context, agreed, {
      maxBytes: (kind) =>
        kind === RECORD_KIND.frame && this.#events.expectsFrames(connection) ? maxFrameBytes : -1,
      onRecord: (_kind, frame) => this.#events.onFrame(frame),
      onTag: (tag) => this.#events.onTag(tag),
      restMs: () => this.#context.restMs(this.peer, "frames"),
      onClosed: (reason) => {
        if (this.#closed.signal.aborted) return;
        const { clock, limits } = this.#context;
        const upMs = clock.monotonicMs() - this.#upSinceMs;
        // A connection that breaks at once does not reset the back-off.
        if (upMs >= limits.maxRedialMs) this.#failures = 0;
        this.#connection = undefined;
        this.whyDown = `node ${this.peer} at ${this.address}: disconnected (${reason})`;
        this.#events.onState("down", reason);
        this.#onLost();
      },
    });
    this.#connection = connection;
    this.whyDown = undefined;
    this.#events.onState("up");
  }

  #onLost(): void {
    this.#failures += 1;
    this.#redialLater();
  }

  #redialLater(): void {
    const { clock, random, limits } = this.#context;
    const bounds = { baseMs: limits.minRedialMs, maxMs: limits.maxRedialMs };
    const wholeMs = backoffMs(Math.max(1, this.#failures), bounds);
    const delayMs = wholeMs - random.nextInt(Math.floor(wholeMs / 2) + 1);
    this.#cancelRedial?.();
    this.#cancelRedial = clock.schedule(delayMs, () => {
      this.#cancelRedial = undefined;
      void this.connect();
    });
  }
}

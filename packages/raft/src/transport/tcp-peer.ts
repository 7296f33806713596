/**
 * Manages all connections with one node: one for outgoing frames (batches of messages), one for
 * incoming frames, and one per stream. A node whose address is unknown is a *guest*: its
 * connections are accepted, and it is forgotten when the last one closes.
 */

import { hostLookups } from "@titan/platform/host-lookups";
import type { NodeId } from "../core/ids.js";
import { noPeerError, transportError } from "./errors.js";
import { toHostPort } from "./tcp-address.js";
import { type AgreedSocket, TcpConnection } from "./tcp-connection.js";
import { dial } from "./tcp-dial.js";
import type { Hello, Purpose, Verdict } from "./tcp-handshake.js";
import { TcpLink } from "./tcp-link.js";
import type { TcpContext } from "./tcp-options.js";
import { RECORD_KIND } from "./tcp-record.js";
import { TcpIncomingStream, TcpOutgoingStream } from "./tcp-stream.js";
import type { OutgoingStream, PeerAddress, PeerState, TransportHandler } from "./transport.js";

export class TcpPeer {
  readonly id: NodeId;
  readonly #context: TcpContext;
  readonly #handler: TransportHandler;
  /** Called when a guest has no connection any more. */
  readonly #onGone: () => void;
  #link: TcpLink | undefined;
  #incoming: TcpConnection | undefined;
  readonly #outgoingStreams = new Set<TcpOutgoingStream>();
  readonly #incomingStreams = new Set<TcpIncomingStream>();
  /** Streams that are being dialled. */
  #dialling = 0;
  readonly #closed = new AbortController();
  #state: PeerState = "down";

  constructor(context: TcpContext, id: NodeId, handler: TransportHandler, onGone: () => void) {
    this.id = id;
    this.#context = context;
    this.#handler = handler;
    this.#onGone = onGone;
  }

  get isGuest(): boolean {
    return this.#link === undefined;
  }

  get queuedBytes(): number {
    return this.#link?.queuedBytes ?? 0;
  }

  get arrivingBytes(): number {
    return this.#incoming?.arrivingBytes ?? 0;
  }

  get whyDown(): string | undefined {
    if (this.#link?.whyDown === undefined) return undefined;
    const { whyDown, address } = this.#link;
    const problem = hostLookups().problemOf(toHostPort(address).host);
    return problem === undefined || whyDown.includes(problem) ? whyDown : `${whyDown} (${problem})`;
  }

  get connections(): number {
    const { size: outgoing } = this.#outgoingStreams;
    const frames = (this.#state === "up" ? 1 : 0) + (this.#incoming === undefined ? 0 : 1);
    return frames + outgoing + this.#incomingStreams.size;
  }

  /** Dials the peer at `address` from now on. */
  moveTo(address: PeerAddress): void {
    if (this.#link?.address === address) return;
    this.#link?.close();
    this.#reportDownLater("its address has changed");
    for (const stream of this.#outgoingStreams) stream.abort();
    this.#link = new TcpLink(this.#context, this.id, address, (state, reason) => {
      this.#state = state;
      this.#handler.onPeerState(this.id, state, reason);
    });
    void this.#link.connect();
  }

  send(frame: Uint8Array): boolean {
    return this.#link?.send(frame) ?? false;
  }

  /** Sends keep-alives on all connections. */
  beat(): void {
    this.#link?.beat();
    this.#incoming?.beat();
    for (const stream of [...this.#outgoingStreams, ...this.#incomingStreams]) {
      stream.connection.beat();
    }
  }

  /**
   * @throws RaftTransportError `RAFT_TRANSPORT_NO_PEER`, `RAFT_TRANSPORT_UNREACHABLE`,
   *   `RAFT_TRANSPORT_STREAM_LIMIT`
   */
  async openStream(header: Uint8Array): Promise<OutgoingStream> {
    const address = this.#link?.address;
    if (address === undefined) throw noPeerError(this.id);
    const { maxStreamsPerPeer } = this.#context.limits;
    if (this.#outgoingStreams.size + this.#dialling >= maxStreamsPerPeer) {
      const message = `${maxStreamsPerPeer} streams to node ${this.id} are already open`;
      throw transportError("RAFT_TRANSPORT_STREAM_LIMIT", message);
    }
    const { signal } = this.#closed;
    this.#dialling += 1;
    try {
      const target = { peer: this.id, address, purpose: "stream" } as const;
      const agreed = await dial(this.#context, target, signal);
      const stream: TcpOutgoingStream = new TcpOutgoingStream(this.#context, agreed, header, () => {
        this.#outgoingStreams.delete(stream);
      });
      this.#outgoingStreams.add(stream);
      // The peer may have been closed since the handshake ended.
      if (signal.aborted) stream.abort();
      return stream;
    } finally {
      this.#dialling -= 1;
    }
  }

  /** Checks that the connection that the peer requests is within the stream limit. */
  checkHello({ purpose }: Hello): Verdict {
    if (purpose === "frames") return "welcome";
    const { maxStreamsPerPeer } = this.#context.limits;
    if (this.#incomingStreams.size >= maxStreamsPerPeer) this.#dropAnswered();
    return this.#incomingStreams.size < maxStreamsPerPeer ? "welcome" : "stream-limit";
  }

  /** Takes a connection that the peer has dialled. */
  accept(purpose: Purpose, agreed: AgreedSocket): void {
    this.#link?.hurry();
    if (purpose === "frames") this.#acceptFrames(agreed);
    else this.#acceptStream(agreed);
  }

  /** Ends all connections. The handler only hears that the peer is down, if it was up. */
  close(reason: string): void {
    this.#closed.abort();
    this.#link?.close();
    this.#reportDownLater(reason);
    this.#incoming?.destroy(reason);
    for (const stream of this.#outgoingStreams) stream.abort();
    for (const stream of this.#incomingStreams) stream.connection.destroy(reason);
  }

  /**
   * Closes the streams that have been answered, to make room for a new one. Their sender has
   * received those answers, or no longer needs them.
   */
  #dropAnswered(): void {
    for (const stream of this.#incomingStreams) {
      if (!stream.isAnswered) continue;
      this.#incomingStreams.delete(stream);
      stream.connection.destroy("answered");
    }
  }

  #reportDownLater(reason: string): void {
    if (this.#state === "down") return;
    this.#state = "down";
    process.nextTick(() => this.#handler.onPeerState(this.id, "down", reason));
  }

  #onConnectionClosed(): void {
    if (this.isGuest && this.#incoming === undefined && this.#incomingStreams.size === 0) {
      this.#onGone();
    }
  }

  #acceptFrames(agreed: AgreedSocket): void {
    // The peer may have rebooted. A connection whose keep-alives are paused would notice that only
    // at its next use, so probe it now.
    this.#link?.wake();
    for (const stream of this.#outgoingStreams) stream.connection.wake();
    // A peer has only one such connection, so when it dials again the old one is dead.
    this.#incoming?.fail("displaced", "the peer reconnected");
    const { traffic, limits } = this.#context;
    const connection: TcpConnection = new TcpConnection(this.#context, agreed, {
      maxBytes: (kind) => (kind === RECORD_KIND.frame ? limits.maxFrameBytes : -1),
      onRecord: (_kind, frame) => {
        traffic.framesReceived += 1;
        this.#handler.onFrame(this.id, frame);
      },
      onClosed: () => {
        if (this.#incoming === connection) this.#incoming = undefined;
        this.#onConnectionClosed();
      },
    });
    this.#incoming = connection;
  }

  #acceptStream(agreed: AgreedSocket): void {
    const stream: TcpIncomingStream = new TcpIncomingStream(
      this.#context,
      agreed,
      this.#handler,
      () => {
        this.#incomingStreams.delete(stream);
        this.#onConnectionClosed();
      },
    );
    this.#incomingStreams.add(stream);
  }
}

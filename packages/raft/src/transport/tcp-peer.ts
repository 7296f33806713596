/**
 * Manages all connections with one node: one for frames (batches of messages) that each end has
 * dialled, and one per stream. A node whose address is unknown is a *guest*: its connections are
 * accepted, and it is forgotten when the last one closes.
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
import { type ConnectionPair, TcpSharing } from "./tcp-sharing.js";
import { TcpIncomingStream, TcpOutgoingStream } from "./tcp-stream.js";
import type { OutgoingStream, PeerAddress, PeerState, TransportHandler } from "./transport.js";

const MOVED = "its address has changed";

export class TcpPeer {
  readonly id: NodeId;
  readonly #context: TcpContext;
  readonly #handler: TransportHandler;
  /** Called when a guest has no connection any more. */
  readonly #onGone: () => void;
  #link: TcpLink | undefined;
  #incoming: TcpConnection | undefined;
  readonly #sharing: TcpSharing;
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
    this.#sharing = new TcpSharing(context, id);
  }

  get isGuest(): boolean {
    return this.#link === undefined;
  }

  get isSharing(): boolean {
    return this.#sharing.isSharing;
  }

  /** Frames may wait on both connections after a change from one to the other. */
  get queuedBytes(): number {
    if (this.#link === undefined) return 0;
    return this.#link.queuedBytes + (this.#incoming?.queuedBytes ?? 0);
  }

  get arrivingBytes(): number {
    return (this.#link?.arrivingBytes ?? 0) + (this.#incoming?.arrivingBytes ?? 0);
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
    this.#sharing.onDialledEnd(MOVED);
    this.#reportDownLater(MOVED);
    for (const stream of this.#outgoingStreams) stream.abort();
    this.#link = new TcpLink(this.#context, this.id, address, {
      onState: (state, reason) => {
        this.#state = state;
        if (state === "up") this.#offerSharing();
        else this.#sharing.onDialledEnd("the peer is down");
        this.#handler.onPeerState(this.id, state, reason);
      },
      onTag: (tag) => {
        const pair = this.#pair;
        if (pair !== undefined) this.#sharing.onTag(tag, pair);
      },
      expectsFrames: (connection) => this.#sharing.expectsFrames(connection),
      onFrame: (frame) => this.#onFrame(frame),
    });
    void this.#link.connect();
  }

  /** @returns false when the frame was dropped */
  send(frame: Uint8Array): boolean {
    const link = this.#link;
    const dialled = link?.usable;
    if (link === undefined || dialled === undefined) return false;
    const { limits, faults, traffic } = this.#context;
    if (this.queuedBytes + frame.length > limits.maxQueuedBytes) {
      faults.add("queue-full", { peer: this.id, address: link.address });
      return false;
    }
    this.#sharing.choose(dialled).send(RECORD_KIND.frame, frame);
    traffic.framesSent += 1;
    return true;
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

  /** As `close`, but the peer first gets the frames that were sent on a shared connection. */
  async finish(reason: string): Promise<void> {
    const { shared } = this.#sharing;
    this.#closeStreams(reason);
    // The other connection ends last, since the peer may drop the shared one with it.
    if (shared?.isOver === false) await shared.finish(reason);
    this.close(reason);
  }

  /** Ends all connections. The handler only hears that the peer is down, if it was up. */
  close(reason: string): void {
    this.#link?.close();
    this.#reportDownLater(reason);
    this.#incoming?.destroy(reason);
    this.#closeStreams(reason);
  }

  #closeStreams(reason: string): void {
    this.#closed.abort();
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

  get #pair(): ConnectionPair | undefined {
    const dialled = this.#link?.usable;
    const accepted = this.#incoming;
    return dialled && accepted && { dialled, accepted };
  }

  #offerSharing(): void {
    const pair = this.#pair;
    if (pair !== undefined) this.#sharing.onPair(pair);
  }

  #onFrame(frame: Uint8Array): void {
    this.#context.traffic.framesReceived += 1;
    this.#handler.onFrame(this.id, frame);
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
    const { limits } = this.#context;
    const connection: TcpConnection = new TcpConnection(this.#context, agreed, {
      maxBytes: (kind) => (kind === RECORD_KIND.frame ? limits.maxFrameBytes : -1),
      onRecord: (_kind, frame) => this.#onFrame(frame),
      onClosed: () => {
        if (this.#incoming === connection) this.#incoming = undefined;
        this.#onConnectionClosed();
      },
    });
    this.#incoming = connection;
    this.#offerSharing();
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

/**
 * A transport that connects hosts over TCP, with or without TLS.
 *
 * Each node dials each peer. Frames (batches of messages) go over the connection that their sender
 * dialled, until both nodes agree to share one. Each stream has its own connection. A connection is
 * used only after a handshake has checked both node IDs, the cluster name and the protocol version.
 * Invalid data is dropped and counted; see `TcpFault`. The format is described in
 * docs/formats/raft-transport.md.
 *
 * Bounds: `maxQueuedBytes` of frames per peer; one connection for frames and `maxStreamsPerPeer`
 * streams per peer and direction; `maxGuests` nodes whose address is not known; `maxHandshakes`
 * connections of unknown origin.
 */

import { requireBytes, requireInteger } from "../core/arguments.js";
import { type NodeId, toNodeId } from "../core/ids.js";
import { closedError, noPeerError, transportError } from "./errors.js";
import { TcpAcceptor } from "./tcp-acceptor.js";
import { toHostPort } from "./tcp-address.js";
import { checkExposure } from "./tcp-exposure.js";
import type { TcpFault } from "./tcp-faults.js";
import type { Hello, Verdict } from "./tcp-handshake.js";
import {
  type TcpContext,
  type TcpTraffic,
  type TcpTransportDeps,
  type TcpTransportOptions,
  toTcpContext,
} from "./tcp-options.js";
import { TcpPeer } from "./tcp-peer.js";
import {
  assertHeaderFits,
  checkHandler,
  type OutgoingStream,
  type PeerAddress,
  type Transport,
  type TransportHandler,
} from "./transport.js";

/** A transport's counters since it was made, for metrics. */
export interface TcpTransportStats extends Readonly<TcpTraffic> {
  /** Open connections that have finished their handshake, in both directions. */
  readonly connections: number;
  /** Those that a peer has dialled and that carry this node's frames too. */
  readonly sharedConnections: number;
  readonly faults: Readonly<Record<TcpFault, number>>;
}

export class TcpTransport implements Transport {
  readonly #context: TcpContext;
  readonly #acceptor: TcpAcceptor;
  /** Addresses wait here until the transport starts. */
  readonly #addresses = new Map<NodeId, PeerAddress>();
  readonly #peers = new Map<NodeId, TcpPeer>();
  #handler: TransportHandler | undefined;
  #state: "new" | "starting" | "running" | "closed" = "new";
  #cancelBeat: () => void = () => undefined;
  /** Set by `close`. Resolves when the connections of all peers have ended. */
  #finished: Promise<unknown> | undefined;

  /**
   * @throws RangeError for an option out of range, an address that cannot be read, and one beyond
   *   loopback without mutual TLS
   */
  constructor(deps: TcpTransportDeps, options: TcpTransportOptions = {}) {
    this.#context = toTcpContext(deps, options);
    checkExposure(deps.listen, options);
    this.#acceptor = new TcpAcceptor(this.#context, {
      checkHello: (hello) => this.#checkHello(hello),
      onAgreed: (purpose, agreed) => this.#peer(agreed.peer).accept(purpose, agreed),
    });
    for (const [id, address] of Object.entries(options.peers ?? {})) {
      requireInteger(
        "each key of peers, a node ID,",
        Number.isNaN(Number(id)) ? id : Number(id),
        1,
      );
      this.setPeer(Number(id), address);
    }
  }

  /** Where it listens, with the port that it was given; empty before `start` and after `close`. */
  get address(): PeerAddress {
    return this.#acceptor.address;
  }

  get maxFrameBytes(): number {
    return this.#context.limits.maxFrameBytes;
  }

  async start(handler: TransportHandler): Promise<void> {
    checkHandler(handler);
    if (this.#state === "closed") throw closedError();
    if (this.#state !== "new") throw transportError("RAFT_TRANSPORT_STARTED", "already started");
    this.#state = "starting";
    try {
      await this.#acceptor.listen();
    } catch (error) {
      if (this.#state === "starting") this.#state = "new";
      throw error;
    }
    if (this.#isClosed) {
      await this.#acceptor.close();
      throw closedError();
    }
    this.#state = "running";
    this.#handler = {
      onFrame: (from, frame) => {
        if (!this.#isClosed) handler.onFrame(from, frame);
      },
      onStream: (from, header, chunks) => handler.onStream(from, header, chunks),
      onPeerState: (peer, state, reason) => {
        if (!this.#isClosed) handler.onPeerState(peer, state, reason);
      },
    };
    for (const [id, address] of this.#addresses) this.#peer(id).moveTo(address);
    this.#beatLater();
  }

  send(to: NodeId, frame: Uint8Array): boolean {
    requireBytes("frame", frame);
    if (frame.length === 0 || frame.length > this.#context.limits.maxFrameBytes) return false;
    return this.#peers.get(to)?.send(frame) ?? false;
  }

  async openStream(to: NodeId, header: Uint8Array): Promise<OutgoingStream> {
    assertHeaderFits(header);
    if (this.#isClosed) throw closedError();
    const peer = this.#peers.get(to);
    if (peer === undefined) throw noPeerError(to);
    try {
      return await peer.openStream(new Uint8Array(header));
    } catch (error) {
      throw this.#isClosed ? closedError() : error;
    }
  }

  setPeer(id: NodeId, address: PeerAddress): void {
    if (toNodeId(id) === this.#context.nodeId) return;
    toHostPort(address, 1, `the address of node ${id}`);
    if (this.#isClosed) return;
    this.#addresses.set(id, address);
    if (this.#state === "running") this.#peer(id).moveTo(address);
  }

  removePeer(id: NodeId): void {
    this.#addresses.delete(toNodeId(id));
    this.#peers.get(id)?.close("removed");
    this.#peers.delete(id);
  }

  whyDown(peer: NodeId): string | undefined {
    if (this.#addresses.has(peer)) return this.#peers.get(peer)?.whyDown;
    return `node ${peer} has no address here: add it to peers, or call transport.setPeer()`;
  }

  queuedBytes(to: NodeId): number {
    return this.#peers.get(to)?.queuedBytes ?? 0;
  }

  arrivingBytes(from: NodeId): number {
    return this.#peers.get(from)?.arrivingBytes ?? 0;
  }

  stats(): TcpTransportStats {
    let connections = 0;
    let sharedConnections = 0;
    for (const peer of this.#peers.values()) {
      connections += peer.connections;
      if (peer.isSharing) sharedConnections += 1;
    }
    const { traffic, faults } = this.#context;
    return { ...traffic, connections, sharedConnections, faults: faults.counts() };
  }

  async close(): Promise<void> {
    this.#state = "closed";
    this.#cancelBeat();
    this.#finished ??= Promise.all([...this.#peers.values()].map((peer) => peer.finish("closed")));
    this.#peers.clear();
    await Promise.all([this.#acceptor.close(), this.#finished]);
  }

  get #isClosed(): boolean {
    return this.#state === "closed";
  }

  /** Finds or creates the peer with that id. */
  #peer(id: NodeId): TcpPeer {
    const known = this.#peers.get(id);
    if (known !== undefined) return known;
    if (this.#handler === undefined) throw new Error("peers cannot be used before start");
    const peer: TcpPeer = new TcpPeer(this.#context, id, this.#handler, () => {
      if (this.#peers.get(id) === peer) this.#peers.delete(id);
    });
    this.#peers.set(id, peer);
    return peer;
  }

  #checkHello(hello: Hello): Verdict {
    const { nodeId, limits } = this.#context;
    const id = toNodeId(hello.from);
    if (this.#state !== "running" || id === nodeId) return "unknown-peer";
    const known = this.#peers.get(id);
    if (known !== undefined) return known.checkHello(hello);
    const guests = [...this.#peers.values()].filter(({ isGuest }) => isGuest).length;
    return guests < limits.maxGuests ? "welcome" : "unknown-peer";
  }

  #beatLater(): void {
    const { clock, limits } = this.#context;
    // Each keep-alive round schedules the next, so a stall of this process counts as only one
    // interval of silence from the peers.
    this.#cancelBeat = clock.schedule(limits.keepAliveMs, () => {
      for (const peer of this.#peers.values()) peer.beat();
      this.#beatLater();
    });
  }
}

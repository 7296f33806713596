/** One node's end of the network, for one incarnation of its process. */

import { reasonOf } from "@titan/platform";
import type { NodeId } from "../core/ids.js";
import { decodeHeader } from "../host/snapshot/snapshot-format.js";
import { ByteChannel } from "../transport/byte-channel.js";
import { type RaftTransportError, transportError } from "../transport/errors.js";
import type { OutgoingStream, Transport, TransportHandler } from "../transport/transport.js";
import type { SimNetwork } from "./sim-network.js";
import type { SimProcess } from "./sim-process.js";

export class SimTransport implements Transport {
  readonly maxFrameBytes = Number.MAX_SAFE_INTEGER;
  readonly id: number;
  readonly process: SimProcess;
  /** Tells this incarnation's connections from those of others. */
  readonly generation: number;
  handler: TransportHandler | undefined;
  readonly #network: SimNetwork;
  /** Peers that there is a connection to, with the generation of their end. */
  readonly #peers = new Map<number, number>();

  constructor(network: SimNetwork, id: number, process: SimProcess) {
    this.#network = network;
    this.id = id;
    this.process = process;
    this.generation = ++network.generations;
  }

  start(handler: TransportHandler): Promise<void> {
    this.handler = handler;
    this.#network.attach(this);
    return Promise.resolve();
  }

  send(to: NodeId, frame: Uint8Array): boolean {
    if (this.handler === undefined || !this.#peers.has(to)) return false;
    this.#network.carry(this.id, to, frame);
    return true;
  }

  openStream(to: NodeId, header: Uint8Array): Promise<OutgoingStream> {
    const copy = new Uint8Array(header);
    return new Promise((resolve, reject) => {
      this.process.after(this.#network.latencyUs(), () => {
        const receiver = this.#network.ends.get(to);
        const isReachable = receiver !== undefined && !this.#network.isCut(this.id, to);
        if (!isReachable || receiver.handler === undefined || receiver.process.isPaused) {
          reject(transportError("RAFT_TRANSPORT_UNREACHABLE", `node ${to} is not responding`));
          return;
        }
        // The streams of the service layer begin with 0xff.
        const isResumed = copy[0] !== 0xff && decodeHeader(copy, { from: this.id, to }).offset > 0;
        if (isResumed) this.#network.world.coverage.hit("snapshot-resumed");
        resolve(new SimStream(this.#network, this, receiver, copy));
      });
    });
  }

  setPeer(): void {
    // All nodes know each other from the start.
  }

  removePeer(): void {
    // Nodes are never forgotten.
  }

  queuedBytes(): number {
    return 0;
  }

  close(): Promise<void> {
    this.handler = undefined;
    this.#network.detach(this);
    return Promise.resolve();
  }

  /**
   * Records that the connection to `peer` has changed, and notifies the handler.
   * @param generation the generation of the peer's transport; undefined when there is no connection
   */
  hearOf(peer: number, generation: number | undefined): void {
    const known = this.#peers.get(peer);
    if (known === generation) return;
    if (known !== undefined) {
      this.#peers.delete(peer);
      this.handler?.onPeerState(peer, "down", "the connection is lost");
    }
    if (generation === undefined) return;
    this.#peers.set(peer, generation);
    this.handler?.onPeerState(peer, "up");
  }
}

const MAX_PIECE_BYTES = 700;

/** A stream from node to node. It arrives in small pieces, and breaks when its link is cut. */
export class SimStream implements OutgoingStream {
  readonly ends: readonly [sender: number, receiver: number];
  readonly #network: SimNetwork;
  readonly #from: SimTransport;
  readonly #to: SimTransport;
  readonly #channel = new ByteChannel();
  #failure: RaftTransportError | undefined;
  #isAnswered = false;
  #wake: () => void = () => undefined;

  constructor(network: SimNetwork, from: SimTransport, to: SimTransport, header: Uint8Array) {
    this.#network = network;
    this.#from = from;
    this.#to = to;
    this.ends = [from.id, to.id];
    network.streams.add(this);
    to.process.after(0, () => {
      const work = to.handler?.onStream(from.id, header, this.#channel);
      work?.then(
        () => this.#answer(undefined),
        (error: unknown) => this.#answer(reasonOf(error)),
      );
    });
  }

  async write(chunk: Uint8Array): Promise<void> {
    for (let at = 0; at < chunk.length; at += MAX_PIECE_BYTES) {
      await this.#travel();
      const piece = chunk.slice(at, at + MAX_PIECE_BYTES);
      this.#to.process.after(0, () => void this.#channel.push(piece));
    }
  }

  async end(): Promise<void> {
    await this.#travel();
    this.#to.process.after(0, () => this.#channel.end());
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      if (this.#isAnswered || this.#failure !== undefined) resolve();
    });
    this.#assertWhole();
  }

  /** Interrupts the stream. Both ends hear of it after a delay. */
  abort(): void {
    if (this.#failure !== undefined || this.#isAnswered) return;
    const cut = transportError("RAFT_TRANSPORT_STREAM_CUT", "the stream was interrupted");
    this.#failure = cut;
    this.#network.streams.delete(this);
    this.#network.world.coverage.hit("snapshot-stream-cut");
    this.#to.process.after(this.#network.latencyUs(), () => this.#channel.fail(cut));
    this.#from.process.after(this.#network.latencyUs(), () => this.#wake());
  }

  /** Resolves when the next piece has come to the other end. */
  async #travel(): Promise<void> {
    this.#assertWhole();
    await this.#from.process.sleep(this.#network.latencyUs());
    if (this.#network.isStreamBreaking()) this.abort();
    this.#assertWhole();
  }

  #assertWhole(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  #answer(refusal: string | undefined): void {
    if (this.#failure !== undefined || this.#isAnswered) return;
    this.#network.streams.delete(this);
    if (refusal === undefined) this.#isAnswered = true;
    else this.#failure = transportError("RAFT_TRANSPORT_STREAM_REFUSED", refusal);
    this.#from.process.after(this.#network.latencyUs(), () => this.#wake());
  }
}

/**
 * Transports for hosts in one process. Frames between two nodes arrive in order, and only a full
 * queue or a close loses any; {@link LossyTransport} adds faults. With a virtual clock every run is
 * the same.
 */

import { reasonOf } from "@titan/platform";
import {
  checkOptions,
  type Names,
  requireBytes,
  requireMethods,
  requireType,
} from "../core/arguments.js";
import { type NodeId, toNodeId } from "../core/ids.js";
import type { Clock } from "../wal/ports.js";
import { ByteChannel } from "./byte-channel.js";
import { closedError, noPeerError, type RaftTransportError, transportError } from "./errors.js";
import {
  assertHeaderFits,
  checkHandler,
  type OutgoingStream,
  type PeerState,
  type Transport,
  type TransportHandler,
} from "./transport.js";

export interface MemoryNetworkOptions {
  /**
   * Counts `latencyMs`; virtual in deterministic tests. @default none: the event loop's next iteration
   */
  readonly clock?: Pick<Clock, "schedule">;
  /** The time from sending to arrival; needs `clock`. @default 0 */
  readonly latencyMs?: number;
  /** Bytes in flight between two nodes; more are refused. @default 67_108_864 (64 MiB) */
  readonly maxQueuedBytes?: number;
  /** Largest frame. @default 33_554_432 (32 MiB) */
  readonly maxFrameBytes?: number;
}

const OPTIONS: Names<MemoryNetworkOptions> = {
  clock: true,
  latencyMs: true,
  maxQueuedBytes: true,
  maxFrameBytes: true,
};

export class MemoryNetwork {
  readonly maxQueuedBytes: number;
  readonly maxFrameBytes: number;
  readonly #options: MemoryNetworkOptions;
  readonly #running = new Map<NodeId, MemoryTransport>();

  constructor(options: MemoryNetworkOptions = {}) {
    checkOptions("MemoryNetwork", options, OPTIONS);
    if (options.clock !== undefined) requireMethods("clock", options.clock, ["schedule"]);
    for (const name of ["latencyMs", "maxQueuedBytes", "maxFrameBytes"] as const) {
      requireType(name, options[name] ?? 0, "number");
    }
    this.#options = options;
    this.maxQueuedBytes = options.maxQueuedBytes ?? 64 * 1024 * 1024;
    this.maxFrameBytes = options.maxFrameBytes ?? 32 * 1024 * 1024;
  }

  /** Makes a transport for node `id`. Only one per node can run at a time. */
  transport(id: number): MemoryTransport {
    return new MemoryTransport(toNodeId(id), this);
  }

  /** @internal Calls `run` after the latency, in the order of calls. */
  later(run: () => void): void {
    const { clock, latencyMs = 0 } = this.#options;
    if (clock === undefined) setImmediate(run);
    else clock.schedule(latencyMs, run);
  }

  /** @internal */
  running(id: NodeId): MemoryTransport | undefined {
    return this.#running.get(id);
  }

  /** @internal Adds a node, and tells its peers. @returns false if it runs already */
  join(id: NodeId, transport: MemoryTransport): boolean {
    if (this.#running.has(id)) return false;
    this.#running.set(id, transport);
    for (const other of this.#running.values()) other.lookAround();
    return true;
  }

  /** @internal */
  leave(id: NodeId): void {
    this.#running.delete(id);
    for (const other of this.#running.values()) other.lookAround();
  }
}

interface Peer {
  /** The state last reported to the handler. */
  reported: PeerState;
  queuedBytes: number;
  /** Frames of this event loop iteration, which arrive together. */
  batch: Uint8Array[];
}

/** One node's end of a {@link MemoryNetwork}. */
export class MemoryTransport implements Transport {
  readonly #id: NodeId;
  readonly #network: MemoryNetwork;
  readonly #peers = new Map<NodeId, Peer>();
  readonly #streams = new Set<MemoryStream>();
  #handler: TransportHandler | undefined;
  #isClosed = false;

  /** @internal Use {@link MemoryNetwork.transport}. */
  constructor(id: NodeId, network: MemoryNetwork) {
    this.#id = id;
    this.#network = network;
  }

  get maxFrameBytes(): number {
    return this.#network.maxFrameBytes;
  }

  async start(handler: TransportHandler): Promise<void> {
    checkHandler(handler);
    if (this.#isClosed) throw closedError();
    if (this.#handler !== undefined)
      throw transportError("RAFT_TRANSPORT_STARTED", "already started");
    if (!this.#network.join(this.#id, this)) {
      throw transportError("RAFT_TRANSPORT_LISTEN_FAILED", `node ${this.#id} is already running`);
    }
    this.#handler = handler;
    this.lookAround();
  }

  send(to: NodeId, frame: Uint8Array): boolean {
    requireBytes("frame", frame);
    const peer = this.#peers.get(to);
    if (peer === undefined || !this.#reaches(to)) return false;
    const { maxFrameBytes, maxQueuedBytes } = this.#network;
    if (frame.length === 0 || frame.length > maxFrameBytes) return false;
    if (peer.queuedBytes + frame.length > maxQueuedBytes) return false;
    peer.queuedBytes += frame.length;
    // `slice` copies a plain Uint8Array, as a socket would. For a Buffer, it only creates a view.
    peer.batch.push(frame.slice());
    if (peer.batch.length === 1) this.#network.later(() => this.#deliver(to, peer));
    return true;
  }

  async openStream(to: NodeId, header: Uint8Array): Promise<OutgoingStream> {
    assertHeaderFits(header);
    if (this.#isClosed) throw closedError();
    if (!this.#peers.has(to)) throw noPeerError(to);
    const copy = new Uint8Array(header);
    await new Promise<void>((resolve) => this.#network.later(resolve));
    const receiver = this.#network.running(to);
    if (!this.#reaches(to) || receiver === undefined) {
      throw transportError("RAFT_TRANSPORT_UNREACHABLE", `node ${to} is not responding`);
    }
    const stream: MemoryStream = new MemoryStream(this.#network, [this.#id, to], () => {
      for (const end of [this, receiver]) end.#streams.delete(stream);
    });
    for (const end of [this, receiver]) end.#streams.add(stream);
    receiver.#receive(this.#id, copy, stream).then(
      () => stream.settle(undefined),
      (error: RaftTransportError) => stream.settle(error),
    );
    return stream;
  }

  setPeer(id: NodeId, _address: string): void {
    if (toNodeId(id) === this.#id) return;
    if (!this.#peers.has(id)) this.#peers.set(id, { reported: "down", queuedBytes: 0, batch: [] });
    this.lookAround();
  }

  removePeer(id: NodeId): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    this.#peers.delete(id);
    for (const stream of this.#streams) if (stream.ends.includes(id)) stream.abort();
    if (peer.reported === "up") this.#network.later(() => this.#report(id, "down", "removed"));
  }

  whyDown(peer: NodeId): string | undefined {
    return this.#peers.has(peer) ? undefined : `node ${peer} is unknown: call transport.setPeer()`;
  }

  queuedBytes(to: NodeId): number {
    return this.#peers.get(to)?.queuedBytes ?? 0;
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#handler !== undefined) this.#network.leave(this.#id);
    for (const stream of this.#streams) stream.abort();
  }

  /** @internal Tells the handler of peers that came or went, asynchronously. */
  lookAround(): void {
    if (this.#handler === undefined) return;
    this.#network.later(() => {
      for (const [id, peer] of this.#peers) {
        const state = this.#network.running(id) === undefined ? "down" : "up";
        if (state === peer.reported) continue;
        peer.reported = state;
        this.#report(id, state, state === "down" ? "closed" : undefined);
      }
    });
  }

  #reaches(to: NodeId): boolean {
    return (
      this.#handler !== undefined && !this.#isClosed && this.#network.running(to) !== undefined
    );
  }

  #report(id: NodeId, state: PeerState, reason?: string): void {
    if (!this.#isClosed) this.#handler?.onPeerState(id, state, reason);
  }

  #deliver(to: NodeId, peer: Peer): void {
    for (const frame of peer.batch.splice(0)) {
      peer.queuedBytes -= frame.length;
      const receiver = this.#network.running(to);
      const isKnown = this.#peers.get(to) === peer && !this.#isClosed;
      if (isKnown && receiver !== undefined) receiver.#handler?.onFrame(this.#id, frame);
    }
  }

  async #receive(from: NodeId, header: Uint8Array, stream: MemoryStream): Promise<void> {
    if (this.#handler === undefined) throw new Error("not started");
    try {
      await this.#handler.onStream(from, header, stream.chunks);
    } catch (error) {
      throw transportError("RAFT_TRANSPORT_STREAM_REFUSED", reasonOf(error), { cause: error });
    }
  }
}

/** A stream within the process, with one chunk in flight at a time. */
export class MemoryStream implements OutgoingStream {
  readonly chunks = new ByteChannel();
  /** The ids of sender and receiver. */
  readonly ends: readonly NodeId[];
  readonly #network: MemoryNetwork;
  readonly #onSettled: () => void;
  #isDone = false;
  #failure: RaftTransportError | undefined;
  readonly #finished = Promise.withResolvers<void>();

  constructor(network: MemoryNetwork, ends: readonly NodeId[], onSettled: () => void) {
    this.#network = network;
    this.ends = ends;
    this.#onSettled = onSettled;
  }

  async write(chunk: Uint8Array): Promise<void> {
    requireBytes("chunk", chunk);
    this.#assertUsable();
    const copy = new Uint8Array(chunk);
    await new Promise<void>((resolve) => this.#network.later(resolve));
    this.#assertUsable();
    await Promise.race([this.chunks.push(copy), this.#finished.promise]);
    this.#assertUsable();
  }

  async end(): Promise<void> {
    this.#assertUsable();
    this.#network.later(() => this.chunks.end());
    await this.#finished.promise;
    this.#assertUsable();
  }

  abort(): void {
    if (this.#isDone) return;
    const cut = transportError("RAFT_TRANSPORT_STREAM_CUT", "the stream was aborted");
    this.chunks.fail(cut);
    this.settle(cut);
  }

  settle(failure: RaftTransportError | undefined): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#failure = failure;
    this.chunks.abandon();
    this.#finished.resolve();
    this.#onSettled();
  }

  #assertUsable(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }
}

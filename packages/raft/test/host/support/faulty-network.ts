/** The package's `MemoryNetwork`, with links that tests can cut and traffic that they can watch. */

import { type NodeId, toNodeId } from "../../../src/core/ids.js";
import { MemoryNetwork } from "../../../src/transport/memory-network.js";
import type {
  OutgoingStream,
  Transport,
  TransportHandler,
} from "../../../src/transport/transport.js";
import type { Clock } from "../../../src/wal/ports.js";

/** A started transport, and the handler through which a test can hand frames to its host. */
interface End extends Transport {
  handler?: TransportHandler;
}

export class FaultyNetwork {
  /** Sees every frame that a host sends. */
  onFrame: ((from: number, to: number, frame: Uint8Array) => void) | undefined;
  /** Says whether to lose a frame or a chunk. */
  loses: (from: number, to: number) => boolean = () => false;
  /** Streams break after so many chunks. */
  chunksPerStream = Number.POSITIVE_INFINITY;
  /** The receiver notices a broken stream only when this resolves. */
  whenNoticed: () => Promise<void> = () => Promise.resolve();
  /** Bytes written to all streams so far. */
  streamBytes = 0;
  /** The limit of transports made from now on. */
  maxFrameBytes = 32 * 1024 * 1024;
  readonly #inner: MemoryNetwork;
  readonly #ends = new Map<number, End>();
  readonly #cuts = new Set<string>();

  constructor(clock: Clock) {
    this.#inner = new MemoryNetwork({ clock, latencyMs: 1 });
  }

  /**
   * Creates a node's transport. As after a power loss, a closed peer is not reported as down; see
   * `tellDown`.
   */
  transport(id: number): Transport {
    const inner = this.#inner.transport(id);
    const end: End = {
      maxFrameBytes: this.maxFrameBytes,
      start: (handler) => {
        end.handler = handler;
        for (const [other, there] of this.#ends) {
          there.setPeer(toNodeId(id), "memory");
          inner.setPeer(toNodeId(other), "memory");
        }
        this.#ends.set(id, end);
        return inner.start({
          onFrame: (from, frame) => this.#isCut(from, id) || handler.onFrame(from, frame),
          onPeerState: (peer, state) => state === "down" || handler.onPeerState(peer, state),
          onStream: (from, header, chunks) => handler.onStream(from, header, this.#noticed(chunks)),
        });
      },
      send: (to, frame) => {
        this.onFrame?.(id, to, frame);
        if (frame.length > end.maxFrameBytes) return false;
        inner.send(to, frame);
        return true;
      },
      openStream: async (to, header) => {
        if (this.#isCut(id, to)) throw new Error("the link is cut");
        return this.#breakable(await inner.openStream(to, header), id, to);
      },
      setPeer: (peer, address) => inner.setPeer(peer, address),
      removePeer: (peer) => inner.removePeer(peer),
      queuedBytes: (to) => inner.queuedBytes(to),
      close: () => {
        if (this.#ends.get(id) === end) this.#ends.delete(id);
        return inner.close();
      },
    };
    return end;
  }

  end(id: number): End | undefined {
    return this.#ends.get(id);
  }

  cutOneWay(from: number, to: number): void {
    this.#cuts.add(`${from}>${to}`);
  }

  isolate(id: number, others: readonly number[]): void {
    for (const other of others) {
      if (other === id) continue;
      this.cutOneWay(id, other);
      this.cutOneWay(other, id);
    }
  }

  heal(): void {
    this.#cuts.clear();
  }

  /** Tells host `id` that `peer` is down, rightly or wrongly. */
  tellDown(id: number, peer: NodeId): void {
    this.#ends.get(id)?.handler?.onPeerState(peer, "down", "said the test");
  }

  #isCut(from: number, to: number): boolean {
    return this.#cuts.has(`${from}>${to}`) || this.loses(from, to);
  }

  async *#noticed(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    try {
      yield* chunks;
    } catch (error) {
      await this.whenNoticed();
      throw error;
    }
  }

  #breakable(stream: OutgoingStream, from: number, to: number): OutgoingStream {
    let chunks = 0;
    return {
      write: (chunk) => {
        this.streamBytes += chunk.length;
        chunks += 1;
        if (chunks > this.chunksPerStream || this.#isCut(from, to)) stream.abort();
        return stream.write(chunk);
      },
      end: () => stream.end(),
      abort: () => stream.abort(),
    };
  }
}

/**
 * Both ends of a stream. It has a connection of its own, so that it holds up no frame.
 *
 *     header, chunk, chunk, …, end →
 *                                  ← answer, when the receiver's handler has come to an end
 */

import { reasonOf } from "@titan/platform";
import { requireBytes } from "../core/arguments.js";
import { NO_BYTES } from "../core/entry.js";
import { ByteChannel } from "./byte-channel.js";
import { type RaftTransportError, transportError } from "./errors.js";
import { type AgreedSocket, TcpConnection } from "./tcp-connection.js";
import type { TcpContext } from "./tcp-options.js";
import { RECORD_KIND, type RecordKind } from "./tcp-record.js";
import {
  MAX_STREAM_HEADER_BYTES,
  type OutgoingStream,
  type TransportHandler,
} from "./transport.js";

/** Bytes sent in one record. More are accepted, so that a later release may send more. */
const STREAM_CHUNK_BYTES = 256 * 1024;
const MAX_STREAM_CHUNK_BYTES = 1024 * 1024;
const MAX_ANSWER_BYTES = 4096;
/** The first byte of an answer. A refusal continues with its reason, as UTF-8. */
const ACCEPTED = 0;
const REFUSED = 1;

export class TcpOutgoingStream implements OutgoingStream {
  readonly connection: TcpConnection;
  #failure: RaftTransportError | undefined;
  #isAnswered = false;
  #settle: () => void = () => undefined;
  readonly #settled: Promise<void>;

  constructor(
    context: TcpContext,
    agreed: AgreedSocket,
    header: Uint8Array,
    onSettled: () => void,
  ) {
    this.#settled = new Promise((resolve) => {
      this.#settle = () => {
        onSettled();
        resolve();
      };
    });
    this.connection = new TcpConnection(context, agreed, {
      maxBytes: (kind) => (kind === RECORD_KIND.streamAnswer ? MAX_ANSWER_BYTES : -1),
      onRecord: (_kind, body) => this.#onAnswer(body),
      restMs: () => context.restMs(agreed.peer, "stream"),
      onClosed: (reason) => this.#cut(reason),
    });
    this.connection.send(RECORD_KIND.streamHeader, header);
  }

  async write(chunk: Uint8Array): Promise<void> {
    requireBytes("chunk", chunk);
    for (let from = 0; from < chunk.length; from += STREAM_CHUNK_BYTES) {
      this.#assertUsable();
      // The receiver has answered already, and does not want the rest.
      if (this.#isAnswered) return;
      const piece = chunk.subarray(from, from + STREAM_CHUNK_BYTES);
      this.connection.send(RECORD_KIND.streamChunk, piece);
      await this.connection.flushed();
    }
    this.#assertUsable();
  }

  async end(): Promise<void> {
    this.#assertUsable();
    if (!this.#isAnswered) this.connection.send(RECORD_KIND.streamEnd, NO_BYTES);
    await this.#settled;
    this.#assertUsable();
  }

  abort(): void {
    this.#cut("the stream was aborted");
    this.connection.destroy("aborted");
  }

  #onAnswer(body: Uint8Array): void {
    if (this.#isAnswered || this.#failure !== undefined) return;
    this.#isAnswered = true;
    if (body.length !== 1 || body[0] !== ACCEPTED) {
      const reason = Buffer.from(body.subarray(1)).toString("utf8");
      this.#failure = transportError("RAFT_TRANSPORT_STREAM_REFUSED", reason);
    }
    this.#settle();
    this.connection.destroy("answered");
  }

  #cut(reason: string): void {
    if (this.#isAnswered || this.#failure !== undefined) return;
    const message = `the stream to node ${this.connection.peer} was interrupted: ${reason}`;
    this.#failure = transportError("RAFT_TRANSPORT_STREAM_CUT", message);
    this.#settle();
  }

  #assertUsable(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }
}

/**
 * The receiving end of a stream. It pauses reading until the handler has consumed the received
 * chunks.
 */
export class TcpIncomingStream {
  readonly connection: TcpConnection;
  /** The handler has finished, and the sender only has to hang up. */
  isAnswered = false;
  readonly #chunks = new ByteChannel();
  readonly #handler: TransportHandler;
  readonly #cancelTimeout: () => void;
  #state: "greeting" | "open" | "ended" = "greeting";
  /** Chunks that the handler has not taken. */
  #untaken = 0;

  constructor(
    context: TcpContext,
    agreed: AgreedSocket,
    handler: TransportHandler,
    onClosed: () => void,
  ) {
    this.#handler = handler;
    this.connection = new TcpConnection(context, agreed, {
      maxBytes: (kind) => this.#maxBytes(kind),
      onRecord: (kind, body) => this.#onRecord(kind, body),
      onClosed: (reason) => {
        this.#onClosed(reason);
        onClosed();
      },
    });
    this.#cancelTimeout = context.clock.schedule(context.limits.handshakeTimeoutMs, () => {
      this.connection.fail("handshake-timeout", "a stream without a header");
    });
  }

  #maxBytes(kind: number): number {
    if (this.#state === "greeting") {
      return kind === RECORD_KIND.streamHeader ? MAX_STREAM_HEADER_BYTES : -1;
    }
    if (this.#state === "ended") return -1;
    if (kind === RECORD_KIND.streamChunk) return MAX_STREAM_CHUNK_BYTES;
    return kind === RECORD_KIND.streamEnd ? 0 : -1;
  }

  #onRecord(kind: RecordKind, body: Uint8Array): void {
    if (kind === RECORD_KIND.streamHeader) {
      this.#state = "open";
      this.#cancelTimeout();
      void this.#run(body);
    } else if (kind === RECORD_KIND.streamEnd) {
      this.#state = "ended";
      this.#chunks.end();
    } else {
      void this.#take(body);
    }
  }

  async #take(chunk: Uint8Array): Promise<void> {
    this.#untaken += 1;
    this.connection.pause();
    await this.#chunks.push(chunk);
    this.#untaken -= 1;
    if (this.#untaken === 0 && !this.connection.isOver) this.connection.resume();
  }

  async #run(header: Uint8Array): Promise<void> {
    let answer = Uint8Array.of(ACCEPTED);
    try {
      await this.#handler.onStream(this.connection.peer, header, this.#chunks);
    } catch (error) {
      const reason = Buffer.from(reasonOf(error), "utf8").subarray(0, MAX_ANSWER_BYTES - 1);
      answer = Uint8Array.of(REFUSED, ...reason);
    }
    // Chunks that the handler did not take are discarded, so that the sender gets to the answer.
    this.#chunks.abandon();
    this.isAnswered = true;
    this.connection.send(RECORD_KIND.streamAnswer, answer);
  }

  #onClosed(reason: string): void {
    this.#cancelTimeout();
    if (this.#state === "ended") return;
    const message = `the stream from node ${this.connection.peer} was interrupted: ${reason}`;
    this.#chunks.fail(transportError("RAFT_TRANSPORT_STREAM_CUT", message));
  }
}

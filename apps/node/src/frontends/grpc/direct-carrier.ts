/** Carries a pipeline on a direct connection (docs/formats/direct-connection.md). */

import type { Socket } from "node:net";
import type { Clock } from "@titan/platform";
import { encodeFrame, FRAME, FrameReader } from "@titan/platform/direct-frames";
import { Keepalive } from "@titan/platform/direct-keepalive";
import { PipelineRequest, PipelineResponse } from "@titan/proto";
import { AnswerOutlet } from "../../calls/rpc/answer-outlet.js";
import { SMALL_BYTES } from "../../model/memory-budget.js";
import { deliveredBytes, hasQueuedWrites } from "../../model/node-internals.js";
import { type Carrier, Pipeline, type PipelineDeps } from "./pipeline.js";
import { type RequestBounds, Upload } from "./request-bounds.js";

export interface DirectDeps {
  readonly clock: Pick<Clock, "schedule">;
  readonly pipelines: PipelineDeps;
  readonly bounds: RequestBounds;
  readonly messageBytes: number;
  readonly keepalive: { readonly idleMs: number; readonly timeoutMs: number };
}

export interface Offer {
  /** The `peer` of the gRPC connection that got it. */
  readonly origin: string;
  readonly ticket: string;
  readonly proof: string;
}

/** The limits on a client's hello and authorization. */
const OPENING_MS = 10_000;
const OPENING_FRAME_BYTES = 16 * 1024;
/** How long the client gets to close after a goodbye. A reset could destroy answers on their way. */
const LINGER_MS = 2_000;

class SocketOutlet extends AnswerOutlet<Socket> {
  protected writtenBytes(): number {
    return deliveredBytes(this.stream);
  }

  protected isSaturated(): boolean {
    return hasQueuedWrites(this.stream);
  }

  protected cutOff(): void {
    this.stream.destroy();
  }
}

export class DirectCarrier implements Carrier {
  readonly #deps: DirectDeps;
  readonly #socket: Socket;
  readonly #peer: string;
  readonly #findOffer: (ticket: string) => Offer | undefined;
  readonly #reader = new FrameReader(OPENING_FRAME_BYTES);
  readonly #outlet: SocketOutlet;
  readonly #keepalive: Keepalive;
  #offer: Offer | undefined;
  #pipeline: Pipeline | undefined;
  #upload: Upload | undefined;
  #cancelDeadline: () => void;
  /** The two reasons to pause reading. */
  #isFull = false;
  #awaitsMemory = false;
  #isPaused = false;
  /** Whether the last frame has to reach the operating system before the next is taken. */
  #isBlocked = false;
  #isOver = false;

  /** @param socket may be paused */
  constructor(
    deps: DirectDeps,
    socket: Socket,
    peer: string,
    findOffer: (ticket: string) => Offer | undefined,
  ) {
    this.#deps = deps;
    this.#socket = socket;
    this.#peer = peer;
    this.#findOffer = findOffer;
    this.#outlet = new SocketOutlet(socket);
    this.#keepalive = new Keepalive({
      ...deps.keepalive,
      clock: deps.clock,
      isPaused: () => this.#isPaused,
      send: (kind) => this.#signal(kind),
      onLost: () => socket.destroy(),
    });
    this.#cancelDeadline = deps.clock.schedule(OPENING_MS, () => this.#sayGoodbye());
    socket.once("close", () => this.#stop());
    socket.on("data", this.#onData).resume();
  }

  /** Asks the client to make its further calls elsewhere, and to close the connection. */
  retire(): void {
    if (this.#pipeline === undefined) this.#sayGoodbye();
    else if (!this.#isOver) this.#socket.write(encodeFrame(FRAME.retire));
  }

  /** Ends the connection at the first moment at which all received calls are answered. */
  end(): void {
    this.retire();
    this.#pipeline?.end();
  }

  onOutput(): void {
    const pipeline = this.#pipeline as Pipeline;
    try {
      while (!this.#isBlocked && !this.#isOver) {
        const response = pipeline.takeFrame();
        if (response === undefined) return pipeline.isDone ? this.#sayGoodbye() : undefined;
        const frame = encodeFrame(FRAME.message, PipelineResponse.encode(response).finish());
        this.#keepalive.wrote();
        this.#socket.write(frame, this.#isBlocked ? this.#onSent : undefined);
      }
    } catch (error) {
      this.#failByBug(error);
    }
  }

  onRoom(): void {
    if (this.#isFull) this.#read();
  }

  /** One small frame on an empty socket needs no accounting. */
  onTaken(bytes: number): void {
    this.#isBlocked = bytes > SMALL_BYTES || this.#socket.writableLength > 0;
    if (this.#isBlocked) this.#outlet.sending(bytes);
  }

  readonly #onSent = (error?: Error | null): void => {
    if (error) return;
    this.#isBlocked = false;
    this.#outlet.sent();
    this.onOutput();
    this.onRoom();
  };

  readonly #onData = (chunk: Buffer): void => {
    if (this.#isOver) return;
    this.#keepalive.heard(chunk);
    this.#reader.push(chunk);
    this.#read();
  };

  /** Takes frames until one is incomplete or the pipeline is full. */
  #read(): void {
    let hasCompleted = false;
    try {
      while (!this.#isOver) {
        this.#isFull = this.#pipeline?.proceed() === false;
        if (this.#isFull || !this.#takeFrame()) break;
        hasCompleted = true;
      }
    } catch (error) {
      this.#failByBug(error);
    }
    if (this.#isOver) return;
    if (this.#reader.missingBytes > 0) this.#upload ??= this.#openUpload();
    this.#upload?.onData(hasCompleted);
    this.#updateFlow();
  }

  /** @returns whether there was a complete frame. One that breaks the protocol ends the connection. */
  #takeFrame(): boolean {
    try {
      const payload = this.#reader.next();
      if (payload === undefined) return false;
      const { kind } = this.#reader;
      if (kind === FRAME.message && this.#pipeline !== undefined)
        this.#pipeline.receive(PipelineRequest.decode(payload));
      else if (kind === FRAME.ping) this.#signal(FRAME.pong);
      else if (kind !== FRAME.pong) this.#open(kind, payload.toString("latin1"));
      return true;
    } catch {
      this.#abort();
      return false;
    }
  }

  #open(kind: number, text: string): void {
    if (kind === FRAME.hello && this.#offer === undefined) {
      this.#offer = this.#findOffer(text);
      if (this.#offer === undefined) this.#sayGoodbye();
      else this.#socket.write(encodeFrame(FRAME.welcome, Buffer.from(this.#offer.proof)));
      return;
    }
    if (kind !== FRAME.authorization || this.#offer === undefined || this.#pipeline !== undefined)
      return this.#abort();
    const { pipelines, messageBytes } = this.#deps;
    const get = (name: string) => (name === "authorization" && text !== "" ? text : undefined);
    const context = { peer: this.#peer, origin: this.#offer.origin, metadata: { get } };
    const { caller, memory } = pipelines.calls.openPipeline(context, this.#outlet);
    this.#cancelDeadline();
    this.#reader.maxBytes = messageBytes;
    this.#pipeline = new Pipeline(pipelines, caller, memory, this);
    this.onOutput();
  }

  #openUpload(): Upload {
    const reader = this.#reader;
    const awaitMemory = (isWaiting: boolean): void => {
      this.#awaitsMemory = isWaiting;
      this.#updateFlow();
    };
    const input = {
      stream: {
        pause: () => awaitMemory(true),
        resume: () => awaitMemory(false),
        isPaused: () => this.#isPaused,
        once: (event: "close", listener: () => void) => void this.#socket.once(event, listener),
      },
      get messageBytes() {
        return reader.payloadBytes;
      },
      get missingBytes() {
        return reader.missingBytes;
      },
    };
    const call = { peer: this.#peer, abortUpload: () => this.#abort() };
    return new Upload(this.#deps.bounds, call, input, true);
  }

  #updateFlow(): void {
    const mustPause = !this.#isOver && (this.#isFull || this.#awaitsMemory);
    if (mustPause === this.#isPaused) return;
    this.#isPaused = mustPause;
    if (mustPause) this.#socket.pause();
    else this.#socket.resume();
  }

  /** Sends a ping or a pong. Behind unsent data it would tell nothing, and could pile up. */
  #signal(kind: number): void {
    if (this.#socket.writableLength === 0) this.#socket.write(encodeFrame(kind));
  }

  /** Tells the client that the calls without an answer have not begun, and never will. */
  #sayGoodbye(): void {
    if (this.#isOver) return;
    this.#stop();
    // What still arrives is read and dropped.
    this.#updateFlow();
    this.#socket.end(encodeFrame(FRAME.goodbye));
    this.#cancelDeadline = this.#deps.clock.schedule(LINGER_MS, () => this.#socket.destroy());
  }

  #failByBug(error: unknown): void {
    process.emitWarning(String(error));
    this.#abort();
  }

  #abort(): void {
    this.#stop();
    this.#socket.destroy();
  }

  #stop(): void {
    this.#isOver = true;
    this.#cancelDeadline();
    this.#keepalive.stop();
    this.#pipeline?.close();
  }
}

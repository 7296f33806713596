/**
 * A pipeline on a *direct connection*: a socket to the gRPC port that carries the frames without HTTP/2
 * (docs/formats/direct-connection.md). It takes calls only once the node has welcomed it.
 */

import { Buffer } from "node:buffer";
import { connect, type Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from "node:tls";
import { posixCode, reasonOf, schedule } from "@titan/platform";
import { DIRECT_PROTOCOL, encodeFrame, FRAME, FrameReader } from "@titan/platform/direct-frames";
import { Keepalive } from "@titan/platform/direct-keepalive";
import { PipelineRequest, PipelineResponse } from "@titan/proto";
import { nothing } from "../model/call-scope.js";
import { connectionLost } from "./failure-mapping.js";
import { Pipeline, type PipelineDeps } from "./pipeline.js";

export interface DirectOptions extends PipelineDeps {
  readonly target: { readonly host: string; readonly port: number };
  readonly tls: ConnectionOptions | undefined;
  /** What the node has offered on the gRPC connection: a ticket and a proof. */
  readonly offer: string;
  readonly authorization: string | undefined;
  readonly maxMessageBytes: number;
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly onEnd: (ending: DirectEnding) => void;
}

/**
 * `"unreached"`: no node has answered the hello. `"refused"`: a node has, but without a welcome.
 * `"broken"`: the connection has failed after its welcome. `"closed"`: it has ended in good order.
 */
export type DirectEnding = "unreached" | "refused" | "broken" | "closed";

const WELCOME_MS = 5_000;
const WELCOME_BYTES = 256;
/**
 * A connection is replaced at this age, and calls use gRPC meanwhile. Otherwise grpc-js would take its
 * channel for unused after 30 minutes, and close it.
 */
const LIFETIME_MS = 20 * 60_000;
/** A connection that has only abandoned calls for this long is closed, which cancels them. */
const ABANDONED_MS = 100;
const READ_BYTES = 64 * 1024;
const RESETS: ReadonlySet<unknown> = new Set(["EPIPE", "ECONNRESET"]);

/** As the timers of gRPC's keepalive, these follow real time and let the process exit. */
const IDLE_CLOCK = {
  schedule: (delayMs: number, run: () => void) => schedule(delayMs, run, false),
};

/** All sockets read into this buffer, and each chunk is copied out of it at once. */
let readBuffer: Buffer | undefined;

type OnWritten = (error?: Error | null) => void;

/**
 * Keeps a write that meets a reset from destroying the socket. Answers and a goodbye may still be unread,
 * as when the node has stopped while this process was busy. Reading them then finds the end.
 */
function readDespiteReset(socket: Socket): void {
  const unlessReset = (onWritten: OnWritten): OnWritten => {
    return (error) => onWritten(error && RESETS.has(posixCode(error)) ? null : error);
  };
  const write = socket._write?.bind(socket);
  const writev = socket._writev?.bind(socket);
  if (write) socket._write = (chunk, encoding, done) => write(chunk, encoding, unlessReset(done));
  if (writev) socket._writev = (chunks, done) => writev(chunks, unlessReset(done));
}

export class DirectPipeline extends Pipeline {
  readonly authorization: string | undefined;
  readonly #options: DirectOptions;
  readonly #socket: Socket;
  readonly #reader = new FrameReader(WELCOME_BYTES);
  /** It is set by the welcome. */
  #keepalive: Keepalive | undefined;
  #cancelTimer: () => void;
  #cancelAbandoning: () => void = nothing;
  #hasAnswered = false;
  #isBlocked = false;
  #holdsProcess = false;
  #isDetached = false;
  #isEnded = false;

  constructor(options: DirectOptions) {
    super(options);
    this.#options = options;
    this.authorization = options.authorization;
    this.#socket = this.#connect();
    readDespiteReset(this.#socket);
    this.#socket.setNoDelay(true).unref();
    // Runtimes without `onread` emit the data.
    this.#socket.on("data", this.#onData);
    this.#socket.on("drain", () => {
      this.#isBlocked = false;
      this.flush();
    });
    this.#socket.on("error", (error) => this.#break(reasonOf(error)));
    this.#socket.on("close", () => this.#break("the server closed the connection"));
    this.#cancelTimer = IDLE_CLOCK.schedule(WELCOME_MS, () => this.#break("no welcome"));
  }

  /** Whether a call should be sent here, provided that the pipeline is not over. */
  get isReady(): boolean {
    return this.#keepalive?.isOverdue === false;
  }

  /** Notes that the node has answered on the gRPC connection. */
  heardElsewhere(): void {
    this.#keepalive?.heardElsewhere();
  }

  /** Gives up unless TCP's handshake is done, since that keeps the process alive in any case. */
  stopConnecting(): void {
    if (this.#socket.connecting) this.#end("refused", "the connection is not needed");
  }

  /** From now on, calls in flight do not keep the process alive. */
  detach(): void {
    this.#isDetached = true;
    this.#socket.unref();
  }

  protected onQueued(): void {
    if (this.#holdsProcess || this.#isDetached) return;
    this.#holdsProcess = true;
    this.#socket.ref();
  }

  protected onIdle(): void {
    this.#holdsProcess = false;
    this.#socket.unref();
    if (this.isOver) {
      const hasWorked = this.#hasAnswered || this.abandonedCalls === 0;
      const ending = hasWorked ? "closed" : "broken";
      this.#end(this.#keepalive ? ending : "refused", "the connection is closed");
    } else if (this.abandonedCalls > 0) {
      this.#cancelAbandoning();
      this.#cancelAbandoning = IDLE_CLOCK.schedule(ABANDONED_MS, () => {
        if (this.isIdle && this.abandonedCalls > 0) this.close();
      });
    }
  }

  protected flush(): void {
    try {
      while (!this.#isBlocked) {
        const request = this.takeFrame();
        if (request === undefined) return;
        const frame = encodeFrame(FRAME.message, PipelineRequest.encode(request).finish());
        this.#keepalive?.wrote();
        this.#isBlocked = !this.#socket.write(frame);
      }
    } catch (error) {
      this.#break(reasonOf(error));
    }
  }

  #connect(): Socket {
    const { target, tls, offer } = this.#options;
    const buffer = (readBuffer ??= Buffer.allocUnsafeSlow(READ_BYTES));
    const callback = (bytes: number): boolean => {
      const chunk = Buffer.allocUnsafe(bytes);
      buffer.copy(chunk, 0, 0, bytes);
      this.#onData(chunk);
      return true;
    };
    const options = { ...target, onread: { buffer, callback } };
    const sayHello = (): void => {
      if ((this.#socket as TLSSocket).alpnProtocol === "h2")
        return this.#break("only gRPC is served");
      this.#socket.write(encodeFrame(FRAME.hello, Buffer.from(offer.split(" ")[0] ?? "")));
    };
    if (tls === undefined) return connect(options, sayHello);
    // With "h2" to choose, a proxy or an older node has no failed handshake to log.
    return connectTls({ ...tls, ...options, ALPNProtocols: [DIRECT_PROTOCOL, "h2"] }, sayHello);
  }

  readonly #onData = (chunk: Buffer): void => {
    const reader = this.#reader;
    this.#keepalive?.heard(chunk);
    try {
      reader.push(chunk);
      for (let payload = reader.next(); payload && !this.#isEnded; payload = reader.next()) {
        if (this.#keepalive === undefined) this.#takeWelcome(reader.kind, payload);
        else if (reader.kind === FRAME.message) this.#takeAnswers(payload);
        else this.#takeSignal(reader.kind);
      }
    } catch (error) {
      this.#break(reasonOf(error));
    }
  };

  /** The token is sent only now, since a proxy might log the bytes that it does not understand. */
  #takeWelcome(kind: number, payload: Buffer): void {
    const { offer, authorization = "", keepaliveMs, keepaliveTimeoutMs } = this.#options;
    // The node's keepalive may run before a slow hello is complete.
    if (kind === FRAME.pong) return;
    if (kind === FRAME.goodbye) return this.#end("refused", "the node has refused the connection");
    if (kind !== FRAME.welcome || payload.toString() !== offer.split(" ")[1])
      return this.#break("no welcome");
    this.#socket.write(encodeFrame(FRAME.authorization, Buffer.from(authorization, "latin1")));
    this.#reader.maxBytes = this.#options.maxMessageBytes;
    this.#cancelTimer();
    this.#cancelTimer = IDLE_CLOCK.schedule(LIFETIME_MS, () => this.close());
    this.#keepalive = new Keepalive({
      clock: IDLE_CLOCK,
      idleMs: keepaliveMs,
      timeoutMs: keepaliveTimeoutMs,
      isWaiting: () => !this.isIdle,
      send: (signal) => this.#signal(signal),
      onLost: () => this.#break("no answer to a ping"),
    });
  }

  #takeAnswers(payload: Buffer): void {
    this.#hasAnswered = true;
    this.receive(PipelineResponse.decode(payload));
  }

  #takeSignal(kind: number): void {
    if (kind === FRAME.ping) this.#signal(FRAME.pong);
    else if (kind === FRAME.retire) this.close();
    else if (kind === FRAME.goodbye)
      this.#end("closed", "the server has ended the connection", true);
    else if (kind !== FRAME.pong) this.#break(`unexpected frame ${kind}`);
  }

  /** Sends a ping or a pong. Behind unsent data it would tell nothing, and could pile up. */
  #signal(kind: number): void {
    if (this.#socket.writableLength === 0) this.#socket.write(encodeFrame(kind));
  }

  #break(problem: string): void {
    this.#end(this.#keepalive === undefined ? "unreached" : "broken", problem);
  }

  /** @param hasNotBegun whether the node has begun none of the unanswered calls */
  #end(ending: DirectEnding, problem: string, hasNotBegun = false): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#cancelTimer();
    this.#cancelAbandoning();
    this.#keepalive?.stop();
    this.#socket.destroy();
    this.fail(connectionLost(problem, hasNotBegun));
    this.#options.onEnd(ending);
  }
}

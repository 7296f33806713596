/**
 * Stands in for the server side of `nice-grpc` and grpc-js, without flow control and limits on
 * sizes. Calls pass through the server's interceptors, as they do in grpc-js.
 */
import { EventEmitter } from "node:events";
import { inspect } from "node:util";
import { Metadata, ServerError, Status } from "nice-grpc-common";
import {
  type Frame,
  Inbox,
  type KeepaliveOptions,
  type Method,
  messageFrame,
  NOT_CONNECTED,
  openSession,
  type Service,
} from "./grpc-wire.js";
import type { Endpoint } from "./network.js";
import type { Socket } from "./sockets.js";
import { currentProcess } from "./world.js";

type Handler = (request: unknown, context: object) => unknown;
type Opening = Extract<Frame, { type: "open" }>;

interface Listener {
  onReceiveMetadata(metadata: object): void;
  onReceiveMessage(message: unknown): void;
  onReceiveHalfClose(): void;
  onCancel(): void;
}

interface SentStatus {
  readonly code: Status;
  readonly details: string;
  readonly metadata?: { getMap(): Record<string, string | Uint8Array> };
}

type Call = Pick<BaseCall, "start" | "sendMessage" | "sendStatus" | "getPeer">;

interface ServerOptions extends KeepaliveOptions {
  readonly interceptors?: readonly ((method: object, call: Call) => Call)[];
}

interface Session {
  readonly endpoint: Endpoint;
  readonly calls: Map<number, BaseCall>;
  readonly end: () => void;
}

/** The innermost call of grpc-js, with the internal fields that the server uses. */
class BaseCall {
  readonly stream = Object.assign(new EventEmitter(), {
    destroyed: false,
    close: () => this.sendStatus({ code: Status.CANCELLED, details: "Call cancelled" }),
  });
  readonly decoder = { write: (bytes: Uint8Array) => [bytes], readMessageRemaining: 0 };
  readonly #endpoint: Endpoint;
  readonly #opening: Opening;
  readonly #method: Method;
  readonly #deadline: number;
  #listener: Listener | undefined;

  constructor(endpoint: Endpoint, opening: Opening, method: Method) {
    this.#endpoint = endpoint;
    this.#opening = opening;
    this.#method = method;
    const timeoutMs = Number.parseFloat(opening.metadata.get("grpc-timeout") ?? "Infinity");
    this.#deadline = endpoint.process.machine.wallMs() + timeoutMs;
  }

  getPeer(): string {
    return `${this.#endpoint.remoteHost}:${this.#endpoint.remotePort}`;
  }

  getDeadline(): number {
    return this.#deadline;
  }

  start(listener: Listener): void {
    const { metadata } = this.#opening;
    this.#listener = listener;
    listener.onReceiveMetadata({
      get: (name: string) => metadata.getAll(name),
      remove: (name: string) => metadata.delete(name),
      set: (name: string, value: string) => metadata.set(name, value),
    });
  }

  receive(frame: Frame): void {
    if (frame.type === "cancel") return this.close();
    if (frame.type === "message") {
      for (const bytes of this.decoder.write(frame.bytes)) {
        this.#listener?.onReceiveMessage(this.#method.requestType.decode(bytes));
      }
    }
    if (frame.type === "half-close" || !this.#method.requestStream) {
      this.#listener?.onReceiveHalfClose();
    }
  }

  sendMessage(message: unknown, onSent: () => void): void {
    if (this.stream.destroyed) return;
    this.#endpoint.send(messageFrame(this.#opening.id, this.#method.responseType, message));
    onSent();
  }

  sendStatus({ code, details, metadata }: SentStatus): void {
    if (this.stream.destroyed) return;
    const { id, path } = this.#opening;
    if (code === Status.UNKNOWN) {
      this.#endpoint.process.machine.world.fail("no crash", `${path}: ${details}`);
    }
    const trailer = Metadata(metadata?.getMap());
    this.#endpoint.send({ type: "status", id, ending: { code, details, trailer } });
    this.close();
  }

  close(): void {
    if (this.stream.destroyed) return;
    this.stream.destroyed = true;
    this.#listener?.onCancel();
    this.stream.emit("close");
  }
}

/** It is the server of both libraries. */
export class Server {
  readonly commonServerOptions = {};
  readonly #process = currentProcess();
  readonly #options: ServerOptions;
  readonly #routes = new Map<string, readonly [Method, Handler]>();
  readonly #sessions = new Set<Session>();
  #port = 0;
  /** Called when the last session has ended. It is set only once the server is shutting down. */
  #onDrained: (() => void) | undefined;

  constructor(options: ServerOptions) {
    this.#options = options;
  }

  add({ fullName, methods = {} }: Service, handlers: Readonly<Record<string, Handler>>): void {
    for (const [name, method] of Object.entries(methods)) {
      this.#routes.set(`/${fullName}/${method.name}`, [method, handlers[name] as Handler]);
    }
  }

  listen(address: string): Promise<number> {
    return new Promise((resolve) => this.bindAsync(address, undefined, (_, port) => resolve(port)));
  }

  bindAsync(
    address: string,
    _credentials: unknown,
    onBound: (error: null, port: number) => void,
  ): void {
    this.#port = Number(address.split(":")[1]);
    this.#process.listeners.set(this.#port, (endpoint) => this.#accept(endpoint));
    onBound(null, this.#port);
  }

  createConnectionInjector(): { injectConnection(socket: Socket): void } {
    return { injectConnection: (socket) => socket.handOver((endpoint) => this.#accept(endpoint)) };
  }

  shutdown(): Promise<void> {
    this.#process.listeners.delete(this.#port);
    return new Promise((resolve) => {
      this.#onDrained = resolve;
      for (const { endpoint, calls, end } of this.#sessions) {
        endpoint.send({ type: "go-away" });
        if (calls.size === 0) end();
      }
      if (this.#sessions.size === 0) resolve();
    });
  }

  forceShutdown(): void {
    for (const session of this.#sessions) session.end();
  }

  #accept(endpoint: Endpoint): void {
    const calls = new Map<number, BaseCall>();
    const onFrame = (frame: Frame): void => {
      if (frame.type === "open") this.#open(session, frame);
      else if ("id" in frame) calls.get(frame.id)?.receive(frame);
    };
    const end = openSession(endpoint, this.#options, onFrame, () => {
      this.#sessions.delete(session);
      for (const call of calls.values()) call.close();
      if (this.#sessions.size === 0) this.#onDrained?.();
    });
    const session: Session = { endpoint, calls, end };
    this.#sessions.add(session);
  }

  #open(session: Session, opening: Opening): void {
    const { endpoint, calls, end } = session;
    const { id, path } = opening;
    const route = this.#routes.get(path);
    if (route === undefined || this.#onDrained !== undefined) {
      const ending =
        this.#onDrained === undefined
          ? { code: Status.UNIMPLEMENTED, details: "The server does not implement the method" }
          : { code: Status.UNAVAILABLE, details: NOT_CONNECTED };
      endpoint.send({ type: "status", id, ending });
      return;
    }
    const [method, handle] = route;
    const base = new BaseCall(endpoint, opening, method);
    calls.set(id, base);
    base.stream.once("close", () => {
      calls.delete(id);
      if (this.#onDrained !== undefined && calls.size === 0 && this.#sessions.has(session)) end();
    });
    let call: Call = base;
    for (const intercept of this.#options.interceptors ?? []) {
      call = intercept({ ...method, path }, call);
    }
    serve(call, method, handle, opening.metadata, (metadata) =>
      endpoint.send({ type: "header", id, metadata }),
    );
  }
}

/** Runs the handler of a call that has passed the interceptors, as nice-grpc does. */
function serve(
  call: Call,
  method: Method,
  handle: Handler,
  metadata: Metadata,
  sendHeader: (header: Metadata) => void,
): void {
  const inbox = new Inbox();
  const requests = inbox.read();
  const cancelled = new AbortController();
  const { signal } = cancelled;
  let isAnswered = false;
  const answer = async (): Promise<void> => {
    const trailer = Metadata();
    let header = Metadata();
    let ending = { code: Status.OK, details: "" };
    try {
      const request: unknown = method.requestStream ? requests : (await requests.next()).value;
      const result = handle(request, { metadata, header, trailer, signal, peer: call.getPeer() });
      const responses = method.responseStream ? (result as AsyncIterable<unknown>) : [await result];
      for await (const response of responses) {
        signal.throwIfAborted();
        // An empty header is left out, and none is sent twice.
        if ([...header].length > 0) sendHeader(header);
        header = Metadata();
        call.sendMessage(response, () => undefined);
      }
    } catch (error) {
      ending =
        error instanceof ServerError ? error : { code: Status.UNKNOWN, details: inspect(error) };
    }
    isAnswered = true;
    const getMap = () => Object.fromEntries([...trailer].map(([name, [one = ""]]) => [name, one]));
    call.sendStatus({ code: ending.code, details: ending.details, metadata: { getMap } });
  };
  call.start({
    onReceiveMetadata() {
      if (method.requestStream) void answer();
    },
    onReceiveMessage: (message) => inbox.push(message),
    onReceiveHalfClose: () => (method.requestStream ? inbox.end() : void answer()),
    onCancel() {
      if (isAnswered) return;
      cancelled.abort();
      inbox.abort();
    },
  });
}

export const grpcServer: object = { createServer: (options: ServerOptions) => new Server(options) };

/** Stands in for the server side of `nice-grpc`, without flow control and limits on sizes. */
import { inspect } from "node:util";
import { Metadata, ServerError, Status } from "nice-grpc-common";
import {
  type Ending,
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
import { currentProcess } from "./world.js";

type Handler = (request: unknown, context: object) => unknown;
type Opening = Extract<Frame, { type: "open" }>;

interface ServerOptions extends KeepaliveOptions {
  readonly interceptors?: readonly ((method: object, call: object) => unknown)[];
}

interface Call {
  readonly inbox: Inbox;
  readonly cancelled: AbortController;
}

interface Session {
  readonly endpoint: Endpoint;
  readonly calls: Map<number, Call>;
  readonly end: () => void;
}

class Server {
  readonly #process = currentProcess();
  readonly #options: ServerOptions;
  readonly #routes = new Map<string, readonly [Method, Handler]>();
  readonly #sessions = new Set<Session>();
  #port = 0;
  /** Set once it is shutting down. */
  #onDrained: (() => void) | undefined;

  constructor(options: ServerOptions) {
    this.#options = options;
  }

  add({ fullName, methods = {} }: Service, handlers: Readonly<Record<string, Handler>>): void {
    for (const [name, method] of Object.entries(methods)) {
      this.#routes.set(`/${fullName}/${method.name}`, [method, handlers[name] as Handler]);
    }
  }

  async listen(address: string): Promise<number> {
    this.#port = Number(address.split(":")[1]);
    this.#process.listeners.set(this.#port, (endpoint) => this.#accept(endpoint));
    return this.#port;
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
    const calls = new Map<number, Call>();
    const onFrame = (frame: Frame): void => {
      if (frame.type === "open") void this.#serve(session, frame);
      else if (frame.type === "message") calls.get(frame.id)?.inbox.push(frame.bytes);
      else if (frame.type === "half-close") calls.get(frame.id)?.inbox.end();
      else if (frame.type === "cancel") cancel(calls.get(frame.id));
    };
    const end = openSession(endpoint, this.#options, onFrame, () => {
      for (const call of calls.values()) cancel(call);
      this.#sessions.delete(session);
      if (this.#sessions.size === 0) this.#onDrained?.();
    });
    const session: Session = { endpoint, calls, end };
    this.#sessions.add(session);
  }

  async #serve({ endpoint, calls, end }: Session, opening: Opening): Promise<void> {
    const { id } = opening;
    const call = { inbox: new Inbox(), cancelled: new AbortController() };
    calls.set(id, call);
    endpoint.send({ type: "status", id, ending: await this.#answer(endpoint, opening, call) });
    calls.delete(id);
    if (this.#onDrained !== undefined && calls.size === 0) end();
  }

  async #answer(endpoint: Endpoint, { id, path, metadata }: Opening, call: Call): Promise<Ending> {
    if (this.#onDrained !== undefined) return { code: Status.UNAVAILABLE, details: NOT_CONNECTED };
    const route = this.#routes.get(path);
    if (route === undefined) {
      return { code: Status.UNIMPLEMENTED, details: "The server does not implement the method" };
    }
    const [method, handle] = route;
    const { signal } = call.cancelled;
    const trailer = Metadata();
    this.#intercept(metadata);
    try {
      const requests = call.inbox.read(method.requestType);
      const request: unknown = method.requestStream ? requests : (await requests.next()).value;
      const peer = `${endpoint.remoteHost}:${endpoint.remotePort}`;
      const result = handle(request, { metadata, trailer, signal, peer });
      const responses = method.responseStream ? (result as AsyncIterable<unknown>) : [await result];
      for await (const response of responses) {
        signal.throwIfAborted();
        endpoint.send(messageFrame(id, method.responseType, response));
      }
      return { code: Status.OK, details: "", trailer };
    } catch (error) {
      if (error instanceof ServerError)
        return { code: error.code, details: error.details, trailer };
      if (!signal.aborted)
        this.#process.machine.world.fail("no crash", `${path}: ${inspect(error)}`);
      return { code: Status.CANCELLED, details: "Call cancelled" };
    }
  }

  /** Shows the deadline and the metadata to interceptors, in the shape that grpc-js gives them. */
  #intercept(metadata: Metadata): void {
    const timeoutMs = Number.parseFloat(metadata.get("grpc-timeout") ?? "Infinity");
    const call = {
      getDeadline: () => this.#process.machine.wallMs() + timeoutMs,
      sendStatus: () => undefined,
      start: (listener: { onReceiveMetadata(metadata: object): void }) =>
        listener.onReceiveMetadata({
          remove: (name: string) => metadata.delete(name),
          set: (name: string, value: string) => metadata.set(name, value),
        }),
    };
    for (const intercept of this.#options.interceptors ?? []) intercept({}, call);
    call.start({ onReceiveMetadata: () => undefined });
  }
}

function cancel(call: Call | undefined): void {
  call?.cancelled.abort();
  call?.inbox.abort();
}

export const grpcServer: object = { createServer: (options: ServerOptions) => new Server(options) };

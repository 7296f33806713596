/** Stands in for the client side of `nice-grpc`. A channel connects once. */
import { type CallOptions, ClientError, Metadata, Status } from "nice-grpc-common";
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

export const connectivityState = { IDLE: 0, CONNECTING: 1, READY: 2, TRANSIENT_FAILURE: 3 };
const { IDLE, CONNECTING, READY, TRANSIENT_FAILURE } = connectivityState;

interface Call {
  readonly inbox: Inbox;
  readonly options: CallOptions;
  finish(ending: Ending): void;
}

class Channel {
  readonly #endpoint: Endpoint;
  readonly #calls = new Map<number, Call>();
  readonly #watchers: (() => void)[] = [];
  readonly close: () => void;
  #state = CONNECTING;
  #lastId = 0;

  constructor(address: string, options: KeepaliveOptions) {
    const owner = currentProcess();
    const [host = "", port] = address.split(":");
    this.#endpoint = owner.machine.world.network.connect(owner, host, Number(port));
    this.#endpoint.onOpen = () => {
      this.#endpoint.send({ type: "preface" });
      this.#become(READY);
    };
    const onEnd = (): void => {
      this.#become(this.#state === CONNECTING ? TRANSIENT_FAILURE : IDLE);
      const ending = { code: Status.UNAVAILABLE, details: "Connection dropped" };
      for (const call of this.#calls.values()) call.finish(ending);
    };
    this.close = openSession(this.#endpoint, options, (frame) => this.#take(frame), onEnd);
  }

  getConnectivityState(): number {
    return this.#state;
  }

  watchConnectivityState(_state: number, _deadline: number, onChange: () => void): void {
    this.#watchers.push(onChange);
  }

  async *call(
    path: string,
    method: Method,
    request: unknown,
    options: CallOptions,
  ): AsyncGenerator {
    const { signal, metadata } = options;
    signal?.throwIfAborted();
    if (this.#state !== READY) throw new ClientError(path, Status.UNAVAILABLE, NOT_CONNECTED);
    const id = ++this.#lastId;
    const inbox = new Inbox();
    const finish = ({ code, details, trailer }: Ending): void => {
      this.#calls.delete(id);
      if (trailer !== undefined) options.onTrailer?.(trailer);
      inbox.end(code === Status.OK ? undefined : new ClientError(path, code, details));
    };
    const cancel = (): void => {
      if (!this.#calls.delete(id)) return;
      this.#endpoint.send({ type: "cancel", id });
      inbox.abort();
    };
    this.#calls.set(id, { inbox, options, finish });
    signal?.addEventListener("abort", cancel);
    this.#endpoint.send({ type: "open", id, path, metadata: Metadata(metadata) });
    if (method.requestStream) void this.#stream(id, method, request as AsyncIterable<unknown>);
    else this.#endpoint.send(messageFrame(id, method.requestType, request));
    try {
      yield* inbox.read(method.responseType);
    } finally {
      signal?.removeEventListener("abort", cancel);
      cancel();
    }
  }

  async #stream(id: number, method: Method, requests: AsyncIterable<unknown>): Promise<void> {
    for await (const request of requests) {
      if (!this.#calls.has(id)) return;
      this.#endpoint.send(messageFrame(id, method.requestType, request));
    }
    this.#endpoint.send({ type: "half-close", id });
  }

  #take(frame: Frame): void {
    if (frame.type === "go-away") this.#become(IDLE);
    else if (frame.type === "message") this.#calls.get(frame.id)?.inbox.push(frame.bytes);
    else if (frame.type === "header") this.#calls.get(frame.id)?.options.onHeader?.(frame.metadata);
    else if (frame.type === "status") this.#calls.get(frame.id)?.finish(frame.ending);
  }

  #become(state: number): void {
    this.#state = state;
    for (const onChange of this.#watchers.splice(0)) onChange();
  }
}

function createClient({ fullName, methods = {} }: Service, channel: Channel): object {
  const client: Record<string, unknown> = {};
  for (const [name, method] of Object.entries(methods)) {
    client[name] = (request: unknown, options: CallOptions = {}) => {
      const responses = channel.call(`/${fullName}/${method.name}`, method, request, options);
      return method.responseStream ? responses : lastOf(responses);
    };
  }
  return client;
}

async function lastOf(responses: AsyncIterable<unknown>): Promise<unknown> {
  let last: unknown;
  for await (const response of responses) last = response;
  return last;
}

function waitForChannelReady(channel: Channel, deadline: Date): Promise<void> {
  const owner = currentProcess();
  return new Promise((resolve, reject) => {
    const cancel = owner.schedule(deadline.getTime() - owner.machine.wallMs(), () => {
      reject(new Error("Failed to connect before the deadline"));
    });
    channel.watchConnectivityState(CONNECTING, Infinity, () => {
      if (channel.getConnectivityState() !== READY) return;
      cancel();
      resolve();
    });
  });
}

export const ChannelCredentials: object = { createInsecure: () => undefined };

export const grpcClient: object = {
  ChannelCredentials,
  createChannel: (address: string, _credentials: unknown, options: KeepaliveOptions = {}) =>
    new Channel(address, options),
  createClient,
  waitForChannelReady,
};

/**
 * Contains every use of grpc-js's private internals, for features that its public API lacks. The
 * grpc-js version is pinned, {@link checkInternals} runs at start-up, and `internals.test.ts` and
 * `grpc-call.test.ts` fail if a new version changes these internals.
 */
import { EventEmitter } from "node:events";
import type { ServerHttp2Stream, ServerOptions } from "node:http2";
import {
  type ConnectionInjector,
  Server,
  ServerCredentials,
  type ServerInterceptingCallInterface,
} from "@grpc/grpc-js";
import { BaseServerInterceptingCall } from "@grpc/grpc-js/build/src/server-interceptors.js";
import { allowPingsWhileDraining } from "@titan/platform";
import type { Server as NiceServer } from "nice-grpc";
import { HTTP2_WINDOW_BYTES } from "../../model/http2-window.js";
import { NodeError } from "../../model/node-error.js";

export type BaseCall = ServerInterceptingCallInterface;
export type SentStatus = Parameters<BaseCall["sendStatus"]>[0];

interface Decoder {
  write(data: Buffer): readonly Buffer[];
  readonly readMessageSize: number;
  readonly readMessageRemaining: number;
  readPartialMessage: Buffer[];
}

interface CallObserver {
  /** Request bytes have arrived. @param hasCompleted whether they completed a message */
  onData(hasCompleted: boolean): void;
  /** The call is ending without metadata, as when grpc-js itself ends it.
   * @returns what to send instead, if anything */
  onOwnStatus(sent: SentStatus): SentStatus | undefined;
}

/** The parts of a call that interceptors cannot see: its HTTP/2 stream and incomplete requests. */
export class CallInternals {
  readonly stream: ServerHttp2Stream;
  readonly #decoder: Decoder;

  /** @param call as the first interceptor receives it */
  constructor(call: BaseCall, observer: CallObserver) {
    const { stream, decoder } = call as BaseCall & { stream: ServerHttp2Stream; decoder: Decoder };
    this.stream = stream;
    this.#decoder = decoder;
    allowPingsWhileDraining(stream.session);
    const write = decoder.write.bind(decoder);
    decoder.write = (data) => {
      const messages = write(data);
      observer.onData(messages.length > 0);
      return messages;
    };
    // Statuses that grpc-js generates bypass interceptors. Unlike handlers' errors, they lack metadata.
    const sendStatus = call.sendStatus.bind(call);
    call.sendStatus = (sent) => {
      const status = sent.metadata ? sent : observer.onOwnStatus(sent);
      if (status !== undefined) sendStatus(status);
    };
  }

  /** The announced size of the message that is being received. */
  get messageBytes(): number {
    return this.#decoder.readMessageSize;
  }

  get missingBytes(): number {
    return this.#decoder.readMessageRemaining;
  }

  /** Frees an incomplete message and ignores further data, even while the stream stays open. */
  discard(): void {
    this.#decoder.readPartialMessage = [];
    this.#decoder.write = () => [];
  }
}

/** @throws NodeError if the memory of requests and answers could not be bounded */
export function checkInternals(): void {
  const stream = Object.assign(new EventEmitter(), { pause: () => undefined });
  let cause: unknown;
  try {
    const call = new BaseServerInterceptingCall(stream as never, {}, null, {} as never, {});
    const seen: unknown[] = [];
    const internals: CallInternals = new CallInternals(call, {
      onData: () => seen.push(internals.messageBytes, internals.missingBytes),
      onOwnStatus: () => undefined,
    });
    // Feed in the header of a three-byte message, and that message's first byte.
    stream.emit("data", Buffer.of(0, 0, 0, 0, 3, 0));
    const { readPartialMessage } = Reflect.get(call, "decoder") as Decoder;
    if ([...seen, readPartialMessage.length].join() === "3,2,1") return;
  } catch (error) {
    cause = error;
  }
  const message =
    "the installed @grpc/grpc-js is not supported, so the memory of calls cannot be bounded: " +
    "install the version that @titan/node depends on, without an override";
  throw new NodeError("NODE_CONFIG_INVALID", message, { cause });
}

/**
 * Starts the gRPC server without binding a port, so that the caller can inject connections.
 *
 * nice-grpc creates the grpc-js server in `listen`, binds it at once and never exposes it. So `bindAsync`
 * is replaced for that one synchronous step, which also sets the window of the server's streams.
 * grpc-js has an option for that only on clients.
 *
 * If `bindAsync` ever fails to be replaced, the invalid address makes the start fail rather than
 * serve plaintext. The certificate providers of grpc-js are no alternative: they cannot serve
 * plaintext on the same port, or tell a client why its certificate is refused.
 */
export async function startWithoutPort(server: NiceServer): Promise<() => ConnectionInjector> {
  const servers: Server[] = [];
  // eslint-disable-next-line typescript/unbound-method -- it is only put back
  const { bindAsync } = Server.prototype;
  Server.prototype.bindAsync = function (this: Server, _address, _credentials, onBound) {
    const options = Reflect.get(this, "commonServerOptions") as ServerOptions;
    options.settings = { ...options.settings, initialWindowSize: HTTP2_WINDOW_BYTES };
    servers.push(this);
    onBound(null, 0);
  };
  const started = server.listen("ipv4:none");
  Server.prototype.bindAsync = bindAsync;
  await started;
  return () => (servers[0] as Server).createConnectionInjector(ServerCredentials.createInsecure());
}

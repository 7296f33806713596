/** The gRPC port with TLS. It owns the listening sockets and hands connections to grpc-js. */

import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import {
  type ConnectionInjector,
  Server as GrpcJsServer,
  ServerCredentials,
  type ServerInterceptor,
} from "@grpc/grpc-js";
import { posixCode } from "@titan/platform";
import { type Server as NiceServer, Status } from "nice-grpc";
import { hostOf, splitAddress } from "../../model/settings/host-port.js";
import type { ConnectionVerdict } from "../tls/connections.js";
import type { NodeTls } from "../tls/node-tls.js";
import { richStatus } from "./rpc-error.js";

/** It is answered in plaintext too, because the gRPC probes of Kubernetes cannot use TLS. */
const HEALTH_CHECK = "/grpc.health.v1.Health/Check";

export class SecureGrpcPort {
  readonly #tls: NodeTls;
  readonly #gate: ReturnType<NodeTls["gate"]>;
  readonly #listeners: Server[] = [];
  readonly #noted = new WeakSet<ConnectionVerdict>();
  #newInjector: (() => ConnectionInjector) | undefined;
  #injector: ConnectionInjector | undefined;

  constructor(tls: NodeTls) {
    this.#tls = tls;
    this.#gate = tls.gate("h2", (socket, verdict) => this.#serve(socket, verdict));
  }

  /** Answers the calls that their connection may not make, without starting a handler. */
  readonly interceptor: ServerInterceptor = ({ path }, call) => {
    const refusal = this.#refusalOf(path, call.getPeer());
    if (refusal !== undefined) {
      call.start = () => void refusal.then((answer) => call.sendStatus(answer));
    }
    return call as ReturnType<ServerInterceptor>;
  };

  /** Listens on each address of the host that this machine has. @returns the port */
  async listen(server: NiceServer, address: string): Promise<number> {
    this.#newInjector = await startWithoutPort(server);
    this.#injector = this.#newInjector();
    let { port } = splitAddress(address);
    let failure: unknown;
    const found = await lookup(hostOf(address), { all: true });
    for (const host of new Set(found.map((each) => each.address))) {
      const listener = createServer({ noDelay: true }, this.#gate.accept);
      // An error such as too many open files loses one connection; the listener goes on.
      listener.on("error", () => undefined);
      try {
        await once(listener.listen({ host, port }), "listening");
        port = (listener.address() as AddressInfo).port;
        this.#listeners.push(listener);
      } catch (error) {
        if (posixCode(error) === "EADDRINUSE") throw error;
        failure = error;
      }
    }
    if (this.#listeners.length === 0) throw failure;
    return port;
  }

  /** Takes no more connections, and resolves when those being served have ended. */
  async close(): Promise<void> {
    const closed = this.#listeners.splice(0).map((listener) => once(listener.close(), "close"));
    this.#gate.close();
    await Promise.all(closed);
  }

  /** @returns for a connection with a certificate, what sends it a GOAWAY */
  #serve(socket: Socket, verdict: ConnectionVerdict): (() => void) | undefined {
    const connections = this.#tls.grpcConnections;
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    // One remote port can connect to two local addresses. They must not share an identity.
    if (connections.has(peer)) {
      socket.destroy();
      return undefined;
    }
    connections.set(peer, verdict);
    socket.once("close", () => connections.delete(peer));
    if (verdict.certificate === undefined) {
      this.#injector?.injectConnection(socket);
      return undefined;
    }
    // grpc-js can only drain all connections of an injector at once.
    const injector = this.#newInjector?.();
    const drain = (): void => injector?.destroy();
    injector?.injectConnection(socket);
    socket.once("close", drain);
    return drain;
  }

  #refusalOf(path: string, peer: string): ReturnType<typeof richStatus> | undefined {
    const verdict = this.#tls.grpcConnections.get(peer);
    if (verdict === undefined) return refuse("the connection has ended");
    const message = verdict.refusal;
    if (message === undefined || (verdict.isPlaintext && path === HEALTH_CHECK)) return undefined;
    if (!this.#noted.has(verdict)) this.#tls.noteRefusal(message, peer);
    this.#noted.add(verdict);
    return refuse(message);
  }
}

function refuse(message: string) {
  const reason = "UNAUTHENTICATED";
  return richStatus({
    status: Status[reason],
    message,
    reason,
    metadata: { outcome: "not-applied", layer: "tls" },
    retryMs: undefined,
  });
}

/**
 * nice-grpc creates its grpc-js server in `listen`, binds it at once and never exposes it. So
 * `bindAsync` is replaced for that one synchronous step. Should that ever miss, the address is
 * invalid, and the start fails rather than serve plaintext.
 */
async function startWithoutPort(server: NiceServer): Promise<() => ConnectionInjector> {
  const { prototype } = GrpcJsServer;
  // eslint-disable-next-line typescript/unbound-method -- it is only put back
  const { bindAsync } = prototype;
  let newInjector: (() => ConnectionInjector) | undefined;
  prototype.bindAsync = function (this: GrpcJsServer, _address, _credentials, onBound) {
    newInjector = () => this.createConnectionInjector(ServerCredentials.createInsecure());
    onBound(null, 0);
  };
  const started = server.listen("ipv4:none");
  prototype.bindAsync = bindAsync;
  await started.catch((error: unknown) => {
    if (newInjector !== undefined) throw error;
  });
  if (newInjector !== undefined) return newInjector;
  throw new Error("TLS needs nice-grpc and Titan to share one @grpc/grpc-js: run npm dedupe");
}

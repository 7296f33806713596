/** The gRPC port with TLS. It owns the listening sockets and hands connections to grpc-js. */

import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import type { ConnectionInjector } from "@grpc/grpc-js";
import { posixCode } from "@titan/platform";
import type { Server as NiceServer } from "nice-grpc";
import { hostOf, splitAddress } from "../../model/settings/host-port.js";
import type { ConnectionVerdict } from "../../security/tls/connections.js";
import type { NodeTls } from "../../security/tls/node-tls.js";
import { toGrpcStatus } from "./grpc-status.js";
import { type SentStatus, startWithoutPort } from "./internals.js";

/** This method is also served in plaintext, because the gRPC probes of Kubernetes cannot use TLS. */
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

  /** Listens on each address of the host that this machine has. @returns the port */
  async listen(server: NiceServer, address: string): Promise<number> {
    this.#newInjector = await startWithoutPort(server);
    this.#injector = this.#newInjector();
    let { port } = splitAddress(address);
    let failure: unknown;
    const found = await lookup(hostOf(address), { all: true });
    for (const host of new Set(found.map((each) => each.address))) {
      const listener = createServer({ noDelay: true }, this.#gate.accept);
      // An error such as too many open files loses one connection; the listener continues.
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

  /** @returns a function that sends a GOAWAY, if the connection has a client certificate */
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

  /**
   * Returns the error status if the TLS checks do not allow the peer's connection to make this call.
   */
  refusalOf(path: string, peer: string): Promise<SentStatus> | undefined {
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
  return toGrpcStatus({
    status: reason,
    message,
    reason,
    metadata: { outcome: "not-applied", layer: "tls" },
    retryMs: undefined,
  });
}

/**
 * The gRPC port. It owns the listening sockets, and hands each connection to grpc-js unless it is a
 * direct one, which the TLS handshake or the first byte tells.
 */

import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { type AddressInfo, createServer, isIP, type Server, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { ConnectionInjector } from "@grpc/grpc-js";
import { type Clock, posixCode } from "@titan/platform";
import { DIRECT_PROTOCOL, FRAME } from "@titan/platform/direct-frames";
import type { Server as NiceServer } from "nice-grpc";
import { hostOf, splitAddress } from "../../model/settings/host-port.js";
import { type ConnectionVerdict, NewConnections } from "../../security/tls/connections.js";
import type { NodeTls } from "../../security/tls/node-tls.js";
import type { DirectConnections } from "./direct-connections.js";
import { toGrpcStatus } from "./grpc-status.js";
import { type SentStatus, startWithoutPort } from "./internals.js";

/** This method is also served in plaintext, because the gRPC probes of Kubernetes cannot use TLS. */
const HEALTH_CHECK = "/grpc.health.v1.Health/Check";

type Gate = ReturnType<NodeTls["gate"]>;

export class GrpcPort {
  readonly #tls: NodeTls | undefined;
  readonly #direct: DirectConnections;
  readonly #gate: Gate;
  readonly #listeners: Server[] = [];
  readonly #noted = new WeakSet<ConnectionVerdict>();
  #newInjector: (() => ConnectionInjector) | undefined;
  #injector: ConnectionInjector | undefined;

  constructor(tls: NodeTls | undefined, direct: DirectConnections, clock: Clock) {
    this.#tls = tls;
    this.#direct = direct;
    const serve = this.#serve.bind(this);
    this.#gate = tls?.gate("grpc", serve) ?? plaintextGate(clock, serve);
  }

  /** Listens on each address of the host that this machine has. @returns the port */
  async listen(server: NiceServer, address: string): Promise<number> {
    this.#newInjector = await startWithoutPort(server);
    this.#injector = this.#newInjector();
    let { port } = splitAddress(address);
    let failure: unknown;
    const name = hostOf(address);
    const found = isIP(name) === 0 ? await lookup(name, { all: true }) : [{ address: name }];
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
    this.#direct.close();
    await Promise.all(closed);
  }

  /** @returns a function that drains the connection, if the connection has a client certificate */
  #serve(socket: Socket, verdict: ConnectionVerdict, firstByte?: number): (() => void) | undefined {
    const connections = this.#tls?.grpcConnections;
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    // One remote port can connect to two local addresses. They must not share an identity.
    if (connections?.has(peer)) {
      socket.destroy();
      return undefined;
    }
    connections?.set(peer, verdict);
    socket.once("close", () => connections?.delete(peer));
    if (firstByte === FRAME.hello || (socket as TLSSocket).alpnProtocol === DIRECT_PROTOCOL) {
      // The client then stays with gRPC, which can explain a refusal.
      if (verdict.refusal !== undefined) return void socket.destroy();
      const retire = this.#direct.serve(socket, peer);
      return verdict.certificate && retire;
    }
    this.#direct.admitOrigin(socket, peer);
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
    if (this.#tls === undefined) return undefined;
    const verdict = this.#tls.grpcConnections.get(peer);
    if (verdict === undefined) return refuse("the connection has ended");
    const message = verdict.refusal;
    if (message === undefined || (verdict.isPlaintext && path === HEALTH_CHECK)) return undefined;
    if (!this.#noted.has(verdict)) this.#tls.noteRefusal(message, peer);
    this.#noted.add(verdict);
    return refuse(message);
  }
}

/** The gate of a port without TLS. It passes a connection on, paused, once its first bytes are there. */
function plaintextGate(
  clock: Clock,
  serve: (socket: Socket, verdict: ConnectionVerdict, firstByte?: number) => void,
): Gate {
  const connections = new NewConnections(clock);
  const accept = (socket: Socket): void => {
    connections.add(socket);
    socket.on("error", () => socket.destroy());
    socket.once("data", (first: Buffer) => {
      socket.pause();
      socket.unshift(first);
      connections.accept(socket, socket);
      serve(socket, { isPlaintext: true }, first[0]);
    });
  };
  return { accept, close: () => connections.close() };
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

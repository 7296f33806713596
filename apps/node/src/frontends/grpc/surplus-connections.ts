/**
 * Accepts a few *surplus* gRPC connections beyond the limit on client connections. They may call the
 * cluster and health services, so that nodes can join and operators can inspect the node. Their other
 * calls fail with an error that explains the limit.
 */

import type { Socket } from "node:net";
import type { ClientConnections } from "../../model/client-connections.js";
import { toGrpcStatus } from "./grpc-status.js";
import type { SentStatus } from "./internals.js";

const MAX_SURPLUS = 16;
const ALLOWED_PATHS = /^\/(titan\.v1\.ClusterService|grpc\.health\.v1\.Health)\//;

export class SurplusConnections {
  readonly #clients: ClientConnections;
  /** The surplus connections, keyed by remote address, oldest first. */
  readonly #sockets = new Map<string, Socket>();

  constructor(clients: ClientConnections) {
    this.#clients = clients;
  }

  /**
   * Admits a connection normally if there is room, and otherwise in place of the oldest surplus
   * one.
   */
  admit(socket: Socket): void {
    if (this.#clients.hasRoom()) {
      this.#clients.count(socket);
      return;
    }
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    const [oldest = peer] = this.#sockets.keys();
    const leaving = this.#sockets.size < MAX_SURPLUS || this.#sockets.has(peer) ? peer : oldest;
    this.#sockets.get(leaving)?.destroy();
    this.#sockets.delete(leaving);
    this.#sockets.set(peer, socket);
    socket.once("close", () => this.#sockets.get(peer) === socket && this.#sockets.delete(peer));
  }

  /**
   * Returns the error status if a surplus connection may not make this call. If there is room by now,
   * the connection becomes an ordinary one instead.
   */
  refusalOf(path: string, peer: string): Promise<SentStatus> | undefined {
    const socket = this.#sockets.size === 0 ? undefined : this.#sockets.get(peer);
    if (socket === undefined || ALLOWED_PATHS.test(path)) return undefined;
    if (this.#clients.hasRoom()) {
      this.#sockets.delete(peer);
      this.#clients.count(socket);
      return undefined;
    }
    return toGrpcStatus({
      status: "UNAVAILABLE",
      message:
        "the node has too many connections. Close or share clients, or raise its open file limit (ulimit -n)",
      reason: "NOT_SERVING",
      metadata: { outcome: "not-applied" },
      retryMs: undefined,
    });
  }
}

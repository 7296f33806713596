/**
 * Accepts a few gRPC connections beyond the client limit. They may call the cluster service, so
 * that nodes can join and operators can inspect the node. Their other calls fail with the reason.
 */

import type { Socket } from "node:net";
import type { ClientConnections } from "../../model/client-connections.js";
import { toGrpcStatus } from "./grpc-status.js";
import type { SentStatus } from "./internals.js";

const MAX_SURPLUS = 16;
const ALLOWED_PATHS = /^\/(titan\.v1\.ClusterService|grpc\.health\.v1\.Health)\//;

export class SurplusConnections {
  readonly #clients: ClientConnections;
  /** By the address of the other end, oldest first. */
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

  /** The answer to a call that its connection may not make. It becomes a client's once there is room. */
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
